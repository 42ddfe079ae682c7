// Tests how the hosts' state and the enclosing paths decide the role of a relative path.
import { describe, expect, test } from 'vitest';
import type { SampleContainer } from '../../helpers/deployment-report.ts';
import { onHostsAsString, digests, directory, planDerived } from './derived-sample.ts';
import {
  asCopy,
  asData,
  copy,
  data,
  filled,
  mounting,
  mountsOf,
  running,
  services,
  withPaths,
  withRoles,
} from './path-sample.ts';
import { stepsOfKinds, type Sample } from './sample.ts';

const readOnly = { db: mounting('./data:/file:ro') };
const empty = { 'data a': '/docker\nempty portolan-data/shop/data' };
const linked = { 'data a': '/docker\nlink portolan-data/shop/data\t/opt/shop/data' };
const adopted = { services, running: running({ mounts: { '/file': '/opt/shop/data' } }) };
const creations = (sample: Sample) => stepsOfKinds(planDerived(sample).steps, 'create_data', 'seed_data', 'link_data');

describe('a path without a stated role', () => {
  test.each<[string, Sample]>([
    ['a container mounts it', { ...asData, sections: {} }],
    ['its container was removed', { services, sections: filled }],
    ['it is now read-only', { services: readOnly, sections: filled }],
    ['another service is confirmed', { ...asData, confirm: ['web'] }],
  ])('does not change from data to a copy if %s', (_, sample) => {
    expect(planDerived(withPaths(sample, 'tracked'))).toMatchObject({
      refusal: expect.stringMatching(/^\.\/data is the data of db on its host, but Git now tracks files in it/),
      steps: [],
    });
  });

  test.each<[string, Sample, string, string]>([
    ['stays data despite a confirmation', { ...asData, confirm: ['db'] }, 'untracked', `${data}/data:/file`],
    [
      'stays data if it is read-only and empty here',
      { services: readOnly, sections: filled, confirm: ['db'] },
      'empty',
      `${data}/data:/file:ro`,
    ],
    ['is data if its host has the empty directory', { services, sections: empty }, 'untracked', `${data}/data:/file`],
    ['is a copy if it is tracked and its data is empty', { services, sections: empty }, 'tracked', `${copy}:/file:ro`],
    [
      'is a copy if it is read-only and its data is empty',
      { services: readOnly, sections: empty },
      'untracked',
      `${copy}:/file:ro`,
    ],
    ['stays a copy beside former data', { ...asCopy, sections: filled }, 'unversioned', `${copy}:/file:ro`],
    ['stays a copy beside a former link', { ...asCopy, sections: linked }, 'tracked', `${copy}:/file:ro`],
    ['stays data beside a link', { ...asData, sections: linked }, 'absent', `${data}/data:/file`],
    [
      'is data if one of its services writes',
      { services: { ...readOnly, web: services.db } },
      'empty',
      `${data}/data:/file:ro`,
    ],
    [
      'is data beside the copy of another path',
      { ...asCopy, services: { db: mounting('./data:/new') } },
      'empty',
      `${data}/data:/new`,
    ],
  ])('%s', (_, sample, content, mount) => {
    expect(mountsOf(withPaths(sample, content))).toEqual([mount]);
  });

  test.each<[string, Sample, string, string]>([
    ['outside of Git', { services }, 'unversioned', 'it is not in a Git checkout'],
    ['in a former copy', asCopy, 'untracked', 'Git does not track it'],
    ['in a file that is empty on the host', { services, sections: empty }, 'untracked file', 'Git does not track it'],
  ])('is refused with unknown content %s', (_, sample, content, cause) => {
    expect(planDerived(withPaths(sample, content)).refusal).toContain(`it is mounted for writing, and ${cause}`);
  });

  test('does not change from a copy to data when a further service mounts it', () => {
    const sample = { ...asCopy, services: { ...services, web: services.db } };
    expect(planDerived(withPaths(sample, 'absent')).refusal).toContain('./data was copied for db and web');
  });

  test.each([
    ['b', 'which is /opt/shop/data on another host and is not copied to b'],
    ['a, b', 'which is a path on another host and is not copied to b'],
  ])('does not start empty on a new host if Compose has mounted it (x-hosts: %s)', (hosts, text) => {
    const other = { name: 'blog-web-1', project: 'blog', mounts: { '/x': '/srv/x' }, files: ['/opt'] };
    const sample = {
      services: { db: { ...services.db, ...onHostsAsString(hosts) } },
      running: { ...adopted.running, b: [other] },
      confirm: ['db'],
    };
    expect(planDerived(withPaths(sample, 'absent')).refusal).toContain(text);
  });
});

