/** Starts containers on named networks, and lets them call services with BusyBox. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Machine } from '../production/machine.ts';

export interface Container {
  readonly host: Machine;
  readonly name: string;
  readonly networks: readonly string[];
}

/** How long a call may take, in seconds. A denied one has repeated its SYN by then, and a permitted one fails only in a hang. */
const callSeconds = { denied: 3, permitted: 30 } as const;

/** Prints the target and the first word of its page, or `refused`, `unresolved` or `timeout`. */
const callFunction = `
  call() {
    output=$(timeout "$2" wget -qO- "http://$1/" 2>&1 || true)
    case $output in
      *refused*) output=refused ;;
      *'bad address'*) output=unresolved ;;
      '' | Terminated) output=timeout ;;
    esac
    echo "$1 \${output%% *}"
  }`;

/** Starts a container that serves its name on port 80, and `open` on port 81. A network is internal if its name ends with `inner`. */
export async function startContainer(container: Container, shared: string, ...options: string[]): Promise<Container> {
  const { host, name, networks } = container;
  const program = `mkdir -p /tmp/81; echo ${name} >/tmp/index.html; echo open >/tmp/81/index.html; trap exit TERM; httpd -p 80 -h /tmp; httpd -p 81 -h /tmp/81; sleep 1000000 & wait`;
  const create = (network: string): string =>
    `docker network inspect ${network} >/dev/null 2>&1 || docker network create ${network.endsWith('inner') ? '--internal' : ''} ${network}`;
  const script = [
    ...networks.map(create),
    `docker create --name=${name} --restart=unless-stopped --dns=172.17.0.1 -v ${shared}:/shared:ro --network=${networks[0]} "$@"`,
    ...networks.slice(1).map((network) => `docker network connect ${network} ${name}`),
    `docker start ${name}`,
  ];
  await host.sh(script.join('\n'), ...options, 'busybox', 'sh', '-c', program);
  return container;
}

/** Makes each call once, and returns the results by target. @param expected tells which calls may take long. */
export async function callAll(
  { host, name }: Container,
  expected: Record<string, string>,
): Promise<Record<string, string>> {
  const calls = Object.entries(expected).map(
    ([target, result]) => `call ${target} ${callSeconds[result === 'timeout' ? 'denied' : 'permitted']} &`,
  );
  const output = await host.docker('exec', name, 'sh', '-c', [callFunction, ...calls, 'wait'].join('\n'));
  return Object.fromEntries(output.split('\n').map((line) => line.split(' ')));
}

export interface Traffic {
  readonly from: Container;
  readonly target: string;
  readonly isPermitted: boolean;
}

/** Repeats calls during an event, and returns the distinct results of each. */
export async function resultsDuring(
  shared: string,
  traffic: readonly Traffic[],
  event: () => Promise<unknown>,
): Promise<readonly (readonly string[])[]> {
  const flag = join(shared, 'running');
  writeFileSync(flag, '');
  const loops = traffic.map(({ from, target, isPermitted }) => {
    const call = `call ${target} ${callSeconds[isPermitted ? 'permitted' : 'denied']} &`;
    const loop = `while ${call} [ -e /shared/running ]; do sleep 0.3; done; wait`;
    return from.host.docker('exec', from.name, 'sh', '-c', `${callFunction}\n${loop}`);
  });
  try {
    await event();
  } finally {
    rmSync(flag);
    await Promise.allSettled(loops);
  }
  const outputs = await Promise.all(loops);
  return outputs.map((output) => [...new Set(output.split('\n').map((line) => line.split(' ')[1]!))].sort());
}
