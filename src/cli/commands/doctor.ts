import type { AgentClient } from '../../api-client/index.ts';
import { collectDoctorReport, type DoctorSettings, formatDoctor } from '../../environment/index.ts';
import { type Member, memberStatus, type VirtualAddress, type VirtualAddressesView } from '../../model/index.ts';
import { createProbeDeps } from '../../platform/probe-dependencies.ts';
import { createLogger } from '../../platform/log/logger.ts';
import { SystemClock } from '../../platform/system-clock.ts';
import { SystemRandom } from '../../platform/system-random.ts';
import { describeVirtualAddress, problemHeading } from '../../views/index.ts';
import { command, expectNoArgs } from '../command.ts';
import { clientFlags, formatFlag, oneOf, wantsJson } from '../shared-flags.ts';
import { printable } from '../host-view/index.ts';
import { fetchAgentProblems } from '../shared/agent-problems.ts';
import { createContainerEngine } from '../shared/container-engine.ts';
import { noMetrics } from '../shared/registrator-flags.ts';

/** The agent's default ports. */
const portDefaults = { serfLan: 8301, serfWan: 8302, server: 8300 } as const;

/** The timeout for querying the agent, in ms. It is short because the agent itself may be the problem. */
const agentTimeoutMs = 1_500;

const metadataModes = ['auto', 'always', 'never'] as const;

export const doctor = command({
  name: 'doctor',
  summary: 'Diagnose the local agent and the environment of this host',
  description: [
    'Inspects the network interfaces, the container, the Docker daemon, and ECS and cloud metadata, as the agent does at startup. It prints the address that the agent would advertise, the address of published ports, the agent ports that are not published, and how to fix any problems. If an agent is running, the command also reads its member list, because some problems only affect clusters with several hosts.',
    'It also lists the current problems of the local agent, such as a missing leader or an expired certificate. The exit code is 1 if the agent has a problem. Findings about the environment do not change the exit code.',
  ],
  flags: {
    ...clientFlags,
    ...formatFlag,
    advertise: { kind: 'string', value: 'ADDR', help: "The agent's -advertise address." },
    bind: { kind: 'string', value: 'ADDR', help: "The agent's -bind address. Default: 0.0.0.0." },
    'serf-lan-port': { kind: 'int', value: 'PORT', help: "The agent's LAN gossip port. Default: 8301." },
    'serf-wan-port': {
      kind: 'int',
      value: 'PORT',
      help: "The agent's WAN gossip port, or 0 for a client agent. Default: 8302.",
    },
    'server-port': {
      kind: 'int',
      value: 'PORT',
      help: "The agent's server RPC port, or 0 for a client agent. Default: 8300.",
    },
    metadata: {
      kind: 'string',
      value: 'auto|always|never',
      help: 'When to query cloud metadata services. Default: auto.',
    },
  },
  async run({ io, values, args, color, dependencies, client }) {
    expectNoArgs(args);
    const format = wantsJson(values.format) ? 'json' : 'table';
    const clock = new SystemClock();
    const { logger } = createLogger({ level: 'error', json: false, stdout: io.stderr, clock });
    const engine = await createContainerEngine(io.env, undefined, {
      clock,
      random: new SystemRandom(),
      logger,
      metrics: noMetrics,
    });
    const [pool, { problems, error }, virtualAddresses] = await Promise.all([
      fetchPool(client),
      fetchAgentProblems(client),
      fetchVirtualAddresses(client),
    ]);
    const report = await collectDoctorReport(createProbeDeps(clock, engine), {
      advertise: {
        advertiseAddr: values.advertise ?? null,
        bindAddr: values.bind ?? '0.0.0.0',
        ports: {
          serfLan: values['serf-lan-port'] ?? portDefaults.serfLan,
          serfWan: values['serf-wan-port'] ?? portDefaults.serfWan,
          server: values['server-port'] ?? portDefaults.server,
        },
      },
      metadata: oneOf('metadata', values.metadata, metadataModes) ?? 'auto',
      ...(pool === undefined ? {} : { pool }),
      versions: [
        ['Portolan', dependencies.version.version],
        ['Node', process.versions.node],
      ],
    });
    const warnings = [
      ...problems.map((problem) => ({
        text: printable(`${problemHeading(problem)}. ${problem.cause}`),
        fix: printable(problem.remedy),
      })),
      ...(error === undefined
        ? []
        : [
            {
              text: printable(`the agent's problems cannot be read: ${error}`),
              fix: 'pass a token with agent:read, using -token or CONSUL_HTTP_TOKEN',
            },
          ]),
      ...report.warnings,
    ];
    const fullReport = { ...report, problems, warnings, virtualAddresses };
    const sections = { 'Virtual addresses': virtualAddresses.flatMap(describeVirtualAddress).map(printable) };
    io.stdout.write(formatDoctor(fullReport, { color, format, sections }));
    return problems.length === 0 ? 0 : 1;
  },
});

/** Returns the agent's live members, or undefined if the agent is unreachable or denies access. */
async function fetchPool(connect: () => AgentClient): Promise<DoctorSettings['pool']> {
  try {
    const client = connect();
    const members = await client.json<readonly Member[] | null>('GET', '/v1/agent/members', {
      timeoutMs: agentTimeoutMs,
    });
    if (members === null || members.length === 0) return undefined;
    const alive = members.filter(({ Status }) => Status === memberStatus.alive);
    return { agent: client.endpoint, members: alive.map(({ Addr }) => Addr) };
  } catch {
    return undefined;
  }
}

/** Returns no addresses if they cannot be read. A failure of the agent is reported with its problems. */
async function fetchVirtualAddresses(connect: () => AgentClient): Promise<readonly VirtualAddress[]> {
  try {
    const options = { timeoutMs: agentTimeoutMs };
    return (await connect().json<VirtualAddressesView>('GET', '/v1/agent/virtual-addresses', options)).addresses;
  } catch {
    return [];
  }
}
