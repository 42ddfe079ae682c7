/** Reports how the caller's own calls may differ from the test. */
import { commandLine } from '../../../base/lib/index.ts';
import { ecsAdvice, everydayTokens } from '../../../base/model/index.ts';
import { asSentence, formatList, logsCommand } from '../../../views/index.ts';
import { coversHost, listProxyExceptions, valuesOf } from '../proxy-variables.ts';
import { isNotHttp, protocolOf } from '../trace/called-name.ts';
import { mentions } from '../trace/callers.ts';
import { portsOf } from '../trace/select-instances.ts';
import { listensOn } from '../trace/targets.ts';
import type { CallTrace } from '../trace/trace-call.ts';
import { adviceFor, asWarning, describeCaller, type Explanation } from './explanation.ts';

const httpPort = 80;

export function proxyFinding({ caller, name, attempts, called }: CallTrace): Explanation | undefined {
  const variables = caller?.variables ?? [];
  if (caller?.isKnownCaller !== true || valuesOf(variables, /^(?:https?|all)_proxy=(.+)/is).length === 0)
    return undefined;
  // An HTTP server never speaks first.
  if (isNotHttp(called) || attempts.some(({ greeting }) => greeting !== undefined)) return undefined;
  if (listProxyExceptions(variables).some((entry) => coversHost(entry, name))) return undefined;
  const protocol = protocolOf(called);
  const variable =
    protocol === 'http' || protocol === 'ws' ? /^(?:http|all)_proxy=(.+)/is : /^(?:https|all)_proxy=(.+)/is;
  const applies = protocol !== undefined && valuesOf(variables, variable).length > 0;
  const cause = `The container ${caller.name} has a proxy variable, and NO_PROXY does not cover ${name}. Its HTTP clients ${applies ? 'probably' : 'may'} send this call to the proxy, which was not tested.`;
  const remedy = `Unless the proxy can reach it, add ${name} to NO_PROXY and no_proxy, and ${adviceFor(caller, 'recreate the container', ecsAdvice.deployRevision)}.`;
  const finding: Explanation = { code: 'caller_uses_proxy', cause, remedy };
  return applies ? finding : asWarning(finding);
}

export function packetSizeFinding(trace: CallTrace): Explanation | undefined {
  const hosts = trace.hostsWithoutLargePackets;
  const cause = `Small packets from ${describeCaller(trace)} reach ${formatList(hosts)}, but large ones are lost. Unless a router lowers their MSS, connections hang at their first large message.`;
  const remedy = 'Lower the MTU between the hosts, on both of them, or allow ICMP on the path.';
  const step = {
    intro: 'To find the largest size that passes, run',
    command: commandLine('tracepath', { '-n': true }, hosts.slice(0, 1)),
  };
  return hosts.length === 0 ? undefined : { code: 'large_packets_lost', cause, remedy, step };
}

export function untestedFinding({ untested }: CallTrace): Explanation | undefined {
  if (untested?.isExpected !== true) return undefined;
  const cause = `Only the host's path was tested, and containers take another. No container could be used, because ${untested.reason.replace(/\.$/, '')}.`;
  const remedy =
    "Run the command in the agent's container on the caller's host, where it has the agent's image and access to Docker.";
  return { code: 'caller_not_tested', cause, remedy };
}

