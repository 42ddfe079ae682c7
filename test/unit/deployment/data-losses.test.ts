// Tests which changes of a mount count as a loss, and that the printed remedy cannot overwrite data.
import { describe, expect, test } from 'vitest';
import type { SampleContainer } from '../../helpers/deployment-report.ts';
import { onHostsAsString, planDerived } from './derived-sample.ts';
import { asData, data, filled, mounting, running, services, withRoles } from './path-sample.ts';
import { anonymous, serverWithVolume, db, onHosts, plan, type Sample, withVolume } from './sample.ts';

const change = (service: object, container: Partial<SampleContainer> = {}, sample: Partial<Sample> = {}) =>
  plan({
    services: { db: { ...serverWithVolume, ...onHosts('a'), ...service } },
    running: { a: [{ ...db, ...container }] },
    ...sample,
  });
/** Returns the steps of the first command in a text. */
function commandsOf(text: string): string[] {
  const command = /\n {2}(docker (?:.* \\\n)*.*)/.exec(text)?.[1];
  return command?.split(' && \\\n  ') ?? [];
}

describe('the command that moves a volume', () => {
  const tar = (volume: string) => `-u 0 -v ${volume} --entrypoint tar portolan`;
  const emptinessTest = `docker -H ssh://b run --rm -u 0 -v shop_data:/data --entrypoint sh portolan -c '[ -z "$(find /data ! -type d ! -empty -print -quit)" ] || { echo The new place has files.; exit 1; }'`;
  const transfer = `bash -o pipefail -c 'docker -H ssh://a run --rm --log-driver none ${tar('shop_data:/data:ro')} -cf - -C /data . -C / tmp | \\\n    docker -H ssh://b run --rm -i ${tar('shop_data:/data')} -xpf - --numeric-owner -C /data . -C / tmp'`;

  test('tests that the new place is still empty, stops the writers by name, and keeps the owners and modes', () => {
    const { refusal } = change(onHosts('b'));
    expect(refusal).toContain('This command stops shop-db-1, and copies the data');
    expect(commandsOf(refusal)).toEqual([emptinessTest, 'docker -H ssh://a stop shop-db-1', transfer]);
  });

  test('stops nothing if the writer has exited', () => {
    const { refusal } = change(onHosts('b'), { status: 'exited' });
    expect(refusal).toContain('This command copies the data');
    expect(commandsOf(refusal)).toEqual([emptinessTest, transfer]);
  });

  test("names another project's writer without stopping it, and ignores a container that only has the same target", () => {
    const others = [
      { name: 'tools-sync-1', project: 'tools', mounts: { '/source': 'shop_data' } },
      { name: 'tools-cache-1', project: 'tools', mounts: { '/data': 'tools_data' } },
    ];
    const { refusal } = change(onHosts('b'), {}, { running: { a: [db, ...others] } });
    expect(refusal).toContain('tools-sync-1 of the project tools can also write to shop_data, and keeps running.');
    expect(refusal).not.toContain('tools-cache-1');
    expect(commandsOf(refusal)[1]).toBe('docker -H ssh://a stop shop-db-1');
  });

  test.each<[string, Partial<Sample>]>([
    ['shop_data already has data on b', { sections: { 'volume-sizes b': 'shop_data 1MB' } }],
    ['shop_data may already have data on b', { sections: { 'volumes b': 'shop_data' } }],
    ['shop_data starts empty on b, and the former data stays', { confirm: ['db'] }],
    [
      'tools-sync-1 on b can write to the new place',
      {
        running: { a: [db], b: [{ name: 'tools-sync-1', project: 'tools', mounts: db.mounts! }] },
        sections: { 'volume-sizes b': 'shop_data 0B' },
      },
    ],
  ])('is omitted, because the new place may hold the real data, if %s', (text, sample) => {
    const { refusal, warning } = change(onHosts('b'), {}, sample);
    expect(refusal + warning).toContain(text);
    expect(commandsOf(refusal + warning)).toEqual([]);
  });

  test.each<[string, string, object]>([
    ['a driver', 'shop_data', { driver: 'nfs' }],
    ['a device', 'shop_data', { driver_opts: { device: ':/export' } }],
    ['an absolute path', '/mnt/db', {}],
  ])('is omitted for %s, whose storage both hosts may share', (_, source, options) => {
    const topLevel = { volumes: { shop_data: options } };
    const { refusal } = change(
      { ...onHosts('b'), ...withVolume(source) },
      { mounts: { '/data': source } },
      { topLevel },
    );
    expect(refusal).toContain('Copy the files first, unless the new place has them. To keep the service there');
    expect(commandsOf(refusal)).toEqual([]);
  });

  test('is omitted for a second instance', () => {
    const { refusal } = change(onHosts('a', 'b'));
    expect([refusal, commandsOf(refusal)]).toEqual([expect.stringContaining('Deploy it to one host'), []]);
  });
});

