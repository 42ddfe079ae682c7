/** Describes the service `db` with the relative path `./data`, in the states that a host can have. */
import { expect } from 'vitest';
import type { SampleContainer } from '../../helpers/deployment-report.ts';
import { additions, digests, directory, planDerived } from './derived-sample.ts';
import type { Sample } from './sample.ts';

export const data = '/docker/portolan-data/shop';
export const copy = `${directory}/${digests[0]}`;
export const mounting = (...entries: string[]) => ({
  volumes: entries.map((entry) => {
    const [source, target, mode] = entry.split(':');
    return { type: 'bind', source, target, ...(mode === 'ro' && { read_only: true }) };
  }),
});

/** @param contents What the workstation has at each path, in the order of their names. */
export function withPaths(sample: Sample, ...contents: string[]): Sample {
  const sections = {
    workstation: 'directory /home/me/shop',
    ...Object.fromEntries(['a', 'b', 'c'].map((host) => [`data ${host}`, '/docker'])),
    ...Object.fromEntries(contents.map((content, index) => [`path ${index} ${content}`, ''])),
  };
  return { ...sample, sections: { ...sections, ...sample.sections } };
}

export function mountsOf(sample: Sample, service = 'db'): string[] {
  expect(planDerived(sample).refusal).toBe('');
  const volumes = additions(sample)['a']!.services[service]!.volumes as Record<string, string>[];
  return volumes.map(({ source, target, read_only: isReadOnly }) => `${source}:${target}${isReadOnly ? ':ro' : ''}`);
}

export const services = { db: mounting('./data:/file') };
export const filled = { 'data a': '/docker\nfilled portolan-data/shop/data' };
export const running = (container: Partial<SampleContainer>) => ({ a: [{ name: 'shop-db-1', ...container }] });
export const asData = { services, sections: filled, running: running({ mounts: { '/file': `${data}/data` } }) };
export const asCopy = { services, running: running({ files: [copy] }) };

/** Returns the sample as the current script reports it, with the stated roles. */
export function withRoles(sample: Sample, paths: unknown, ...contents: string[]): Sample {
  const topLevel = { 'x-portolan': { hosts: 'a', paths }, ...sample.topLevel };
  return withPaths({ ...sample, topLevel, sections: { version: '5', ...sample.sections } }, ...contents);
}
