import { type AgentClient, UnexpectedResponseError } from '../../../api-client/index.ts';
import { messageOf } from '../../../base/lib/index.ts';
import { deploymentLockKind, deploymentLockName } from '../../../base/model/index.ts';
import { CliError, command } from '../../command.ts';
import { printable } from '../../host-view/index.ts';
import { clientFlags } from '../../shared-flags.ts';

/** The maximum number of writes. A write fails if another one came between the read and it. */
const attemptsMax = 5;

interface Entry {
  readonly Meta?: { readonly id?: string; readonly holder?: string };
  readonly ModifyIndex: number;
}

interface Self {
  readonly Config: { readonly Datacenter: string };
  readonly DebugConfig: { readonly PrimaryDatacenter?: string };
}

interface Claim {
  readonly id: string;
  readonly holder: string;
  readonly operation: 'acquire' | 'renew' | 'release';
  /** The version of an entry that its holder has not renewed in time. */
  readonly expired: number | undefined;
}

export const deploymentLock = command({
  name: 'deployment-lock',
  operands: 'PROJECT',
  summary: 'Lock a Compose project for deploy/cluster.sh',
  description: [
    'Acquires, renews or releases the lock that lets one deployment of a project run at a time. The script runs this command for you. The lock is the config entry service-defaults/PROJECT-portolan-deployment-DATACENTER, so it needs service:write and agent:read.',
    'It prints "locked", "released", or "busy" with the version and the holder of the lock. It prints "denied" if the token may not write the entry, and "unavailable" if the primary datacenter does not respond, each with the reason.',
  ],
  flags: {
    ...clientFlags,
    id: { kind: 'string', value: 'ID', help: 'Identifies the deployment. Required.' },
    holder: { kind: 'string', value: 'TEXT', help: 'Describes the deployment to those that wait for it.' },
    expired: { kind: 'int', value: 'VERSION', help: 'Take the lock from its holder if it still has this version.' },
    renew: { kind: 'bool', help: 'Give the lock a new version, but do not acquire a free one.' },
    release: { kind: 'bool', help: 'Release the lock if this deployment holds it.' },
  },
  async run({ values, args, out, client }) {
    const { id = '', holder = '', expired } = values;
    if (args.length !== 1 || id === '') throw new CliError('Specify -id and one project', { usage: true });
    const operation = values.release === true ? 'release' : values.renew === true ? 'renew' : 'acquire';
    const agent = client();
    let isSecondary = false;
    try {
      const { Config, DebugConfig } = await agent.json<Self>('GET', '/v1/agent/self');
      // Config entries are written in the primary datacenter, and the copy in another one can be outdated.
      const primary = DebugConfig.PrimaryDatacenter || Config.Datacenter;
      isSecondary = primary !== Config.Datacenter;
      const name = deploymentLockName(args[0]!, Config.Datacenter);
      out(await applyClaim(agent, primary, name, { id, holder, operation, expired }));
    } catch (error) {
      if (!(error instanceof UnexpectedResponseError) || (error.status !== 403 && !isSecondary))
        throw new CliError(`Error locking ${args[0]}: ${messageOf(error)}`, { cause: error });
      out(`${error.status === 403 ? 'denied' : 'unavailable'} ${printable(error.text)}`);
    }
    return 0;
  },
});

/** The lock has no expiry time, so it does not depend on clocks. A waiting deployment watches whether its version changes. */
async function applyClaim(agent: AgentClient, dc: string, name: string, claim: Claim): Promise<string> {
  const { id, holder, operation, expired } = claim;
  const path = `/v1/config/${deploymentLockKind}/${name}`;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const entry = await agent.json<Entry>('GET', path, { query: { dc, consistent: true } }).catch(undefinedIfMissing);
    const isOwn = entry?.Meta?.id === id;
    const query = { dc, cas: entry?.ModifyIndex ?? 0 };
    if (operation === 'release') {
      if (!isOwn || (await agent.json<unknown>('DELETE', path, { query })) !== false) return 'released';
      continue;
    }
    const isFree = operation === 'acquire' && (entry === undefined || entry.ModifyIndex === expired);
    if (!isOwn && !isFree) return `busy ${query.cas} ${printable(entry?.Meta?.holder ?? 'another deployment')}`;
    // The entry includes its previous version, so that each renewal is a change.
    const body = JSON.stringify({
      Kind: deploymentLockKind,
      Name: name,
      Meta: { id, holder, previous: String(query.cas) },
    });
    if (await agent.json<boolean>('PUT', '/v1/config', { query, body })) return 'locked';
  }
  throw new Error('other deployments keep changing the lock');
}

function undefinedIfMissing(error: unknown): undefined {
  if (error instanceof UnexpectedResponseError && error.status === 404) return undefined;
  throw error;
}
