/**
 * One `env_file` often gives all services the same variables, although only some of them call the hosts in it. Such a
 * variable shows that one of its services needs a host, and not that each does.
 */
import { inRange } from '../../lib/index.ts';
import type { Service } from '../input/project.ts';
import { isActive, type Placement, type Site, sitesOf, type Situation } from '../placement.ts';
import { type Call, mayUseAgent } from './calls.ts';
import { mentionsOf, settingsTextOf } from './mentions.ts';
import { obstaclesOf } from './obstacles.ts';

/** Makes a call that cannot work optional, if the variables that name its host are meant for another program that reaches it. */
export function withSharedVariables(
  situation: Situation,
  placements: readonly Placement[],
  calls: readonly Call[],
): readonly Call[] {
  const blocked = new Set(calls.filter((call) => obstaclesOf(situation, call).length > 0));
  const [remotePairs, blockedPairs] = [pairsOf(calls), pairsOf([...blocked])];
  const deployed = placements.filter(({ targets }) => targets.length > 0).map(({ service }) => service);
  return calls.map((call) => {
    if (call.need !== 'named' || !blocked.has(call) || losesAccess(situation, call)) return call;
    const [caller, callee] = [call.from.service, call.to[0]!.service];
    // Sharing a host with the callee needs no setting, so that alone excuses only a store.
    const showsNeed = (other: Service): boolean =>
      other.dependencies.some(({ name }) => name === callee.name) ||
      ((remotePairs.has(pairOf(other, callee)) || isStore(caller)) && !isStore(other));
    const isForOther = deployed.some(
      (other) =>
        !blockedPairs.has(pairOf(other, callee)) &&
        !isSameProgram(caller, other) &&
        showsNeed(other) &&
        !names(withoutVariablesOf(other, caller), callee),
    );
    return isForOther ? { ...call, need: 'possible' } : call;
  });
}

const pairOf = (caller: Service, callee: Service): string => `${caller.name} ${callee.name}`;
const pairsOf = (calls: readonly Call[]): ReadonlySet<string> =>
  new Set(calls.map(({ from, to }) => pairOf(from.service, to[0]!.service)));

const names = (service: Service, { name }: Service): boolean => mentionsOf(settingsTextOf(service), name).length > 0;

/** A service that has its own address in a variable, such as `DB_HOST=db`, has received those of its callers. */
const isStore = (service: Service): boolean => names(service, service);

/** Whether the deployment takes the caller's resolver away, or separates two services that have shared their hosts. */
function losesAccess(situation: Situation, { from, to }: Call): boolean {
  const hadResolver = from.containers.some(({ resolver }) => resolver !== undefined && inRange(resolver, 'private'));
  if (hadResolver && !mayUseAgent(situation, from)) return true;
  const activeSites = (service: Service): readonly Site[] => sitesOf(situation, service).filter(isActive);
  const [callers, callees] = [activeSites(from.service), activeSites(to[0]!.service)];
  return callers.length > 0 && callers.every(({ host }) => callees.some((site) => site.host === host));
}

/** A web server and its worker use their variables in the same way. */
function isSameProgram(a: Service, b: Service): boolean {
  const programOf = ({ image, definition }: Service): string => JSON.stringify(definition.build ?? image);
  return a.image === b.image || programOf(a) === programOf(b);
}

function withoutVariablesOf(other: Service, service: Service): Service {
  const { environment = {} } = service.definition;
  const own = Object.entries(environment).filter(([key, value]) => other.definition.environment?.[key] !== value);
  return { ...service, definition: { ...service.definition, environment: Object.fromEntries(own) } };
}
