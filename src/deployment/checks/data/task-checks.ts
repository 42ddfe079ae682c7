/** Finds the commands of `run` that would start a second server on the data of a store. */
import type { ServiceOnHost } from '../../decisions/placement/service-on-host.ts';
import { runsStoreServer } from '../../decisions/stores/known-stores.ts';
import type { StoreEvidence } from '../../decisions/stores/recognition.ts';
import type { Situation } from '../../input/situation.ts';
import { certainRisk, newRisk, type Risk } from './risk.ts';
import { describeGuess, describeRisk, ownWritersOf, runsSameStore, writersOf } from './writers.ts';

/** With these options, a server prints a text and exits. */
const informationOptions = ['--version', '-V', '--help', '--print-defaults'];

/** Without a command, a one-off container of a store starts a second server. */
export function* taskRisksOf(
  { workstation }: Situation,
  serviceOnHost: ServiceOnHost,
  store: StoreEvidence,
): Iterable<Risk> {
  const { name } = serviceOnHost.service;
  const { taskCommand: words = [], appCommand } = workstation;
  if (!startsServer(words)) return;
  const [writer] = ownWritersOf(serviceOnHost);
  if (writer === undefined) {
    const other = writersOf(serviceOnHost).find((each) => runsSameStore(serviceOnHost, each));
    const advice = store.isGuess
      ? describeGuess(serviceOnHost, store)
      : 'A second server corrupts the data of a store.';
    if (other !== undefined) yield newRisk(`${describeRisk(serviceOnHost, other)} ${advice}`);
    return;
  }
  const server = `a second server on ${writer.next.relativePath ?? writer.next.source} beside ${writer.container.name}`;
  if (store.isGuess) {
    yield newRisk(`This command may start ${server}. ${describeGuess(serviceOnHost, store)}`);
    return;
  }
  const text = `This command would start ${server}, which corrupts the data. Give ${name} another command, or run one in its container:\n  ${appCommand} exec ${name} COMMAND`;
  yield words.length === 0 ? certainRisk(text) : newRisk(text);
}

function startsServer(words: readonly string[]): boolean {
  if (words.some((word) => informationOptions.includes(word))) return false;
  return words[0] === undefined || words[0].startsWith('-') || runsStoreServer(words.join(' '));
}
