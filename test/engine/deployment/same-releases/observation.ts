/** Reads the code, the settings and the data of a project's running containers. */
import type { Machine } from '../../production/machine.ts';
import { codeVersion } from './application.ts';

/** The shell word that gives each compared property within a container. */
const wordOfProperty = {
  code: codeVersion,
  variable: '$SETTING',
  file: '$(cat /config/file 2>&1)',
  mount: "$(grep ' /config ' /proc/mounts | cut -d ' ' -f 4 | cut -c 1-2)",
  data: "$(find /data -name 'row-*' 2>/dev/null | sort | xargs)",
};
/** An ordinary user reads them, because root could also read a file that has lost its permissions. */
const reader = '12345';

export interface Instance {
  readonly host: Machine;
  readonly service: string;
  readonly id: string;
  readonly startedAt: string;
  readonly imageId: string;
  readonly buildId: string;
  readonly properties: Readonly<Record<string, string>>;
}

async function instanceOf(host: Machine, line: string): Promise<Instance> {
  const [service = '', id = '', startedAt = '', imageId = ''] = line.split(' ');
  const words = ['$(cat /build-id 2>/dev/null)', ...Object.values(wordOfProperty)];
  const output = await host.docker('exec', '-u', reader, id, 'sh', '-c', `echo "${words.join('|')}"`);
  const [buildId = '', ...values] = output.split('|');
  const properties = Object.fromEntries(Object.keys(wordOfProperty).map((key, index) => [key, values[index]!]));
  return { host, service, id, startedAt, imageId, buildId, properties };
}

export async function observe(project: string, hosts: readonly Machine[]): Promise<readonly Instance[]> {
  const format = '{{index .Config.Labels "com.docker.compose.service"}} {{.Id}} {{.State.StartedAt}} {{.Image}}';
  const list = 'docker ps -q -f "label=com.docker.compose.project=$1" | xargs -r docker inspect -f "$2"';
  const instancesOn = async (host: Machine): Promise<Instance[]> => {
    const lines = (await host.sh(list, project, format)).split('\n').filter(Boolean);
    return Promise.all(lines.map((line) => instanceOf(host, line)));
  };
  return (await Promise.all(hosts.map(instancesOn))).flat();
}
