import { expect, test } from 'vitest';
import { findOwnContainer } from '../../../../../src/host/registrator/container/identity.ts';

test("an agent in another container's network finds itself although Podman 5 lists no network modes", async () => {
  const containers = [
    { Id: 'app', HostConfig: { NetworkMode: 'bridge' } },
    { Id: 'agent', HostConfig: { NetworkMode: 'container:app' }, Config: { Env: ['ROLE=agent'] } },
  ];
  const reader = {
    list: async () => containers.map(({ Id }) => ({ Id, HostConfig: null })),
    inspect: async (id: string) => containers.find(({ Id }) => Id === id),
  };
  expect(await findOwnContainer(reader, { ownContainerIds: ['app'], ownEnvironment: { ROLE: 'agent' } })).toBe('agent');
});