describe('a path within data', () => {
  const withPart = (mode: string) => ({ ...asData, services: { ...services, web: mounting(`./data/x:/file${mode}`) } });

  test.each([
    ['tracked', ':ro', copy],
    ['untracked file', ':ro', copy],
    ['empty file', ':ro', `${data}/data/x`],
    ['untracked file', '', `${data}/data/x`],
  ])('that is %s, with the mode "%s", is mounted from %s', (content, mode, source) => {
    expect(mountsOf(withPaths(withPart(mode), 'untracked', content), 'web')).toEqual([`${source}:/file${mode}`]);
  });

  test('follows its own stated role', () => {
    expect(mountsOf(withRoles(withPart(':ro'), { './data/x': 'copy' }, 'empty', 'untracked'), 'web')).toEqual([
      `${copy}:/file:ro`,
    ]);
  });

  test('that was a copy becomes data only with a confirmation', () => {
    const containers = { a: [...asData.running.a, { name: 'shop-web-1', files: [copy] }] };
    const sample = withPaths({ ...withPart(':ro'), running: containers }, 'untracked', 'untracked');
    expect(planDerived(sample).refusal).toContain('./data/x was copied for web');
    expect(mountsOf({ ...sample, confirm: ['web'] }, 'web')).toEqual([`${data}/data/x:/file:ro`]);
  });

  test('that is untracked keeps its tracked directory data, before and after it has become data itself', () => {
    const db = mounting('./data:/file', './data/x:/file/x');
    for (const listing of [filled['data a'], `${filled['data a']}\nfilled portolan-data/shop/data/x`]) {
      const sample = { ...asData, services: { db }, sections: { 'data a': listing } };
      expect(mountsOf(withPaths(sample, 'tracked', 'untracked file'))).toEqual([
        `${data}/data:/file`,
        `${data}/data/x:/file/x`,
      ]);
    }
  });

  test('is created after its directory', () => {
    const sample = withPaths({ services: { web: mounting('./data/x:/x'), ...services } }, 'absent', 'absent');
    expect(creations(sample).map((step) => step.split(' ')[4])).toEqual([
      'portolan-data/shop/data',
      'portolan-data/shop/data/x',
    ]);
  });

  test('is not overwritten with the tracked files of its directory', () => {
    const sample = { services, sections: { 'data a': '/docker\nfilled portolan-data/shop/data/x' } };
    expect(creations(withRoles(sample, { './data': 'data' }, 'tracked directory in-git'))).toEqual([
      'seed_data a portolan /docker portolan-data/shop/data /home/me/shop/data x',
    ]);
  });

  test('from Compose gets no link of its own, and a link is created only once', () => {
    const sample = { ...withPart(''), running: adopted.running, sections: {} };
    expect(creations(withPaths({ ...sample, sections: linked }, 'absent', 'absent'))).toEqual([]);
    const web = { name: 'shop-web-1', mounts: { '/file': '/opt/shop/data/x' } };
    const settled = { ...sample, running: { a: [...adopted.running.a, web] } };
    expect(creations(withPaths(settled, 'absent', 'absent'))).toEqual([
      'link_data a portolan /docker portolan-data/shop/data /opt/shop/data',
    ]);
    expect(creations(withPaths({ ...settled, sections: linked }, 'absent', 'absent'))).toEqual([]);
  });
});