describe('the remedy for a relative path', () => {
  test('has no command that would copy a directory into itself', () => {
    const { refusal } = planDerived(
      withRoles({ ...asData, services: { db: mounting('./data/x:/file') } }, {}, 'absent'),
    );
    expect(refusal).toContain(`Copy ${data}/data to ${data}/data/x on a first.`);
  });

  test('has one command for a directory and a path within it, also for several services', () => {
    const mounts = { '/inner': `${data}/data/uploads`, '/outer': `${data}/data` };
    const moved = { ...mounting('./data/uploads:/inner', './data:/outer'), ...onHostsAsString('b') };
    const sample = {
      services: { db: moved, web: moved },
      running: { a: ['db', 'web'].map((name) => ({ name: `shop-${name}-1`, mounts })) },
      sections: { 'data a': `${filled['data a']}\nfilled portolan-data/shop/data/uploads` },
    };
    const { refusal } = planDerived(withRoles(sample, {}, 'absent', 'absent'));
    expect(refusal.match(/-v \S+:ro/g)).toEqual([`-v ${data}/data:/data:ro`]);
    expect(refusal).toContain('This command stops shop-db-1 and shop-web-1');
    expect(refusal).toContain(`The command for ${data}/data also copies this data.`);
  });

  test.each([
    ['an inner path has files', 'present portolan-data/shop/data/uploads'],
    ['an inner path is a link', 'link portolan-data/shop/data/uploads\t/opt/shop/uploads'],
  ])('has no command for a new place if %s', (_, listed) => {
    const moved = { db: { ...services.db, ...onHostsAsString('b') } };
    const sample = { ...asData, services: moved, sections: { ...filled, 'data b': `/docker\n${listed}` } };
    const { refusal } = planDerived(withRoles(sample, { './data': 'data' }, 'absent'));
    expect([refusal, commandsOf(refusal)]).toEqual([expect.stringContaining('have data on b'), []]);
  });

  test('tests and copies only a single file, and leaves the rest of its directory in place', () => {
    const sample = { ...asData, services: { db: { ...services.db, ...onHostsAsString('b') } } };
    const commands = commandsOf(planDerived(withRoles(sample, {}, 'empty file')).refusal);
    expect(commands).toEqual([
      expect.stringContaining('find /data/data '),
      'docker -H ssh://a stop shop-db-1',
      expect.stringContaining('-C /data ./data -C / tmp |'),
    ]);
  });

  test.each([
    [filled, `${data}/data`],
    [{ 'data a': '/docker\nlink portolan-data/shop/data\t/opt/shop/data' }, '/opt/shop/data'],
  ])('names the data that a removed service has left on another host (%#)', (sections, location) => {
    const moved = { db: { volumes: [...services.db.volumes, ...serverWithVolume.volumes], ...onHostsAsString('b') } };
    const { refusal } = planDerived(withRoles({ services: moved, sections }, { './data': 'data' }, 'absent'));
    expect(refusal).toContain(`a has data of db in ${location}.`);
  });

  test.each([
    [{}, 'State the roles of the other paths first:\n  x-portolan: { paths: { ./data: data } }'],
    [{ './data': 'data' }, 'add --confirm-volumes=db'],
  ])('is a confirmation only if that cannot turn the path into a copy (roles: %j)', (roles, advice) => {
    const sample = {
      services: { db: { volumes: [...services.db.volumes, ...withVolume('other').volumes] } },
      running: running({ mounts: { ...db.mounts, '/file': '/opt/shop/data' } }),
      sections: { 'volume-sizes a': 'shop_other 1MB' },
    };
    expect(planDerived(withRoles(sample, roles, 'tracked')).refusal).toContain(advice);
  });
});

test('a confirmation is not recommended while one of two volumes is still empty', () => {
  const volumes = [...serverWithVolume.volumes, ...withVolume('other', '/other').volumes];
  const { refusal } = change(
    { ...onHosts('b'), volumes },
    { mounts: { ...db.mounts, '/other': 'shop_other' } },
    { sections: { 'volume-sizes b': 'shop_data 1MB\nshop_other 0B' } },
  );
  expect(refusal).toContain('shop_other starts empty on b');
  expect(refusal).not.toContain('--confirm-volumes');
});

