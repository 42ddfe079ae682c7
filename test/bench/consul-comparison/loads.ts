/** Runs each load against all programs back to back, so that they see the same machine conditions. */
import { dnsLoad, httpLoad, type Throughput } from '../support/load.ts';
import { progress } from '../support/report.ts';
import { type RunningSubject, alternating } from '../support/subject.ts';
import type { Scale } from './scale.ts';
import type { Figure, Recorder } from './figures.ts';

export interface LoadFigure extends Figure {
  readonly load: (subject: RunningSubject, seconds: number) => Promise<Throughput>;
  /** An optional second figure, which records the program's resident memory after each round of this load. */
  readonly memory?: Figure;
}

/** Defines the read loads for the given number of concurrent clients. */
export function readLoads(
  where: string,
  clients: number,
  service: string,
): Readonly<Record<'kv' | 'health' | 'catalog' | 'agent' | 'a' | 'srv', LoadFigure>> {
  const figure = (name: string): Figure => ({
    name: `${where}: ${name}`,
    unit: 'requests/s',
    table: 'reads',
  });
  const get = (path: string, base: Figure): LoadFigure => ({
    ...base,
    load: (subject, seconds) => httpLoad(subject, { path, connections: clients }, seconds),
  });
  const dns = (type: 'A' | 'SRV'): LoadFigure => ({
    ...figure(`DNS ${type} query`),
    load: (subject, seconds) =>
      dnsLoad(subject, { name: `${service}.service.consul`, type, edns: false, inFlight: clients }, seconds),
  });
  return {
    kv: get('/v1/kv/bench', figure('key/value read')),
    health: get(`/v1/health/service/${service}`, figure('health query')),
    catalog: get('/v1/catalog/services', figure('list of catalog services')),
    agent: get('/v1/agent/services', figure('list of local services')),
    a: dns('A'),
    srv: dns('SRV'),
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
