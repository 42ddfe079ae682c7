/**
 * Builds snippets that apply a setting. They use the syntax of a task definition for ECS containers, of a Compose file
 * for Compose containers, and `docker run` options for others.
 */
import { commandLine, quoteForPasting } from '../base/lib/index.ts';
import type { Setting } from '../base/model/index.ts';
import type { ContainerExplanation } from '../host/registrator/index.ts';

/** Quotes a value unless YAML would parse it as a plain string. */
function yaml(value: string): string {
  const isPlain = /^[A-Za-z/][\w./-]*$/.test(value) && !/^(?:true|false|yes|no|on|off|null|y|n)$/i.test(value);
  return isPlain ? value : JSON.stringify(value);
}

/** Formats a key such as `registrator.ip` and its value in the syntax of the agent's configuration. */
function configuration(key: string, value: string): string {
  const isWord = /^(?:true|false|\d+)$/.test(value);
  const [block, name] = key.split('.');
  const line = `${name ?? block} = ${isWord ? value : JSON.stringify(value)}`;
  return name === undefined ? line : `${block} {\n  ${line}\n}`;
}

/** Returns whether the setting belongs in the container's entry in an ECS task definition. */
export function isTaskDefinitionSetting({ what }: Setting, { ecs }: ContainerExplanation): boolean {
  return ecs !== undefined && (what === 'label' || what === 'port');
}

function taskDefinitionSnippet({ what, name, value = 'VALUE' }: Setting): string {
  if (what === 'label') return `"dockerLabels": { ${JSON.stringify(name)}: ${JSON.stringify(value)} }`;
  const [port = '', protocol = 'tcp'] = name.split('/');
  const ports = port.includes('-') ? `"containerPortRange": "${port}"` : `"containerPort": ${port}`;
  return `"portMappings": [{ ${ports}, "protocol": "${protocol}" }]`;
}

/**
 * An example of the labels that make the sidecar agent of an ECS task register a container. It is shown if the task has
 * no services.
 */
export const taskLabelsExample = '"dockerLabels": { "SERVICE_PORT": "8080" }';

/** Formats a `port` setting as the value of `--publish`, such as `8080:80`, or `80` if Docker chooses the host port. */
export function portMappingOf({ name, value = 'VALUE' }: Setting): string {
  return `${value === '' ? '' : `${value}:`}${name.replace(/\/tcp$/, '')}`;
}

export function snippetOf(setting: Setting, container: ContainerExplanation): string {
  const { what, name, value = 'VALUE', key } = setting;
  if (what === 'flag') return key === undefined ? `${name} ${quoteForPasting(value)}` : configuration(key, value);
  if (isTaskDefinitionSetting(setting, container)) return taskDefinitionSnippet(setting);
  if (container.compose === undefined || setting.container !== undefined) {
    if (what === 'network') return connectCommand(name, setting.container ?? container.name);
    return what === 'port' ? `--publish ${portMappingOf(setting)}` : `--label ${quoteForPasting(`${name}=${value}`)}`;
  }
  const service = `services:\n  ${yaml(container.compose.service)}:\n    `;
  if (what === 'label') return `${service}labels:\n      ${name}: ${yaml(value)}`;
  if (what === 'port') return `${service}ports: [${JSON.stringify(portMappingOf(setting))}]`;
  const networks = [...(setting.value?.split(',') ?? []), name].map(yaml);
  return `${service}networks: [${networks.join(', ')}]\nnetworks:\n  ${yaml(name)}: {}`;
}

/** Returns the command that adds a network. `docker run` refuses the default bridge together with another network. */
const connectCommand = (network: string, container: string): string =>
  commandLine('docker network connect', {}, [network, container]);

/** Returns the command that applies a changed Compose file. */
export function composeUpCommand({ compose, deployment }: ContainerExplanation): string | undefined {
  // Compose alone would drop the derived settings.
  if (deployment !== undefined) return 'portolan deploy';
  return compose === undefined ? undefined : commandLine('docker compose up', { '-d': true }, [compose.service]);
}
