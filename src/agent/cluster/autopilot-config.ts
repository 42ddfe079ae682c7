/** Converts the Autopilot settings from the agent configuration to the format that servers store through Raft. */
import type { Config } from '../../config/index.ts';
import { nsPerMs } from '../../lib/index.ts';
import { autopilotDefaults } from '../../model/index.ts';

export function autopilotSettings({ autopilot }: Config): typeof autopilotDefaults {
  return {
    ...autopilotDefaults,
    CleanupDeadServers: autopilot.cleanupDeadServers,
    LastContactThreshold: autopilot.lastContactThresholdMs * nsPerMs,
    MaxTrailingLogs: autopilot.maxTrailingLogs,
    MinQuorum: autopilot.minQuorum,
    ServerStabilizationTime: autopilot.serverStabilizationTimeMs * nsPerMs,
  };
}
