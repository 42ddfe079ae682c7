/** The rows of the comparison's tables. */
import type { TestEngine } from '../../../helpers/engine/dockerd.ts';
import type { AgentPair } from './agent-pair.ts';
import type { Certificates } from './certificates.ts';
import type { TargetHost } from './target-host.ts';

/** `unchecked` is the status critical without output, which a check has until its first result. */
export type State = 'passing' | 'warning' | 'critical' | 'unchecked' | 'deregistered';

/** A check in the format of the HTTP API. */
export type CheckDefinition = Readonly<Record<string, unknown>>;

/** Names the agent whose states are not the true ones. */
export interface Difference {
  /** The first cell of a row in the section "Health checks" of docs/reference/compatibility.md. */
  readonly row: string;
  readonly portolan?: readonly State[];
  /** With `unpredictable`, a race in Consul decides, and only Portolan's states are asserted. */
  readonly consul?: readonly State[] | 'unpredictable';
}

export interface Expectation {
  /** The successive states that describe the service correctly. */
  readonly truth: readonly State[];
  readonly difference?: Difference | undefined;
}

export interface TargetContext {
  readonly host: TargetHost;
  readonly agents: AgentPair;
  readonly certificates: Certificates;
  readonly docker: TestEngine;
  /** The name of a running container with BusyBox. */
  readonly container: string;
}

/** Starts a target, and returns its check. */
export type Setup = (context: TargetContext) => CheckDefinition | Promise<CheckDefinition>;

/** A target whose health does not change. */
export interface Target extends Expectation {
  readonly name: string;
  readonly setup: Setup;
}

export interface Disturbance {
  readonly name: string;
  /** The expectation for each service that `run` registers, by ID. */
  readonly services: Readonly<Record<string, Expectation>>;
  /** Starts the agents, registers the services and applies the disturbance. */
  readonly run: (agents: AgentPair, host: TargetHost) => Promise<void>;
}

const targetWith =
  (state: State) =>
  (name: string, setup: Setup, difference?: Difference): Target => ({ name, setup, truth: [state], difference });

export const healthy = targetWith('passing');
export const degraded = targetWith('warning');
export const failed = targetWith('critical');

export const failsInPortolan = (row: string): Difference => ({ row, portolan: ['critical'] });
export const failsInConsul = (row: string): Difference => ({ row, consul: ['critical'] });

/** Only a target that never responds may have this timeout, because a busy machine can delay any other beyond it. */
export const shortTimeout = { Timeout: '1s' };