describe('a directory that contains data', () => {
  const all = { db: mounting('./data/x:/x'), web: mounting('./data:/www:ro') };

  test('stays a copy after the data has been filled', () => {
    const sections = {
      'data a': `${filled['data a']}\nfilled portolan-data/shop/data/x`,
      'contents a 1:1': `${data}/data\tx`,
    };
    expect(mountsOf(withPaths({ services: all, sections }, 'tracked', 'untracked'), 'web')).toEqual([
      `${copy}:/www:ro`,
      `${data}/data/x:/www/x:ro`,
    ]);
  });

  test('is data if it has nothing else', () => {
    expect(mountsOf(withPaths({ services: all }, 'empty', 'empty'), 'web')).toEqual([`${data}/data:/www:ro`]);
  });

  test('from Compose gets a further mount only with a stated role', () => {
    const sample = { services: all, running: running({ mounts: { '/x': '/opt/shop/data/x' } }) };
    const mountsWith = (roles: object) => mountsOf(withRoles(sample, roles, 'tracked', 'absent'), 'web').slice(1);
    expect([mountsWith({}), mountsWith({ './data/x': 'data' })]).toEqual([[], ['/opt/shop/data/x:/www/x:ro']]);
  });
});

test('a directory whose only content is a tracked path is a copy', () => {
  const sample = withPaths({ services: { db: mounting('./data:/file', './data/x:/x') } }, 'empty', 'tracked');
  expect(mountsOf(sample)).toEqual([`${copy}:/file:ro`, `${directory}/${digests[1]}:/x:ro`]);
});

describe('stated data', () => {
  const mountsWith = (sample: Partial<Sample>) =>
    mountsOf(withRoles({ services, ...sample }, { './data': 'data' }, 'absent'));
  const former = {
    name: 'shop-old-1',
    status: 'exited',
    mounts: { '/old': '/opt/shop/data' },
    configFiles: '/opt/shop/compose.yaml',
  };

  test('is found in the container of a renamed service', () => {
    expect(mountsWith({ running: { a: [former] } })).toEqual(['/opt/shop/data:/file']);
  });

  test.each<[string, Partial<SampleContainer>]>([
    ['another project', { project: 'blog' }],
    ['a one-off container', { isOneOff: true }],
    ['a similar path of another service', { mounts: { '/file': '/srv/data' } }],
  ])('is not taken from %s', (_, container) => {
    expect(mountsWith({ running: { a: [{ ...former, ...container }] }, confirm: ['db'] })).toEqual([
      `${data}/data:/file`,
    ]);
  });

  test.each([
    ['is not offered if a former service mounts the path', former, false],
    ['is offered if only a one-off container mounts the path', { ...former, isOneOff: true }, true],
  ])('an upload %s', (_, container, isOffered) => {
    const { refusal } = planDerived(withPaths({ services, running: { a: [container] } }, 'untracked'));
    expect(refusal).toContain('Data starts without your untracked files');
    expect(refusal.includes('COPYFILE_DISABLE')).toBe(isOffered);
  });

  test("prefers the service's own mount to that of a former service", () => {
    expect(mountsWith({ ...asData, running: { a: [former, ...asData.running.a] } })).toEqual([`${data}/data:/file`]);
  });

  test.each(['db', 'db a'])('stays in its place in "rollout %s", although the file names another host', (rollout) => {
    expect(
      mountsWith({ ...adopted, services: { db: { ...services.db, ...onHostsAsString('b') }, web: {} }, rollout }),
    ).toEqual(['/opt/shop/data:/file']);
  });

  test('does not follow the link of another path', () => {
    expect(mountsWith({ sections: { 'data a': '/docker\nlink portolan-data/shop/dat\t/opt/shop/dat' } })).toEqual([
      `${data}/data:/file`,
    ]);
  });

  test('starts without untracked files', () => {
    const sample = withRoles({ services }, { './data': 'data' }, 'untracked');
    expect(creations(sample)).toEqual([expect.stringMatching(/^create_data a /)]);
    expect(planDerived(sample).paths[0]).toContain(`starts empty in ${data}/data; your files are not copied`);
  });

  test('cannot be the file of a secret', () => {
    const sample = {
      services: { db: { secrets: [{ source: 'key' }] } },
      topLevel: { secrets: { key: { file: './key' } } },
    };
    expect(planDerived(withRoles(sample, { './key': 'data' })).refusal).toContain('a secret is always a copy');
    expect(planDerived(withRoles(sample, { './key': 'copy' })).refusal).toBe('');
  });
});

