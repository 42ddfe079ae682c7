import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { isDataMount } from '../../../src/base/model/index.ts';
import { FakeHosts } from './fake-hosts.ts';

const host = '10.0.0.14';

describe.skipIf(process.platform !== 'linux')('the data on a host that cluster.sh removes', { timeout: 60_000 }, () => {
  let fake: FakeHosts;
  beforeEach(() => {
    fake = new FakeHosts();
    fake.addCluster({ '10.0.0.11': 'server', [host]: 'host' });
    fake.write(`${host}/mounts`, 'portolan /portolan volume portolan\nshop /shop-web-1 tmpfs \n');
    fake.write(`${host}/volumes/portolan/node-id`, '');
    mkdirSync(join(fake.root, host, 'volumes/shop_unused'));
  });
  afterEach(() => fake.close());

  const listed = (output: string): readonly string[] => output.match(/(?<=^ {2})the .*/gm) ?? [];
  function addData(): void {
    fake.append(`${host}/mounts`, 'shop /shop-db-1 volume shop_data\n');
    fake.write(`${host}/volumes/shop_data/rows`, '');
    fake.write(`${host}/volumes/wiki_pages/.hidden`, '');
  }
  const data = ['the volume shop_data of the container shop-db-1', 'the volume wiki_pages of the project wiki'];

  test("empty volumes and the agent's own do not stop retire", async () => {
    await fake.succeeds(`retire ${host}`);
    expect(fake.read('cluster/hosts')).not.toContain(host);
  });

  test.each([`retire --confirm-data ${host}`, `retire ${host} --confirm-data`])(
    'retire lists the data and changes nothing, but "%s" proceeds',
    async (confirmed) => {
      addData();
      expect(listed(await fake.fails(`retire ${host}`, `retire --confirm-data ${host}`))).toEqual(data);
      expect(fake.calls(/ (drain|kill|update|compose (stop|down)) /)).toEqual([]);
      expect(fake.read('cluster/hosts')).toContain(host);
      await fake.succeeds(confirmed);
      expect(fake.read('cluster/hosts')).not.toContain(host);
    },
  );

  test('a bind mount counts if the agent takes it for data', async () => {
    const paths = [
      '/srv/my files',
      '/running',
      '/etc/app',
      '/var/run/docker.sock',
      '/dev',
      '/etc/localtime',
      '/a.sock',
    ];
    fake.append(`${host}/mounts`, paths.map((path) => `shop /shop-web-1 bind ${path}\n`).join(''));
    expect(listed(await fake.fails(`retire ${host}`, 'still holds'))).toEqual(
      paths
        .filter((Source) => isDataMount({ Type: 'bind', Source, RW: true }))
        .map((path) => `the path ${path} of the container shop-web-1`),
    );
  });

  test('uninstall only warns', async () => {
    addData();
    expect(listed(await fake.succeeds(`uninstall ${host}`))).toEqual(data);
    expect(fake.has(`${host}/container`)).toBe(false);
  });
});
