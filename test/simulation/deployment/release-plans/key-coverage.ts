/** Observes which keys of a service a planner reads, and whether any generated service had them. */
import { type ComposeFile, mapValues } from '../../../helpers/deployment-model/compose-file.ts';

/** The keys of these mappings are names that the user has chosen. */
const dictionary = /(?:^|\.)(?:depends_on|environment|labels|networks)$/;

export class KeyCoverage {
  /** Each entry is a path such as `deploy.update_config.order` or `ports.*.target`. */
  readonly #read = new Set<string>();
  readonly #present = new Set<string>();

  /** The keys that the planner has read without ever getting a value. */
  get missing(): readonly string[] {
    return [...this.#read].filter((path) => !this.#present.has(path)).sort();
  }

  observe(file: ComposeFile): ComposeFile {
    return { ...file, services: mapValues(file.services, (service) => this.#observe(service, '')) };
  }

  #observe<T>(value: T, path: string): T {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map((entry: unknown) => this.#observe(entry, `${path}.*`)) as T;
    const pathOf = (key: string): string => (path === '' ? key : `${path}.${dictionary.test(path) ? '*' : key}`);
    const observed = mapValues(value as Record<string, unknown>, (entry, key) => this.#observe(entry, pathOf(key)));
    for (const key of Object.keys(value)) this.#present.add(pathOf(key));
    const recording =
      <R>(access: (target: object, key: string | symbol) => R) =>
      (target: object, key: string | symbol): R => {
        if (typeof key === 'string' && key !== 'toJSON' && !(key in Object.prototype)) this.#read.add(pathOf(key));
        return access(target, key);
      };
    return new Proxy(observed, { get: recording(Reflect.get), has: recording(Reflect.has) }) as T;
  }
}
