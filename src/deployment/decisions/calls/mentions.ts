/** Finds the host names in the parts of a Compose file that tell a program what to call. */
import { memoize } from '../../../base/lib/index.ts';
import type { Service } from '../../input/project.ts';

/** These variables hold the name of an image, as in `redis:7`, or the name under which the service itself is reached. */
const notAnAddress = /IMAGE|VERSION|^(?:VIRTUAL_HOST|LETSENCRYPT_HOST|HOSTNAME)$/;
/** A smaller number after a colon is more likely a version or a count than a port. */
const portMin = 21;

export interface Mention {
  /** The port that follows the name. */
  readonly port: number | undefined;
}

/** Returns the variables and the command of a service. */
export const settingsTextOf = memoize(({ definition: { environment = {}, entrypoint, command } }: Service): string => {
  const variables = Object.entries(environment).filter(([key]) => !notAnAddress.test(key));
  const words = [entrypoint ?? [], command ?? []].flat().map(String);
  return [...variables.map(([key, value]) => `${key}=${String(value)}`), words.join(' ')].join('\n');
});

export function inlineConfigsOf({ copiedFiles }: Service): string {
  return copiedFiles.flatMap((file) => ('content' in file ? file.content : [])).join('\n');
}

/** Finds a name in a URL, before a port, as the value of a variable such as `DB_HOST`, or after `-h` or `--host`. */
export const mentionsOf = (text: string, name: string): readonly Mention[] => find(text, name, false);

/** Finds a name in a URL with the scheme `udp`, which {@link mentionsOf} omits. */
export const udpMentionsOf = (text: string, name: string): readonly Mention[] => find(text, name, true);

function find(text: string, name: string, isUdp: boolean): readonly Mention[] {
  if (!text.includes(name)) return [];
  const word = name.replaceAll(/\W/g, String.raw`\$&`);
  const port = String.raw`:(\d{1,5})(?![\w.@])`;
  const introduction = String.raw`(?:\/\/|@|(?:HOST|HOSTNAME|SERVER|ADDR|ADDRESS|[Hh]ost|Server)=|\s(?:-h|--host) )`;
  const pattern = new RegExp(
    String.raw`(udp:)?${introduction}${word}(?:${port}|(?![\w.@:-]))|(?<![\w./@-])${word}${port}`,
    'g',
  );
  return [...text.matchAll(pattern)].flatMap(([, udp, afterIntroduction, bare]): Mention[] => {
    if ((udp !== undefined) !== isUdp || Number(bare) < portMin) return [];
    const digits = afterIntroduction ?? bare;
    return [{ port: digits === undefined ? undefined : Number(digits) }];
  });
}
