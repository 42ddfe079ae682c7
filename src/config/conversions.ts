/**
 * Conversions (durations, ports, IPs, CIDRs) whose failures are collected and reported together, each under the key it
 * came from and with its place.
 */
import { parseGoDurationMs } from '../codec/index.ts';
import { multiErrorText } from '../lib/index.ts';
import { ipFamily } from '../model/index.ts';
import { expandTemplate, TemplateError, type TemplateHost } from './address-templates.ts';
import { parseCidr } from './ip.ts';
import { ConfigError } from './schema/schema.ts';
import type { Origins } from './sources/source-locations.ts';

const portMax = 65_535;

export interface SettingAt {
  readonly holder?: object;
  readonly key?: string;
}

export class Problems {
  readonly #found: string[] = [];
  readonly #host: TemplateHost;
  readonly #given: object;
  readonly #origins: Origins;

  /** @param given the settings that somebody wrote; `origins` knows where. */
  constructor(host: TemplateHost, given: object, origins: Origins) {
    this.#host = host;
    this.#given = given;
    this.#origins = origins;
  }

  /** @param at the setting it is about: its path, or its key in the block that holds it. */
  add(problem: string, at: SettingAt = {}): void {
    const { holder, key } = at;
    const text =
      key === undefined
        ? ''
        : holder === undefined
          ? this.#origins.at(this.#given, key)
          : this.#origins.of(holder, key);
    this.#found.push(text === '' ? problem : `${problem}\n\t  ${text}`);
  }

  /** @throws ConfigError with everything that was collected. */
  throwIfAny(): void {
    if (this.#found.length > 0) throw new ConfigError(multiErrorText(this.#found));
  }

  /** Milliseconds of a Go duration. */
  durationMs(key: string, text: string, at: SettingAt = { key }): number {
    try {
      return parseGoDurationMs(text);
    } catch (error) {
      this.add(`${key}: invalid duration: ${JSON.stringify(text)}: ${(error as Error).message}`, at);
      return 0;
    }
  }

  /** 1 to 65535; -1 for a port that is switched off by any number that is not positive. */
  port(key: string, port: number): number {
    if (port > portMax) this.add(`${key}: invalid port: ${port}`, { key });
    return port <= 0 ? -1 : port;
  }

  /** Words of a setting after its template; [] with a collected problem when the template fails. */
  words(key: string, text: string): string[] {
    try {
      return expandTemplate(text, this.#host)
        .split(/\s+/)
        .filter((word) => word !== '');
    } catch (error) {
      if (!(error instanceof TemplateError)) throw error;
      this.add(`${key}: ${error.message}`, { key });
      return [];
    }
  }

  /** Addresses that must be IPs, or `unix://` paths where allowed. */
  addresses(key: string, text: string): string[] {
    return this.words(key, text).filter((word) => {
      if (word.startsWith('unix://') || ipFamily(word) !== 0) return true;
      this.add(`${key}: invalid ip address: ${word}`, { key });
      return false;
    });
  }

  /** At most one address; null when nothing is left of it. */
  oneAddress(key: string, text: string | undefined): string | null {
    if (text === undefined) return null;
    const words = this.words(key, text);
    if (words.length > 1) {
      this.add(`${key}: multiple addresses found: ${words.join(' ')}`, { key });
      return null;
    }
    const [word] = words;
    if (word === undefined) return null;
    if (ipFamily(word) === 0) {
      this.add(`${key}: invalid ip address: ${word}`, { key });
      return null;
    }
    return word;
  }

  origins(key: string, texts: readonly string[]): string[] {
    return texts
      .map((text) => text.trim())
      .filter((text) => {
        if (/^(?:[a-z][a-z\d+.-]*:\/\/)?[^\s/?#@]+\/?$/i.test(text)) return true;
        this.add(`${key}: "${text}" is no origin. Write "https://host", "https://host:port" or "host"`, { key });
        return false;
      });
  }

  cidrs(key: string, texts: readonly string[]): string[] {
    return texts
      .map((text) => text.trim())
      .filter((text) => {
        if (parseCidr(text) !== undefined) return true;
        this.add(`${key}: invalid CIDR address: ${text}`, { key });
        return false;
      });
  }
}
