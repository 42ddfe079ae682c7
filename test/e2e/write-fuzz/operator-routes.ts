/** Inputs for the operator routes and for snapshots. */
import { gunzipSync, gzipSync } from 'node:zlib';
import { gossipKey } from '../../helpers/fuzz/credentials.ts';
import { type Context, route, type Route } from './input.ts';

const key = (c: Context): string => Buffer.alloc(c.pick([16, 32]), 2 + c.random.integer(2)).toString('base64');
const relay = (c: Context) => c.some({ 'relay-factor': c.numberText() }, 0.1);

/** The size of a tar file header, in bytes. The content of the first file follows it. */
const tarHeaderBytes = 512;

/** Returns a snapshot archive that is always invalid. Valid archives are restored at the end of each round. */
function damagedArchive(c: Context): Buffer {
  const { archive } = c.fixtures;
  if (c.chance(0.3)) return archive.subarray(0, c.random.integer(archive.length / 2));
  if (c.chance(0.3)) return gzipSync(c.string());
  const tar = gunzipSync(archive);
  tar[tarHeaderBytes + c.random.integer(100)]! ^= 1 + c.random.integer(255);
  return gzipSync(tar);
}

export const operatorRoutes: readonly Route[] = [
  route('PUT /v1/operator/autopilot/configuration', 2, (c) => ({
    query: c.some({ cas: c.numberText() }, 0.1),
    body: {
      CleanupDeadServers: true,
      LastContactThreshold: '200ms',
      MaxTrailingLogs: 250,
      MinQuorum: 1,
      ServerStabilizationTime: '10s',
      ...c.some({ RedundancyZoneTag: 'zone', UpgradeVersionTag: 'version', DisableUpgradeMigration: true }),
    },
    accepted: () => ({ http: [{ path: `/v1/operator/autopilot/${c.pick(['configuration', 'health', 'state'])}` }] }),
  })),
  route('POST /v1/operator/keyring', 1, (c) => ({ query: relay(c), body: { Key: key(c) } })),
  route('PUT /v1/operator/keyring', 1, (c) => ({ query: relay(c), body: { Key: c.chance(0.7) ? gossipKey : key(c) } })),
  route('DELETE /v1/operator/keyring', 1, (c) => ({ query: relay(c), body: { Key: key(c) } })),
  {
    ...route('DELETE /v1/operator/raft/peer', 0.5, (c) => ({ query: { [c.pick(['id', 'address'])]: c.string() } })),
    neverAccepted: 'there is no other server',
  },
  {
    ...route('POST /v1/operator/raft/transfer-leader', 0.5, (c) => ({ query: c.some({ id: c.string() }, 0.8) })),
    neverAccepted: 'there is no other server',
  },
  {
    ...route('PUT /v1/snapshot', 0.5, (c) => ({ body: damagedArchive(c) })),
    neverAccepted: 'the archives are damaged',
  },
];
