/**
 * The common steps of an incident test. Each test does the following:
 * 1. It adds members to `incident.cluster` and calls `start`.
 * 2. It causes the fault and checks what applications see.
 * 3. It calls `expectProblem` and `expectAlert`.
 * 4. It repairs the fault and calls `expectRecovery`.
 *
 * The agents use the default metric names.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { AgentProblem } from '../../../../src/base/model/index.ts';
import {
  Cluster,
  type ClusterOptions,
  type CommandResult,
  type Member,
  ports,
} from '../../../helpers/agents/cluster.ts';
import { Network } from '../../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import { type Client, debianClient, describeWith } from '../../../helpers/programs/clients.ts';
import { clusterPrerequisites } from '../../../helpers/agents/cluster-kind.ts';
import { Prometheus } from '../../../helpers/programs/prometheus.ts';

/** The time within which an agent must report a problem, in ms. Time spent waiting for a CPU is not counted. */
const reportLimitMs = 30_000;
/** The timeout of each step on a busy machine, in ms. */
const stepTimeoutMs = 120_000;
/** The pause between two polls, in ms. The steps take seconds, so faster polling would only use CPU time. */
const pollMs = 250;
/** The alert on event loop delay is ignored, because the delay depends on the load of the test machine. */
const ignoredAlerts = ['PortolanEventLoopDelayHigh'];

export interface IncidentOptions extends Pick<ClusterOptions, 'config' | 'serverConfig'> {
  /** The token of the operator and of Prometheus, if ACLs are enabled. */
  readonly token?: string;
}

interface HealthOptions {
  /** The names of the alerts that are correct for this cluster even without a fault, and may therefore fire. */
  readonly allowedAlerts?: readonly string[];
}

/** Defines a test that runs on its own network, cluster and Prometheus. */
export function incidentTest(
  title: string,
  options: IncidentOptions,
  body: (incident: Incident) => Promise<void>,
): void {
  const needs = { cluster: clusterPrerequisites('chaos: incidents'), prometheus: debianClient('prometheus') };
  describeWith('incident', needs, ({ cluster, prometheus }) => {
    test(title, { timeout: 4 * stepTimeoutMs }, async () => {
      const incident = new Incident(options, cluster.consul, prometheus);
      try {
        await body(incident);
      } catch (error) {
        incident.cluster.keepLogs();
        throw error;
      } finally {
        await incident.close();
      }
    });
  });
}

class Incident {
  readonly cluster: Cluster;
  readonly #token: string | undefined;
  readonly #program: Client;
  #prometheus: Prometheus | undefined;
  /** The time at which the fault began, and the total CPU wait time of each running member at that moment. */
  #fault = { atMs: 0, cpuWaitMs: new Map<number, number>() };
  readonly #reported: { readonly member: Member; readonly problem: AgentProblem }[] = [];

  constructor({ config, serverConfig = {}, token }: IncidentOptions, consul: string, prometheus: Client) {
    this.#token = token;
    this.#program = prometheus;
    this.cluster = new Cluster({
      network: new Network(),
      consul,
      config: {
        log_level: 'INFO',
        telemetry: { prometheus_retention_time: '10m' },
        registrator: { enabled: false },
        ...config,
      },
      serverConfig: {
        // With the default threshold of 200 ms, a busy machine would trigger the alerts on unhealthy servers.
        autopilot: { server_stabilization_time: '500ms', last_contact_threshold: '10s' },
        ...serverConfig,
      },
    });
  }

  /**
   * Starts Prometheus and the given members, and waits until they have a leader and report no problem. Prometheus also
   * scrapes the members that are not started.
   */
  async start(members: readonly Member[] = this.cluster.members, options: HealthOptions = {}): Promise<void> {
    await this.startPrometheus();
    for (const member of members) if (!member.running) member.start();
    await this.expectRecovery(members, options);
  }

