/** Reduces the checks of a service whose registration the agent has rejected. */
import type { CheckDefinition } from '../../../base/model/index.ts';
import { type ManagedCheck, managedCheckId, managedCheckTtlMs } from '../mapping/checks/checks.ts';
import type { DesiredService } from '../mapping/definition/desired-service.ts';
import { withDigest } from '../mapping/ownership-metadata.ts';

export interface Fallback {
  readonly service: DesiredService;
  /** The checks that it lacks, for a message. */
  readonly omitted: string;
}

const isUdp = ({ udp }: CheckDefinition): boolean => udp !== undefined;
const isCommand = ({ scriptArgs }: CheckDefinition): boolean => scriptArgs !== undefined;

/**
 * Returns the definitions to try, in order. Like a disabled check, a kind that the agent cannot run is dropped if
 * another check runs. The last fallback replaces all checks from labels by a critical one with `reason` as its output.
 */
export function fallbacksOf(service: DesiredService, reason: string): readonly Fallback[] {
  const { id, definition, managed } = service;
  const checks = definition.checks ?? [];
  const managedIds = new Set(managed.map(({ checkId }) => checkId));
  const ofLabels = checks.filter((check) => !managedIds.has(check.id!));
  if (ofLabels.length === 0) return [];
  const without = (omitted: string, isOmitted: (check: CheckDefinition) => boolean): readonly Fallback[] => {
    const isChecked = !ofLabels.every(isOmitted) || managedIds.has(managedCheckId.health(id));
    const kept = checks.filter((check) => !isOmitted(check));
    return isChecked ? [{ omitted, service: withChecks(service, kept, managed) }] : [];
  };
  // Consul 1.8 has no UDP checks, and an agent accepts commands only with `enable_script_checks`.
  const [hasUdp, hasCommand] = [ofLabels.some(isUdp), ofLabels.some(isCommand)];
  const partial = [
    ...(hasUdp ? without('its UDP checks', isUdp) : []),
    ...(hasCommand ? without('its commands', isCommand) : []),
    ...(hasUdp && hasCommand
      ? without('its commands and UDP checks', (check) => isUdp(check) || isCommand(check))
      : []),
  ];
  const note: ManagedCheck = { checkId: managedCheckId.note(id, ''), status: 'critical', output: reason };
  const refused = withChecks(
    service,
    [
      ...checks.filter((check) => managedIds.has(check.id!) && check.id !== note.checkId),
      { id: note.checkId, name: 'Refused checks', ttlMs: managedCheckTtlMs, status: 'critical' },
    ],
    [...managed.filter(({ checkId }) => checkId !== note.checkId), note],
  );
  return [...partial, { omitted: 'its checks', service: refused }];
}

function withChecks(
  service: DesiredService,
  checks: readonly CheckDefinition[],
  managed: readonly ManagedCheck[],
): DesiredService {
  const managedIds = new Set(managed.map(({ checkId }) => checkId));
  return { ...service, definition: withDigest({ ...service.definition, checks }, managedIds), managed };
}
