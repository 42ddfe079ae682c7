/** Explains why a service cannot be placed as the file or the command says. */
import { formatFullList, formatList } from '../../views/index.ts';
import { absentHostsOf, areUsableHosts, type Placement } from '../decisions/placement/placement.ts';
import { hostNames, hostsLine, type ServiceOnHost } from '../decisions/placement/service-on-host.ts';
import { blockKey, namesIn } from '../input/block.ts';
import type { Service } from '../input/project.ts';
import type { Situation } from '../input/situation.ts';
import { type PlanFindings, refusal, warning } from './finding.ts';

export function* checkPlacements(situation: Situation, placements: readonly Placement[]): PlanFindings {
  const { request } = situation;
  const [first] = placements;
  if (request.service === undefined) {
    for (const { service } of placements) yield* checkHostsInFile(situation, service);
    yield* checkMissingHosts(placements);
  } else if (first === undefined) yield refusal(`${request.service} has no replicas in the Compose file.`);
  else if (request.isTask === true) yield* checkTaskHost(situation, first);
  else if (request.hosts.length > 0) yield* checkHostNames(situation, request.hosts, 'the arguments');
  else yield* checkCurrentHosts(situation, first);
}

function* checkHostsInFile(situation: Situation, { name, replicas, definition, hosts }: Service): PlanFindings {
  if (replicas === 0) return;
  if (definition.provider !== undefined) {
    yield refusal(
      `${name} has a provider, so it is not a container that a host could run. Give it a profile that is not active.`,
    );
    return;
  }
  yield* checkHostNames(
    situation,
    namesIn(hosts),
    definition['x-hosts'] ? `the x-hosts of the service ${name}` : blockKey,
  );
}

/** Suggests the hosts on which a service already runs. Services with the same suggestion share one refusal. */
function* checkMissingHosts(placements: readonly Placement[]): PlanFindings {
  const suggestionFor = ({ onHosts }: Placement): readonly ServiceOnHost[] => {
    const occupied = onHosts.filter(({ containers }) => containers.length > 0);
    return occupied.length > 0 ? occupied : onHosts.slice(0, 1);
  };
  const unplaced = placements.filter(
    ({ service: { replicas, definition, hosts } }) =>
      replicas > 0 && definition.provider === undefined && namesIn(hosts).length === 0,
  );
  for (const [line, group] of Map.groupBy(unplaced, (each) => hostsLine(suggestionFor(each)))) {
    const names = formatFullList(group.map(({ service }) => service.name));
    const [verb, target] = group.length === 1 ? ['has', 'the service'] : ['have', 'each of them'];
    const hosts = suggestionFor(group[0]!).map(({ host }) => host.name);
    const defaults = `${blockKey}: { hosts: ${JSON.stringify(hosts.join(', '))} }`;
    yield refusal(
      `${names} ${verb} no list of hosts. Add this line to ${target}:\n  ${line}\nOr give all services a default at the top of the file:\n  ${defaults}`,
    );
  }
}

function* checkCurrentHosts({ workstation }: Situation, { service, onHosts, targets }: Placement): PlanFindings {
  const stopped = onHosts.filter(
    (serviceOnHost) => serviceOnHost.containers.length > 0 && !targets.includes(serviceOnHost),
  );
  if (stopped.length > 0)
    yield warning(`${service.name} is stopped on ${hostNames(stopped)}, and is not updated there.`);
  if (targets.length === 0) {
    yield refusal(
      `${service.name} runs on no host yet. Name its hosts:\n  ${workstation.appCommand} rollout FILE ${service.name} HOST...`,
    );
  }
}

function* checkTaskHost(situation: Situation, { service, targets }: Placement): PlanFindings {
  const { hosts: names } = situation.request;
  yield* checkHostNames(situation, names, 'the arguments');
  if (targets.length === 0 && areUsableHosts(situation, names))
    yield refusal(`${service.name} has no host that responds. Name one with --host.`);
}

function* checkHostNames(situation: Situation, names: readonly string[], origin: string): PlanFindings {
  const { workstation, hosts } = situation;
  for (const { name, cause } of absentHostsOf(situation, names)) {
    const subject = `The host ${name} in ${origin}`;
    if (cause === 'skipped') yield warning(`${subject} is skipped. Deploy again when it is back.`);
    else if (cause === 'unreachable')
      yield refusal(`${subject} does not respond. To leave it out, add --skip-host=${name}`);
    else {
      yield refusal(
        `${subject} is not in the cluster's file "hosts". Write one of ${formatList(hosts.map((host) => host.name))}, or add the host first with "${workstation.hostCommand} add". For another cluster, set PORTOLAN_CLUSTER_DIR in your shell.`,
      );
    }
  }
}
