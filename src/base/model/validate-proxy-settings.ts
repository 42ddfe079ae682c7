/** Validates proxy settings in config entries. The module covers only settings that were added after Consul 1.8. */
import { formatGoDuration } from '../codec/index.ts';
import type { ConfigEntryBody } from './config-entry.ts';
import type { ProxyModeSettings, UpstreamConfiguration } from './proxy-settings.ts';

type Problem = string | null;

const balancers = ['exact_balance'];
const loadBalancerPolicies = ['random', 'round_robin', 'least_request', 'ring_hash', 'maglev'];
const hashFields = ['header', 'cookie', 'query_parameter'];

/** Returns the first validation error in the entry's proxy settings, or null if they are valid. */
export function proxySettingsProblem(entry: ConfigEntryBody): Problem {
  return problemsOf(entry).find((problem) => problem !== null) ?? null;
}

function problemsOf(entry: ConfigEntryBody): readonly Problem[] {
  switch (entry.Kind) {
    case 'service-defaults':
      return [
        ...modeProblems(entry),
        choiceProblem('BalanceInboundConnections', entry.BalanceInboundConnections, balancers),
        ...upstreamProblems(entry.UpstreamConfig ?? {}),
      ];
    case 'proxy-defaults':
      return [
        ...modeProblems(entry),
        choiceProblem('AccessLogs.Type', entry.AccessLogs?.Type, ['file', 'stdout', 'stderr']),
      ];
    case 'service-router':
      return (entry.Routes ?? []).map(({ Destination }, i) =>
        timeoutProblem(`Routes[${i}].Destination.IdleTimeout`, Destination?.IdleTimeout),
      );
    case 'service-resolver':
      return [
        timeoutProblem('RequestTimeout', entry.RequestTimeout),
        choiceProblem('LoadBalancer.Policy', entry.LoadBalancer?.Policy, loadBalancerPolicies),
        ...(entry.LoadBalancer?.HashPolicies ?? []).map(({ Field }, i) =>
          choiceProblem(`LoadBalancer.HashPolicies[${i}].Field`, Field, hashFields),
        ),
      ];
    default:
      return [];
  }
}

function modeProblems({ Mode, MutualTLSMode }: ProxyModeSettings): readonly Problem[] {
  return [
    choiceProblem('Mode', Mode, ['direct', 'transparent']),
    choiceProblem('MutualTLSMode', MutualTLSMode, ['strict', 'permissive']),
  ];
}

function upstreamProblems({ Overrides = [], Defaults = {} }: UpstreamConfiguration): readonly Problem[] {
  return [
    Defaults.Name ? 'UpstreamConfig.Defaults.Name must be empty; use Overrides for a single upstream' : null,
    choiceProblem('UpstreamConfig.Defaults.BalanceOutboundConnections', Defaults.BalanceOutboundConnections, balancers),
    ...Overrides.map(({ Name, BalanceOutboundConnections }, i) => {
      const path = `UpstreamConfig.Overrides[${i}]`;
      if (!Name) return `${path}.Name is required`;
      return choiceProblem(`${path}.BalanceOutboundConnections`, BalanceOutboundConnections, balancers);
    }),
  ];
}

function choiceProblem(path: string, value: string | undefined, choices: readonly string[]): Problem {
  if (!value || choices.includes(value)) return null;
  return `Invalid ${path} ${JSON.stringify(value)}: expected one of ${choices.join(', ')}`;
}

function timeoutProblem(path: string, timeoutNs = 0): Problem {
  return timeoutNs < 0 ? `Bad ${path} '${formatGoDuration(timeoutNs)}', must be >= 0` : null;
}
