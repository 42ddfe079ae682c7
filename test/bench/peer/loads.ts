/** Runs each load against all programs back to back, so that they see the same machine conditions. */
import { dnsLoad, httpLoad, type Throughput } from '../support/load.ts';
import { progress } from '../support/report.ts';
import { type RunningSubject, alternating } from '../support/subject.ts';
import type { Scale } from './scale.ts';
import type { Figure, Recorder } from './figures.ts';

export interface LoadFigure extends Figure {
  readonly load: (subject: RunningSubject, seconds: number) => Promise<Throughput>;
  /** The figure that records the program's resident memory after each load. */
  readonly memory?: Figure;
}

/** Defines the read loads for the given number of concurrent clients. */
export function readLoads(
  where: string,
  clients: number,
  service: string,
  goals: { readonly kv?: number; readonly health?: number; readonly a?: number; readonly srv?: number } = {},
): Readonly<Record<'kv' | 'health' | 'catalog' | 'agent' | 'a' | 'srv', LoadFigure>> {
  const figure = (name: string, goal: number | undefined, load: LoadFigure['load']): LoadFigure => ({
    name: `${where}: ${name}`,
    unit: 'answers/s',
    ...(goal === undefined ? {} : { goal }),
    load,
  });
  const get = (name: string, path: string, goal?: number): LoadFigure =>
    figure(name, goal, (subject, seconds) => httpLoad(subject, { path, connections: clients }, seconds));
  const dns = (type: 'A' | 'SRV', goal?: number): LoadFigure =>
    figure(`DNS ${type}, 5 instances`, goal, (subject, seconds) =>
      dnsLoad(subject, { name: `${service}.service.consul`, type, edns: false, inFlight: clients }, seconds),
    );
  return {
    kv: get('KV reads', '/v1/kv/bench', goals.kv),
    health: get('health of 5 instances', `/v1/health/service/${service}`, goals.health),
    catalog: get('catalog services', '/v1/catalog/services'),
    agent: get('agent services', '/v1/agent/services'),
    a: dns('A', goals.a),
    srv: dns('SRV', goals.srv),
  };
}

export async function measureLoads(
  subjects: readonly RunningSubject[],
  figures: readonly LoadFigure[],
  { loadRounds, warmUpS, loadS }: Scale,
  note: Recorder,
): Promise<void> {
  for (const figure of figures) {
    progress(figure.name);
    for (const subject of subjects) await figure.load(subject, warmUpS);
    for (const subject of alternating(subjects, loadRounds)) {
      note(figure, subject.name, (await figure.load(subject, loadS)).perSecond);
      if (figure.memory !== undefined) note(figure.memory, subject.name, subject.residentBytes() / 1e6);
    }
  }
}