  /** Starts only Prometheus, for a cluster that is not healthy at first. */
  async startPrometheus(): Promise<void> {
    this.#prometheus = await Prometheus.start({
      program: this.#program,
      directory: join(this.cluster.network.directory, 'prometheus'),
      targets: this.cluster.members.map(({ name, address }) => ({ name, address: `${address}:${ports.http}` })),
      token: this.#token,
    });
  }

  /**
   * Records the start of the fault, from which `expectProblem` measures `reportLimitMs`. Call it right after the fault.
   */
  faultBegins(): void {
    const running = this.cluster.members.filter((member) => member.running);
    this.#fault = {
      atMs: performance.now(),
      cpuWaitMs: new Map(running.map(({ pid, cpuWaitMs }) => [pid, cpuWaitMs])),
    };
  }

  /**
   * Waits until the member's API lists the problem. Then checks that the problem was reported within `reportLimitMs`,
   * and that the log and the `doctor` and `ps` commands show it.
   */
  async expectProblem(member: Member, code: string, cause: RegExp = /./): Promise<AgentProblem> {
    let problems: readonly AgentProblem[] | undefined;
    const problem = await this.until(
      () => `${code} matching ${cause} on ${member.name}, which reports ${JSON.stringify(problems)}\n${member.logTail}`,
      async () => {
        problems = await this.problemsOf(member);
        return problems?.find((each) => each.code === code && cause.test(each.cause));
      },
    );
    // Take the time of the report from the log, because the test may call this method long after the problem was
    // reported.
    const line = await this.until(`${code} in the log of ${member.name}`, () =>
      logLines(member, 'detected', problem).at(-1),
    );
    const reportedAtMs = Date.parse(line.trim().split(' ')[0]!) - performance.timeOrigin;
    const cpuWaitMs = member.cpuWaitMs - (this.#fault.cpuWaitMs.get(member.pid) ?? 0);
    expect(reportedAtMs - this.#fault.atMs - cpuWaitMs, `the time until ${code}, in ms`).toBeLessThan(reportLimitMs);

    const [doctor, ps] = await Promise.all([this.cli(member, 'doctor', '-metadata=never'), this.cli(member, 'ps')]);
    expect(doctor.stdout).toContain(problem.title);
    expect(doctor.code).toBe(1);
    expect(ps.stdout).toContain(problem.title);
    this.#reported.push({ member, problem });
    return problem;
  }

  /** Waits until Prometheus fires the alert for this member, or for at least one of these members. */
  async expectAlert(members: Member | readonly Member[], name: string): Promise<void> {
    const wanted = [members].flat().map((member) => `${name} on ${member.name}`);
    let firing: readonly string[] = [];
    await this.until(
      () => `the alert ${wanted.join(' or ')}; firing: ${firing.join(', ')}`,
      async () => (firing = await this.#prometheus!.firingAlerts()).some((alert) => wanted.includes(alert)),
    );
  }

  /**
   * Waits until these members have a leader, report no problem, fire no alert, and have logged that their earlier
   * problems are resolved.
   */
  async expectRecovery(
    members: readonly Member[] = this.cluster.members.filter(({ running }) => running),
    { allowedAlerts = [] }: HealthOptions = {},
  ): Promise<void> {
    const prometheus = this.#prometheus!;
    let remaining: readonly string[] = [];
    const findings = async (member: Member): Promise<readonly string[]> => {
      const { name } = member;
      const problems = await this.problemsOf(member);
      if (problems === undefined) return [`${name} does not respond`];
      if (problems.length > 0) return problems.map(({ code, cause }) => `${name}: ${code}: ${cause}`);
      // Check for a leader directly. The absence of problems and alerts does not prove that there is one, because a
      // missing leader is reported only after a delay, and the last sample in Prometheus can predate a restart.
      if ((await member.get<string>('/v1/status/leader').catch(() => '')) === '') return [`${name} has no leader`];
      if (!(await prometheus.hasEvaluatedLeader(name))) return [`Prometheus has no leader for ${name}`];
      const allowed = [...ignoredAlerts, ...allowedAlerts].map((alert) => `${alert} on ${name}`);
      const alerts = await prometheus.firingAlerts();
      return alerts.filter((alert) => alert.endsWith(` on ${name}`) && !allowed.includes(alert));
    };
    await this.until(
      () => `a healthy cluster: ${remaining.join('; ')}\n${members.map(({ logTail }) => logTail).join('\n')}`,
      async () => (remaining = (await Promise.all(members.map(findings))).flat()).length === 0,
    );
    for (const { member, problem } of this.#reported.splice(0)) {
      if (!members.includes(member)) continue;
      // Only the log since the last start is checked, because a restarted member does not log the end of an earlier
      // problem.
      await this.until(
        () => `${member.name} to log the end of each ${problem.code} once\n${member.logTail}`,
        () => {
          const { log } = member;
          const run = { log: log.slice(log.lastIndexOf('==> Starting')) };
          return logLines(run, 'resolved', problem).length === logLines(run, 'detected', problem).length;
        },
      );
    }
  }

  /** Returns the problems that the member reports, or undefined if it does not respond. */
  async problemsOf(member: Member): Promise<readonly AgentProblem[] | undefined> {
    const headers = this.#token === undefined ? {} : { 'X-Consul-Token': this.#token };
    const view = await member
      .get<{ problems: AgentProblem[] }>('/v1/agent/problems', { headers })
      .catch(() => undefined);
    return view?.problems;
  }

  /** Runs a command with the operator's token on the member's host. */
  cli(member: Member, command: string, ...args: readonly string[]): Promise<CommandResult> {
    const token = this.#token === undefined ? [] : [`-token=${this.#token}`];
    return this.cluster.cli(member, 'portolan', [...command.split(' '), ...token, ...args]);
  }

  /** Waits until a DNS lookup of the service on this member returns exactly these addresses. */
  async expectAddresses(member: Member, service: string, addresses: readonly string[]): Promise<void> {
    let found: string | undefined;
    await this.until(
      () => `${service} to resolve to [${addresses.join()}] on ${member.name}, not [${found}]`,
      async () => {
        const answers = await member.dns(`${service}.service.consul`, 'A').catch(() => undefined);
        found = answers
          ?.flatMap((answer) => (answer.type === 'A' ? [answer.data] : []))
          .sort()
          .join();
        return found === addresses.toSorted().join();
      },
    );
  }

  /** Polls slowly until the condition returns a value other than undefined or false. */
  until<T>(
    what: string | (() => string),
    condition: () => T | undefined | false | Promise<T | undefined | false>,
  ): Promise<T> {
    const poll = async (): Promise<T | undefined | false> => {
      const value = await condition();
      if (value === undefined || value === false) await sleep(pollMs);
      return value;
    };
    return waitUntil(what, poll, stepTimeoutMs);
  }

  async close(): Promise<void> {
    await this.#prometheus?.close();
    await this.cluster.close();
  }
}

function logLines(
  { log }: { readonly log: string },
  event: 'detected' | 'resolved',
  problem: AgentProblem,
): readonly string[] {
  return log
    .split('\n')
    .filter((line) => line.includes(`Problem ${event}: ${problem.title}`) && line.includes(problem.subject));
}