test.each<[string, object, Partial<SampleContainer>, string]>([
  ['a move that also changes the volume', { ...onHosts('b'), ...withVolume('other') }, {}, 'which would not move to b'],
  ['a move that also drops the volume', { ...onHosts('b'), volumes: [] }, {}, 'which would not move to b'],
  [
    'a move of a stopped anonymous volume',
    onHosts('b'),
    { status: 'exited', mounts: { '/data': anonymous } },
    'which would not move to b',
  ],
  [
    'tmpfs in the place of a named volume',
    { volumes: [], tmpfs: '/data' },
    {},
    'would get an empty volume instead. To keep the data where it is',
  ],
  ['dropping the volume of a stopped service', { volumes: [] }, { status: 'exited' }, 'would no longer mount it'],
  [
    'dropping an anonymous volume',
    { volumes: [] },
    { mounts: { '/data': anonymous } },
    'mount a named volume at that path',
  ],
])('%s is refused, even with --force-recreate and a confirmation of another service', (_, service, container, text) => {
  expect(change(service, container, { confirm: ['web'], force: true })).toMatchObject({
    refusal: expect.stringContaining(text),
    steps: [],
  });
});

describe.each([
  ['its parent directory', '/var/lib'],
  ['another directory', '/backup'],
])('a volume that moves to the path of an anonymous one from %s', (_, path) => {
  const refusalWith = (sections: Record<string, string>) =>
    change(
      withVolume('data', '/var/lib/data'),
      { mounts: { [path]: 'shop_data', '/var/lib/data': anonymous } },
      { sections },
    ).refusal;

  test.each([
    ['may already have', {}],
    ['already has', { 'volume-sizes a': 'shop_data 40MB' }],
  ])('is refused without a command if it %s data', (state, sections) => {
    const refusal = refusalWith(sections);
    expect(refusal).toContain(`shop_data ${state} data on a, where it is mounted at ${path}.`);
    expect(refusal).toMatch(/If the new place has the data that db needs, add --confirm-volumes=db$/);
    expect(commandsOf(refusal)).toEqual([]);
  });

  test('gets a command if it is empty, which tests that again after the stop', () => {
    const [first, stop, second, copy] = commandsOf(refusalWith({ 'volume-sizes a': 'shop_data 0B' }));
    expect([stop, second]).toEqual(['docker -H ssh://a stop shop-db-1', first]);
    expect(copy).toContain(`-v ${anonymous}:/data:ro`);
  });
});

test('an instance with its own volume is not removed without a confirmation', () => {
  const { refusal } = change({ labels: { SERVICE_SEPARATE_VOLUMES: 'true' } }, {}, { running: { a: [db], b: [db] } });
  expect(refusal).toContain('db has a writable volume on b, whose data would not move to a');
});

test('SERVICE_SEPARATE_VOLUMES=false allows no second instance', () => {
  expect(change({ ...onHosts('a', 'b'), labels: { SERVICE_SEPARATE_VOLUMES: 'false' } }).refusal).toContain(
    'would be separate',
  );
});

describe('an anonymous volume that the new version lacks', () => {
  const mounts = { ...db.mounts, '/state': anonymous };
  const sections = { workstation: 'time 100', 'volume-sizes a': `${anonymous} 0B` };
  const crashed = { ...db, mounts, status: 'exited', exitCode: 1 };

  test.each<[string, boolean, Partial<SampleContainer>]>([
    ['has restarted 59 seconds ago', false, { restartCount: 1, at: 41 }],
    ['has restarted a minute ago', true, { restartCount: 1, at: 40 }],
    ['has just started', true, { at: 99 }],
    ['was stopped', true, { status: 'exited' }],
    ['is in a restart loop', false, { verdict: { state: 'restarting', fault: 'restart-loop' } }],
    ['has just crashed', false, { verdict: { state: 'running', hasJustRestarted: true } }],
    ['has a good verdict', true, { restartCount: 1, at: 99, verdict: { state: 'running' } }],
  ])('and that is empty is protected if its container %s: %s', (_, isRefused, state) => {
    expect(change({}, { mounts, ...state }, { sections }).refusal.includes('in the anonymous volume')).toBe(isRefused);
  });

  test('is protected if its size is unknown, or one replica works', () => {
    expect(change({}, crashed).refusal).toContain('in the anonymous volume');
    expect(
      change({ scale: 2 }, {}, { sections, running: { a: [crashed, { ...db, name: 'shop-db-2', mounts }] } }).refusal,
    ).toContain('in the anonymous volume');
  });

  test.each([
    [anonymous, false],
    ['shop_other', true],
  ])('and volumes_from provides %s is refused: %s', (source, isRefused) => {
    const owner = { name: 'shop-app-1', mounts: { '/state': source, '/x': 'shop_x' } };
    const foreign = { name: 'blog-app-1', project: 'blog', mounts };
    const { refusal } = change({ volumes_from: ['app'] }, {}, { running: { a: [owner, foreign, { ...db, mounts }] } });
    expect(refusal.includes('in the anonymous volume')).toBe(isRefused);
  });
});