/** Returns the findings about a call by name that has connected. */
export function nameWarnings(trace: CallTrace): readonly Explanation[] {
  const { called, meaning, name, dnsName, from, caller, isVirtual, instances, resolvers } = trace;
  const warnings: Explanation[] = [];
  const isRelevant = from && caller ? !mentions(caller, dnsName) : meaning.withShortName.length > 0;
  if (
    meaning.project === undefined &&
    name.toLowerCase() !== called.host.toLowerCase() &&
    (called.port || called.kind || isRelevant)
  ) {
    const cause = `Only ${dnsName} was called. The name ${called.host} alone does not lead to this service through the agent.`;
    warnings.push({ code: 'full_name_needed', cause, remedy: `Call ${dnsName}.` });
  }
  // A container with one port accepts any port. A URL without a port is the documented way to call an HTTP service.
  const used = instances.filter(({ isUsed }) => isUsed);
  const { port = httpPort } = called;
  const other = used.find(({ target }) => called.port !== undefined && listensOn(target, port));
  if (isVirtual && other !== undefined && !portsOf(used).includes(port)) {
    const cause = `Calls go to another program. ${other.target.name} listens on port ${port}, but that port is not registered, so the call goes to port ${other.target.port}.`;
    const remedy = `Add port ${port} to SERVICE_CLUSTER_PORTS (with x-portolan, list it in "expose" instead).`;
    warnings.push({ code: 'port_translated', severity: 'critical', cause, remedy });
  } else if (
    isVirtual &&
    used.length > 0 &&
    ![httpPort, ...portsOf(used), ...used.map((it) => it.instance.Service.Port)].includes(port)
  ) {
    const cause = `No usable instance of ${called.service} has port ${port}, so the call goes to port ${formatList(portsOf(used).map(String))}.`;
    const remedy = `If the caller expects another protocol or program on port ${port}, add that port to SERVICE_CLUSTER_PORTS.`;
    warnings.push({ code: 'port_translated', cause, remedy });
  }
  // The probe asks the resolvers in order, as glibc and Docker's own resolver do.
  if (resolvers.length > 1 && caller?.networks.every(({ Name }) => Name === 'bridge') === true) {
    const cause = `The container ${caller.name} is on the default bridge and has the resolvers ${formatList(resolvers)}. If its image uses musl, as Alpine does, it takes the first response of any of them.`;
    const remedy = adviceFor(
      caller,
      'Give it only the agent as its resolver, or attach it to a user-defined network.',
      'List only the agent in dnsServers in the task definition.',
    );
    warnings.push({ code: 'caller_resolver', cause, remedy });
  }
  return warnings.map((it) => ({ severity: 'warning', ...it }));
}

/** Returns the warnings about what the test could not cover, whatever its result. */
export function limitWarnings(trace: CallTrace): readonly Explanation[] {
  const {
    called,
    meaning,
    access,
    caller,
    from,
    host,
    cluster,
    instances,
    agentLookup,
    dnsName,
    deadResolvers = [],
  } = trace;
  // The dead resolver of a named caller is the cause of its failed lookup.
  const ofOthers = from === undefined ? deadResolvers : [];
  const warnings: Explanation[] = ofOthers.map((resolver) => ({ code: 'caller_resolver', ...resolver }));
  if (from === undefined && meaning.project !== undefined && meaning.projects.length > 1) {
    const cause = `The Compose projects ${formatList(meaning.projects)} each have the name ${called.host}. Only that of ${meaning.project} was tested.`;
    warnings.push({ code: 'short_name_ambiguous', cause, remedy: "Name the caller's container with -from." });
  }
  if (meaning.project !== undefined && access !== undefined && caller === undefined) {
    const cause = `The name ${called.host} resolves only in the containers of the Compose project ${meaning.project}, and none of them runs on this host. ${dnsName} was tested instead.`;
    warnings.push({ code: 'short_name_of_other_project', cause, remedy: "Run this command on the caller's host." });
  }
  if (caller?.isKnownCaller === true && caller.state !== 'running') {
    const cause = `The container ${caller.name} is ${caller.state}. The test has used its networks and resolver settings.`;
    warnings.push({
      code: 'caller_not_running',
      cause,
      step: { intro: 'Read its logs', command: logsCommand(caller.name) },
    });
  }
  if (access === undefined && agentLookup?.error === 'no response') {
    const cause = `This agent's DNS server did not respond to the query for ${dnsName}, so the name was not tested.`;
    warnings.push({ code: 'lookup_failed', cause, remedy: 'Check the setting addresses.dns, and the firewall.' });
  }
  if (host === undefined) {
    const cause = "The token lacks agent:read, so containers, crashes and the agent's DNS server were not examined.";
    const remedy = `Pass a token such as ${everydayTokens.viewer.file} in CONSUL_HTTP_TOKEN or with -token.`;
    warnings.push({ code: 'host_unknown', cause, remedy });
  } else if (cluster.reportsGap !== '' && trace.target.kind === 'cluster' && !instances.some((it) => it.isUsed)) {
    const remedy = 'Run "portolan ps" on the host where the service should run.';
    warnings.push({ code: 'host_unknown', cause: asSentence(cluster.reportsGap), remedy });
  }
  return warnings.map(asWarning);
}
