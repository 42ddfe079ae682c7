// Tests that the pages of a host and of an instance do not present a private port as an ordinary one.
import { expect, test } from 'vitest';
import type { RegistratorView } from '../../../../src/http/index.ts';
import type { NodeService } from '../../../../src/base/model/index.ts';
import { currentServices } from '../../../../src/ui/pages/host/host-items.ts';
import { displayedMetadata } from '../../../../src/ui/pages/instance/displayed-metadata.ts';
import { hostView, privatePortText } from '../../../../src/views/index.ts';

const ordinary = {
  'portolan-engine': 'engine',
  'portolan-container': 'abc',
  'portolan-port': '5432/tcp',
  'portolan-cluster-access': 'members',
  'portolan-volumes': 'b9dfc655',
  team: 'shop',
};
const restricted = { ...ordinary, 'portolan-private-to': 'shop_back' };

test("the host page names the networks of a container's private port, and has no row for a removed container", () => {
  const container = { name: 'db', startedAt: '', skipped: [], services: [{ id: 'db', containerPort: '5432/tcp' }] };
  const engines = [
    { status: { engineId: 'engine' }, containers: [container] },
  ] as unknown as RegistratorView['engines'];
  const all = [
    { ID: 'db', Meta: restricted },
    { ID: 'removed', Meta: ordinary },
    { ID: 'manual' },
  ] as unknown as NodeService[];
  const services = currentServices(all, engines);
  const { rows } = hostView(
    { Address: '', Services: services, Checks: [] },
    { containers: engines[0]!.containers, exits: [], changes: [] },
    { nowMs: 0 },
  );
  expect(rows.map(({ key, meta }) => [key, privatePortText(meta)?.label])).toEqual([
    ['db', 'private to shop_back'],
    ['=manual', undefined],
  ]);
});

test('the instance page lists the access of a cluster port only if the port is not private', () => {
  expect(Object.fromEntries(displayedMetadata(ordinary))).toEqual({
    'portolan-cluster-access': 'members',
    team: 'shop',
  });
  expect(displayedMetadata(restricted)).toEqual([['team', 'shop']]);
});

test('the instance page lists all metadata of a service without a container', () => {
  expect(displayedMetadata({ 'external-source': 'terraform' })).toEqual([['external-source', 'terraform']]);
});
