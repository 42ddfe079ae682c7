/**
 * Builds the document that templates read. It contains the container's inspect response with Go's field names, as in
 * gliderlabs/registrator, and `.Portolan` with commonly needed values. Objects act as Go structs, where an unknown field
 * is an error, and `Map`s act as Go maps, where a missing key is empty. Template output is published, so environment
 * variables that look like secrets are omitted unless the container or the operator allows them.
 *
 * | field                                   | meaning                                                     |
 * | --------------------------------------- | ----------------------------------------------------------- |
 * | `.ID`                                   | full container id                                           |
 * | `.Name`                                 | name with the engine's leading slash                        |
 * | `.Created` `.Image` `.RestartCount`     | as inspect gives them; `.Image` is the image id             |
 * | `.Config.Image .Hostname .Labels .Env`  | image reference; map of labels; list of `K=V`               |
 * | `.Config.ExposedPorts .StopSignal`      | map `80/tcp` → empty                                        |
 * | `.State.Status .Running .Pid …`         | also `.Paused .Restarting .OOMKilled .ExitCode .StartedAt`  |
 * | `.HostConfig.NetworkMode`               |                                                             |
 * | `.NetworkSettings.IPAddress .Networks`  | networks: map name → `.IPAddress .Gateway .MacAddress …`    |
 * | `.Portolan.ContainerName .ShortID`      | name without slash; 12 digits                               |
 * | `.Portolan.Image .ImageName .ImageTag`  | reference; path without tag; tag or "latest"                |
 * | `.Portolan.Network`                     | network whose address the container would be registered with |
 * | `.Portolan.Env .Host`                   | allowed environment variables; facts about the host: maps   |
 * | `.Portolan.Hostname .EngineName`        | of the agent, of the engine                                 |
 */
import type { ContainerInspect } from '../../interfaces/index.ts';
import { containerName, shortId } from '../engine/container-facts.ts';
import { valueLengthMax } from '../limits.ts';
import { looksSecret, withoutUrlPasswords } from '../mapping/secrets.ts';
import type { RegistratorOptions } from '../options.ts';
import type { TemplateValue } from './go-template.ts';
import { publishedEnvOf, variablePrefix } from './parse.ts';

type DocumentOptions = Pick<RegistratorOptions, 'envAllow' | 'hostMeta' | 'hostname' | 'namespace'>;

export function templateDocumentOf(
  inspect: ContainerInspect,
  options: DocumentOptions,
  more: { readonly network: string; readonly engineName: string },
): TemplateValue {
  const { Config: config, State: state, HostConfig: host, NetworkSettings: settings } = inspect;
  const image = config?.Image ?? '';
  const imageName = image.replace(/@.*$/, '').replace(/:[^/:]*$/, '');
  const published = publishedEnvOf(inspect, options.namespace);
  const env = (config?.Env ?? []).filter((entry) => {
    const name = entry.split('=', 1)[0]!;
    if (published.has(name) || options.envAllow.includes(name)) return true;
    const value = entry.slice(name.length + 1);
    return value.length <= valueLengthMax && !looksSecret(name, value) && !isPrivate(name, value, options.namespace);
  });
  const labels = new Map<string, string>();
  for (const [name, value] of Object.entries(config?.Labels ?? {})) {
    if (!isPrivate(name, value, options.namespace)) labels.set(name, withoutUrlPasswords(value));
  }
  return {
    ID: inspect.Id,
    Name: inspect.Name ?? '',
    Created: inspect.Created ?? '',
    Image: inspect.Image ?? '',
    RestartCount: inspect.RestartCount ?? 0,
    Config: {
      Hostname: config?.Hostname ?? '',
      Image: image,
      Env: env,
      Labels: labels,
      ExposedPorts: new Map(Object.keys(config?.ExposedPorts ?? {}).map((port) => [port, ''] as const)),
      StopSignal: config?.StopSignal ?? '',
    },
    State: {
      Status: state?.Status ?? '',
      Running: state?.Running ?? false,
      Paused: state?.Paused ?? false,
      Restarting: state?.Restarting ?? false,
      OOMKilled: state?.OOMKilled ?? false,
      Dead: state?.Dead ?? false,
      Pid: state?.Pid ?? 0,
      ExitCode: state?.ExitCode ?? 0,
      Error: state?.Error ?? '',
      StartedAt: state?.StartedAt ?? '',
      FinishedAt: state?.FinishedAt ?? '',
    },
    HostConfig: { NetworkMode: host?.NetworkMode ?? '', PidMode: host?.PidMode ?? '' },
    NetworkSettings: {
      IPAddress: settings?.IPAddress ?? '',
      GlobalIPv6Address: settings?.GlobalIPv6Address ?? '',
      Networks: new Map(
        Object.entries(settings?.Networks ?? {}).map(([name, endpoint]): [string, TemplateValue] => [
          name,
          {
            NetworkID: endpoint?.NetworkID ?? '',
            IPAddress: endpoint?.IPAddress ?? '',
            GlobalIPv6Address: endpoint?.GlobalIPv6Address ?? '',
            Gateway: endpoint?.Gateway ?? '',
            MacAddress: endpoint?.MacAddress ?? '',
            Aliases: endpoint?.Aliases ?? [],
          },
        ]),
      ),
    },
    Portolan: {
      ContainerName: containerName(inspect),
      ShortID: shortId(inspect.Id),
      Image: image,
      ImageName: imageName,
      ImageTag: /:([^/:@]*)(?:@.*)?$/.exec(image.replace(/@.*$/, ''))?.[1] ?? 'latest',
      Network: more.network,
      EngineName: more.engineName,
      Hostname: options.hostname,
      Env: new Map(
        env
          .map((entry): [string, string] => [entry.split('=', 1)[0]!, entry.slice(entry.indexOf('=') + 1)])
          .filter(([key]) => options.envAllow.includes(key)),
      ),
      Host: new Map(Object.entries(options.hostMeta)),
    },
  };
}

/** Whether the variable is a token, or a part of a check that may hold credentials. */
function isPrivate(name: string, value: string, namespace: string): boolean {
  if (!name.startsWith(variablePrefix) && !name.startsWith(`${namespace}.`)) return false;
  const key = name.toLowerCase().replaceAll(/[.-]/g, '_');
  if (key.endsWith('_token')) return true;
  return key.includes('_check_') && (value.includes('?') || /_(?:docker|exec|script|cmd|body|header)/.test(key));
}

/** Returns a document with every field present but empty. Templates are validated against it at startup. */
export function sampleDocument(options: DocumentOptions): TemplateValue {
  return templateDocumentOf({ Id: '0'.repeat(64), Name: '/sample' }, options, { network: '', engineName: '' });
}