test.each<[string, boolean, Partial<SampleContainer>]>([
  ['has its image', true, {}],
  ['has another image', false, { image: 'tool:1' }],
  ['belongs to another project', false, { project: 'blog' }],
  ['is a one-off container', false, { isOneOff: true }],
  ['has its volume', false, { mounts: { '/data': 'shop_other' } }],
])('a new service is refused for the data of a former one that %s: %s', (_, isRefused, container) => {
  const { refusal, warning } = change(withVolume('other'), { name: 'shop-old-1', status: 'exited', ...container });
  expect(refusal).toEqual(isRefused ? expect.stringContaining('and db would get shop_other instead') : '');
  expect(warning).not.toContain('shop_other');
});

describe('a directory whose files could not be listed', () => {
  test.each([{}, { 'contents a 1:1': `${data}/data\n./rows` }, { 'contents -': '/home/me/shop/data\n./rows' }])(
    'is not replaced with a copy (listed: %j)',
    (sections) => {
      expect(planDerived(withRoles({ ...asData, sections }, { './data': 'copy' }, 'tracked')).refusal).toContain(
        'They could not be listed.',
      );
    },
  );

  test("is not left behind after a move of Docker's directory", () => {
    const sample = { services, running: running({ mounts: { '/file': '/old/portolan-data/shop/data' } }) };
    expect(planDerived(withRoles(sample, {}, 'absent')).refusal).toContain(
      'write /old/portolan-data/shop/data in the file',
    );
  });
});

test.each([
  ['', 'The new place is empty. This command copies'],
  ['./rows', 'The files in the two places differ. If the new place is outdated, rename'],
])('read-only data does not move to a directory with the same inode and the files "%s"', (names, reason) => {
  const sections = {
    ...filled,
    'contents a 1:1 x': `${data}/data\n./rows`,
    'contents b 1:1 y': `${data}/data\n${names}`,
  };
  const sample = {
    services: { db: { ...mounting('./data:/file:ro'), ...onHostsAsString('b') } },
    running: running({ files: [`${data}/data`] }),
    sections,
  };
  const { refusal } = planDerived(withRoles(sample, { './data': 'data' }, 'absent'));
  expect(refusal).toContain(reason);
});

test("an empty file replaces the host's file only if it is a stated copy", () => {
  const sections = { 'contents a 1:1': '/opt/shop/data\n.', 'contents -': '/home/me/shop/data' };
  const sample = {
    services: { db: mounting('./data:/file:ro') },
    running: running({ files: ['/opt/shop/data'] }),
    sections,
  };
  expect(planDerived(withRoles(sample, {}, 'empty file')).refusal).toContain('Only the host has its content.');
  expect(planDerived(withRoles(sample, { './data': 'copy' }, 'empty file')).refusal).toBe('');
});

test.each<[string, Partial<Sample>]>([
  ['starts empty', {}],
  ['an existing volume, which may be empty', { sections: { 'volumes a': 'shop_data' } }],
  [
    'whatever its driver provides',
    { topLevel: { volumes: { data: { name: 'shop_data', driver: 'nfs' } } }, sections: { 'volume-sizes a': '' } },
  ],
])('the plan describes the volume of a new service as "%s"', (text, sample) => {
  expect(change({}, {}, { running: {}, ...sample }).paths).toEqual([['shop_data', 'a', text]]);
});

test.each([
  ['/opt/shop/data', 'The data of ./data stays in /opt/shop/data on a.'],
  ['/old/portolan-data/shop/db', 'The data of ./db stays in /old/portolan-data/shop/db on a.'],
])('the removal of a former service names its data in %s', (source, text) => {
  const containers = running({ mounts: { '/file': source }, configFiles: '/opt/shop/compose.yaml' });
  expect(planDerived({ services: {}, running: containers, removal: 'orphans' }).warning).toContain(text);
});

