/** Suggests a fix for start-up errors whose messages do not contain one. */
import type { Config } from '../../config/index.ts';

/** Binding a port below this number requires privileges. */
const firstUnprivilegedPort = 1024;

const flagOfPort = {
  http: '-http-port',
  https: '-https-port',
  grpc: '-grpc-port',
  dns: '-dns-port',
  server: '-server-port',
  serfLan: '-serf-lan-port',
  serfWan: '-serf-wan-port',
} as const satisfies Partial<Record<keyof Config['ports'], string>>;

export function startupErrorHint(error: unknown, { ports }: Pick<Config, 'ports'>): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code, path }: NodeJS.ErrnoException = error;
  const port = Number(/^listen .*:(\d+)(?::|$)/.exec(error.message)?.[1]);
  const [, flag] = Object.entries(flagOfPort).find(([name]) => ports[name as keyof typeof flagOfPort] === port) ?? [];
  if (flag !== undefined) {
    if (error.message.includes('address already in use')) {
      return `another program has port ${port}, perhaps an agent that runs already: end it, or choose another port with ${flag}`;
    }
    if (error.message.includes('permission denied') && port < firstUnprivilegedPort) {
      return `ports below ${firstUnprivilegedPort} take root or CAP_NET_BIND_SERVICE: give the agent that, or choose another port with ${flag}`;
    }
  }
  if (path !== undefined && (code === 'EACCES' || code === 'EPERM' || code === 'EROFS')) {
    return 'choose a folder that this user may write with -data-dir, or make this one the user’s own (chown)';
  }
  return undefined;
}