test('the data of an included file is named after its place in the project', () => {
  const sections = { workstation: 'directory /mnt/disk/home\ndirectory /home/me' };
  expect(mountsOf(withPaths({ services, sections }, 'absent'))).toEqual([`${data}/shop/data:/file`]);
});

test("the home directory does not follow the link of the project's directory", () => {
  const sample = {
    services: { db: mounting('~/db:/file') },
    sections: { 'data a': '/docker\nlink portolan-data/shop\t/opt/shop' },
  };
  expect(mountsOf(withRoles(sample, { '~/db': 'data' }, 'absent'))).toEqual([`${data}/@home/db:/file`]);
});

test('a read-only file within data stays data once its host has it', () => {
  const sections = { 'data a': `${filled['data a']}\nempty portolan-data/shop/data/x` };
  const sample = { services: { ...services, web: mounting('./data/x:/x:ro') }, sections };
  expect(mountsOf(withPaths(sample, 'empty', 'untracked file'), 'web')).toEqual([`${data}/data/x:/x:ro`]);
});

test('data that was filled with inner data stays data after a local run', () => {
  const sample = { services: { db: mounting('./data:/file', './data/x:/x') }, sections: filled };
  expect(mountsOf(withPaths(sample, 'untracked', 'empty'))).toEqual([`${data}/data:/file`, `${data}/data/x:/x`]);
});

test('a reader keeps its copy of a path from Compose until the role is stated', () => {
  const sample = {
    services: { ...services, web: readOnly.db },
    running: { a: [...adopted.running.a, { name: 'shop-web-1', files: [copy] }] },
  };
  const mountsWith = (roles: object) => mountsOf(withRoles(sample, roles, 'tracked'), 'web');
  expect([mountsWith({}), mountsWith({ './data': 'data' })]).toEqual([
    [`${copy}:/file:ro`],
    ['/opt/shop/data:/file:ro'],
  ]);
});

test('each directory of data within a copy is mounted once', () => {
  const all = { db: mounting('./data/x:/x', './data/x/z:/z', './data/y:/y'), web: mounting('./data:/www') };
  expect(mountsOf(withPaths({ services: all }, 'tracked', 'empty', 'empty', 'empty'), 'web')).toEqual([
    `${copy}:/www:ro`,
    `${data}/data/x:/www/x`,
    `${data}/data/y:/www/y`,
  ]);
});

test('stated data from Compose is shared with a new service', () => {
  const sample = withRoles({ ...adopted, services: { ...services, web: services.db } }, { './data': 'data' }, 'absent');
  expect(mountsOf(sample, 'web')).toEqual(['/opt/shop/data:/file']);
});

test('a misspelled role is refused in a block that has only paths', () => {
  const sample = { services: { db: { ...services.db, ...onHostsAsString('a') } } };
  expect(planDerived(sample, { paths: { './data': 'date', logs: 'data' } }).refusal).toContain(
    'must be "data" or "copy"',
  );
});

test('a new target of a backup of the data is not mistaken for a new target of the data', () => {
  const backup = '/backup/portolan-data/shop/data';
  const volumes = [...services.db.volumes, { type: 'bind', source: backup, target: '/new' }];
  const sample = {
    services: { db: { ...services.db, volumes } },
    running: running({ mounts: { '/file': `${data}/data`, '/old': backup } }),
    sections: filled,
  };
  expect(planDerived(withPaths(sample, 'absent')).refusal).toContain(`gets ${backup} at /new instead of /old`);
});