test.each<[string, string, Partial<SampleContainer>, object]>([
  ['from the same directory', '/home/me/shop/data', {}, {}],
  ['at another target', '/opt/shop/data', { configFiles: '/opt/shop/compose.yaml' }, mounting('./data:/new:ro')],
  ['through a link', '/linked/data', { configFiles: '-' }, {}],
])('a copy does not hide the files that a container reads %s', (_, source, container, service) => {
  const sections = {
    'data a': '/docker\nlink portolan-data/shop/data\t/linked/data',
    'contents a 1:1': `${source}\n./rows`,
    'contents -': '/home/me/shop/data',
  };
  const sample = {
    services: { db: { ...mounting('./data:/file:ro'), ...service } },
    running: running({ files: [source], ...container }),
    sections,
  };
  expect(planDerived(withRoles(sample, {}, 'tracked')).refusal).toContain(
    'would get a copy of ./data instead. Only the host has rows.',
  );
});

test('a named volume is not replaced with a stated copy', () => {
  const sample = { services, running: running({ mounts: { '/file': 'shop_data' } }) };
  expect(planDerived(withRoles(sample, { './data': 'copy' }, 'tracked')).refusal).toContain(
    'would get a copy of ./data instead. To keep the data where it is',
  );
});

test('a move names a read-only directory that stays behind, but not the Docker socket', () => {
  const warningFor = (source: string) =>
    change({ ...onHosts('b'), ...mounting(`${source}:/file:ro`) }, { mounts: {}, files: [source] }).warning;
  expect([warningFor('/srv/films'), warningFor('/var/run/docker.sock')]).toEqual([
    expect.stringContaining('/srv/films, which would not move to b'),
    '',
  ]);
});

test('a confirmed second instance still gets a warning', () => {
  expect(change(onHosts('a', 'b'), {}, { running: {}, confirm: ['db'] }).warning).toContain('would be separate');
});

test('a stopped instance with its own volume does not move to another volume without a confirmation', () => {
  const service = { ...onHosts('b'), ...withVolume('other'), labels: { SERVICE_SEPARATE_VOLUMES: 'true' } };
  expect(change(service, { status: 'exited' }).refusal).toContain('shop_data, which would not move to b');
});

test('a new service is not separated from the data of a relative path, even if it comes first in the file', () => {
  const sample = {
    ...asData,
    services: { web: { ...services.db, ...onHostsAsString('b') }, ...services },
    sections: {},
  };
  expect(planDerived(withRoles(sample, {}, 'absent')).refusal).toContain(
    'web on b would not see the files that db has on a in ./data.',
  );
});

test("an image's volume counts as data beside an unrelated mount", () => {
  const service = { ...onHosts('a', 'b'), volumes: [], tmpfs: '/tmp' };
  expect(change(service, {}, { running: {}, imageVolumes: ['/data'] }).refusal).toContain('would be separate');
});

test('a volume with a driver gets no copy command after "remove"', () => {
  const topLevel = { volumes: { data: { name: 'shop_data', driver: 'nfs' } } };
  const { refusal } = change(
    onHosts('b'),
    { name: 'shop-backup-1', image: 'tool' },
    { topLevel, sections: { 'volume-sizes a': 'shop_data 1MB' } },
  );
  expect([refusal, commandsOf(refusal)]).toEqual([expect.stringContaining('would be separate'), []]);
});

test('neither of two deployed instances is proposed for removal', () => {
  const deployed = { ...db, configFiles: '-' };
  const { refusal } = change({}, {}, { running: { a: [deployed], b: [{ ...deployed, at: 9 }] } });
  expect([refusal, commandsOf(refusal)]).toEqual([expect.stringContaining('Compare their data.'), []]);
});

test('a trial gets the anonymous volume that the file declares', () => {
  const container = { mounts: { '/data': anonymous }, isOutdated: true, imageId: 'sha256:222222222222bbbb' };
  expect(change({ volumes: [{ type: 'volume', target: '/data' }] }, container).steps).toContain(
    `trial shop-db-trial ${anonymous}:/data`,
  );
});

test('a confirmed removal of an instance names its data, and the new host if there is one', () => {
  const warningFor = (...hosts: string[]) =>
    change(onHosts(...hosts), {}, { running: { a: [db], b: [db] }, confirm: ['db'] }).warning;
  expect(warningFor('a')).toContain('db on b keeps /data in shop_data, which would not move to a.');
  expect(warningFor('a', 'c')).toContain('db on b keeps /data in shop_data, which would not move to c.');
});
