/** Runs shell scripts that start the built agent in a network namespace of their own. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { bundle } from '../../helpers/agents/bundle.ts';

/**
 * `link NAME ADDRESS...` creates an interface. `start_with FLAG...` runs an agent until it has started, waits or
 * fails, and `start` adds a join address. `report` prints the agent's address or the word `waits`. The agent sees the
 * bridge docker0, as on any Docker host.
 */
const functions = `
  data=$(mktemp -d)
  trap 'rm -r "$data"' EXIT
  link() {
    name=$1 && shift
    ip link add "$name" up type veth peer name "veth-$name" && ip link set "veth-$name" up
    for address; do ip address add "$address" dev "$name"; done
  }
  await() { timeout 60 sh -c 'until grep -qE "$1" "$2"; do sleep 0.1; done' - "$1" "$data/log" || { cat "$data/log" >&2; exit 1; }; }
  start_with() {
    : >"$data/log"
    "$NODE" "$BUNDLE" agent -data-dir="$data/agent" -node=one "$@" >"$data/log" 2>&1 &
    agent=$!
    await 'agent running|It waits'
  }
  start() { start_with -retry-join=10.8.0.1 "$@"; }
  report() { sed -n 's/.*Cluster Addr: \\([^ ]*\\).*/\\1/p' "$data/log" | grep . || echo waits; }
  stop() { kill $agent && wait $agent || true; }
  ip link set lo up
  link docker0 172.17.0.1/16`;

export async function inNamespace(script: string, variables: NodeJS.ProcessEnv = {}): Promise<readonly string[]> {
  const env = {
    ...process.env,
    NODE: process.execPath,
    BUNDLE: bundle,
    DOCKER_HOST: 'unix:///nonexistent',
    ...variables,
  };
  const options = ['--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
  const { stdout } = await promisify(execFile)('unshare', [...options, 'sh', '-ec', `${functions}\n${script}`], {
    env,
  });
  return stdout.trim().split('\n');
}

export const publicInterface = 'link eth0 203.0.113.5/24; ip route add default via 203.0.113.1';
