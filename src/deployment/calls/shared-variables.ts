/**
 * One `env_file` often gives all services the same variables, although only some of them call the hosts in it. Such a
 * variable shows that one of its services needs a host, and not that each does.
 */
import type { Service } from '../input/project.ts';
import type { Placement, Situation } from '../placement.ts';
import type { Call } from './calls.ts';
import { mentionsOf, settingsTextOf } from './mentions.ts';
import { obstaclesOf } from './obstacles.ts';

/** Makes a call that cannot work optional, if another program has the variables that name its host, and reaches that host. */
export function withSharedVariables(
  situation: Situation,
  placements: readonly Placement[],
  calls: readonly Call[],
): readonly Call[] {
  const blocked = new Set(calls.filter((call) => obstaclesOf(situation, call).length > 0));
  const deployed = placements.filter(({ targets }) => targets.length > 0).map(({ service }) => service);
  const blockedPairs = new Set([...blocked].map(({ from, to }) => pairOf(from.service, to[0]!.service)));
  return calls.map((call) => {
    if (call.need !== 'named' || !blocked.has(call)) return call;
    const [caller, callee] = [call.from.service, call.to[0]!.service];
    const isForOther = deployed.some(
      (other) =>
        !blockedPairs.has(pairOf(other, callee)) &&
        !isSameProgram(caller, other) &&
        mayCall(other, callee) &&
        !names(withoutVariablesOf(other, caller), callee),
    );
    return isForOther ? { ...call, need: 'possible' } : call;
  });
}

const pairOf = (caller: Service, callee: Service): string => `${caller.name} ${callee.name}`;

const names = (service: Service, { name }: Service): boolean => mentionsOf(settingsTextOf(service), name).length > 0;

/** A web server and its worker use their variables in the same way. */
function isSameProgram(a: Service, b: Service): boolean {
  const programOf = ({ image, definition }: Service): string => JSON.stringify(definition.build ?? image);
  return a.image === b.image || programOf(a) === programOf(b);
}

/** A store that has its own address in a variable, such as `REDIS_HOST=redis`, has received its callers' variables. */
function mayCall(service: Service, callee: Service): boolean {
  return service.dependencies.some(({ name }) => name === callee.name) || !names(service, service);
}

function withoutVariablesOf(other: Service, service: Service): Service {
  const { environment = {} } = service.definition;
  const own = Object.entries(environment).filter(([key, value]) => other.definition.environment?.[key] !== value);
  return { ...service, definition: { ...service.definition, environment: Object.fromEntries(own) } };
}
