/**
 * A registrator backend for the key-value store, with the layout of gliderlabs/registrator's `consulkv://`:
 * `<prefix>/<service name>/<service ID>` = `<address>:<port>`.
 *
 * A value has no room for metadata or checks, so they are kept in memory. The `Flags` field of each key holds a hash of
 * the Docker engine's ID, which lets {@link KvBackend.removeStaleKeys} find the keys that an earlier process on this
 * host wrote.
 */
import { createHash } from 'node:crypto';
import type { ServiceDefinition } from '../base/model/index.ts';
import {
  isStateCheckId,
  ownershipOf,
  type RegisteredService,
  type RegistrationBackend,
} from '../host/registrator/index.ts';
import { type AgentClient, UnexpectedResponseError } from './agent-client.ts';
import { asBackendError, RegistrationRejectedError } from './registrator-http-backend.ts';

/**
 * The `Flags` field of each key stores a hash of the Docker engine's ID. This is the size of that hash, in bytes. JSON
 * clients can read a 48-bit number without rounding.
 */
const flagsBytes = 6;

interface KvPair {
  readonly Key: string;
  readonly Value: string | null;
  readonly Flags: number | bigint;
  readonly ModifyIndex: number | bigint;
}

export interface KvBackend extends RegistrationBackend {
  /**
   * Deletes this host's keys that belong to no registered service. A key belongs to this host if its `Flags` field
   * matches the hash of `engineId`, or if the field is 0 and `isLeftover` returns true for the key's service ID.
   * @param isOfOtherHost Protects keys whose `Flags` field matches, because cloned hosts have the same engine ID.
   * @returns The deleted keys.
   */
  removeStaleKeys(
    engineId: string,
    isLeftover: (serviceId: string) => boolean,
    isOfOtherHost: (serviceId: string, address: string) => boolean,
    signal: AbortSignal,
  ): Promise<string[]>;
}

/** @param prefix The key prefix, without leading and trailing slashes. */
export function createKvBackend(client: AgentClient, prefix: string): KvBackend {
  const services = new Map<string, RegisteredService>();
  /**
   * The keys that are being written. They are not in `services` yet, so this set prevents `removeStaleKeys` from
   * deleting them.
   */
  const writing = new Set<string>();
  const keyOf = ({ name, id }: RegisteredService): string => `${prefix}/${name}/${id}`;
  const validKeyOf = (service: RegisteredService): string => {
    const key = keyOf(service);
    if (key.split('/').some((segment) => ['', '.', '..'].includes(segment))) {
      throw new RegistrationRejectedError(400, `the key ${key} is invalid; set another SERVICE_NAME or SERVICE_ID`);
    }
    return key;
  };
  /** Slashes can give two services the same key: the name `a/b` with the ID `c`, and the name `a` with the ID `b/c`. */
  const isKeyOfOtherService = (key: string, { name, id }: RegisteredService): boolean =>
    `${name}${id}`.includes('/') &&
    (writing.has(key) || [...services.values()].some((other) => other.id !== id && keyOf(other) === key));
  const read = async (key: string, recurse: boolean, signal: AbortSignal | undefined): Promise<readonly KvPair[]> => {
    try {
      return await client.json<KvPair[]>('GET', `/v1/kv/${key}`, { query: { recurse }, signal });
    } catch (error) {
      if (error instanceof UnexpectedResponseError && error.status === 404) return [];
      throw asBackendError(error);
    }
  };
  const readAll = (signal: AbortSignal | undefined): Promise<readonly KvPair[]> => read(`${prefix}/`, true, signal);
  const write = async (...request: Parameters<AgentClient['ok']>): Promise<boolean> => {
    try {
      return (await client.json<unknown>(...request)) === true;
    } catch (error) {
      throw asBackendError(error);
    }
  };
  /** Deletes a service's key, unless another host or an API client has overwritten it. */
  const deleteOwnKey = async (service: RegisteredService, signal: AbortSignal | undefined): Promise<void> => {
    const key = keyOf(service);
    const [pair] = await read(key, false, signal);
    if (pair === undefined || pair.Flags !== ownFlagsOf(service)) return;
    await write('DELETE', `/v1/kv/${key}`, { query: { cas: pair.ModifyIndex }, signal });
  };
  return {
    name: `${client.endpoint}/v1/kv/${prefix}`,

    async list(signal) {
      const values = new Map((await readAll(signal)).map(({ Key, Value }) => [Key, Value]));
      // A service whose key was changed or deleted is listed without an address, so that the reconciler writes the key
      // again.
      return new Map(
        [...services].map(([id, service]) => {
          const isIntact = values.get(keyOf(service)) === encodedValueOf(service);
          return [id, isIntact ? service : { ...service, address: '' }];
        }),
      );
    },

    async holders(serviceId) {
      return { service: services.get(serviceId), checks: new Map() };
    },

    async foreignKey(definition, signal) {
      const service = serviceOf(definition);
      const key = validKeyOf(service);
      const [pair] = await read(key, false, signal);
      // The previous registration has other flags if the ID of the engine has changed since then.
      const previous = services.get(service.id) ?? service;
      if (pair === undefined || [service, previous].some((own) => pair.Flags === ownFlagsOf(own))) return undefined;
      return { key, hasSameValue: pair.Value === encodedValueOf(service) };
    },

    async register(definition, signal) {
      const service = serviceOf(definition);
      const { id } = service;
      const key = validKeyOf(service);
      if (isKeyOfOtherService(key, service)) {
        const message = `key ${key} is already used by another service; set another SERVICE_NAME or SERVICE_ID`;
        throw new RegistrationRejectedError(409, message);
      }
      const query = { flags: ownFlagsOf(service) };
      const previous = services.get(id);
      writing.add(key);
      try {
        await write('PUT', `/v1/kv/${key}`, { query, body: valueOf(service), signal });
        if (previous !== undefined && keyOf(previous) !== key) await deleteOwnKey(previous, signal);
        services.set(id, service);
      } finally {
        writing.delete(key);
      }
    },

    async instancesOf({ name }, signal) {
      const own = new Map([...services.values()].map((service) => [keyOf(service), service]));
      // A key has no health status, so only this host's stopping containers can be recognized.
      return (await read(`${prefix}/${name}/`, true, signal)).map(({ Key }) => {
        const service = own.get(Key);
        if (service === undefined) return { container: undefined, isAvailable: true };
        const isAvailable = ![...service.checks.keys()].some((id) => isStateCheckId(id, service.id));
        return { container: ownershipOf(service)?.container, isAvailable };
      });
    },

    async deregister(serviceId, signal) {
      const service = services.get(serviceId);
      if (service === undefined) return;
      await deleteOwnKey(service, signal);
      services.delete(serviceId);
    },

    // This method does nothing, because the key-value store has no health status.
    async setCheckStatus() {},

    async removeStaleKeys(engineId, isLeftover, isOfOtherHost, signal) {
      const flags = flagsOf(engineId);
      const removed: string[] = [];
      for (const { Key: key, Value, Flags, ModifyIndex } of await readAll(signal)) {
        const serviceId = key.slice(key.indexOf('/', prefix.length + 1) + 1);
        if (Flags !== flags && !(Flags === 0 && isLeftover(serviceId))) continue;
        const address = Buffer.from(Value ?? '', 'base64')
          .toString()
          .replaceAll(/^\[|\]?:\d+$/g, '');
        if (isOfOtherHost(serviceId, address)) continue;
        if (writing.has(key) || [...services.values()].some((service) => keyOf(service) === key)) continue;
        if (await write('DELETE', `/v1/kv/${key}`, { query: { cas: ModifyIndex }, signal })) removed.push(key);
      }
      return removed;
    },
  };
}

function serviceOf(definition: ServiceDefinition): RegisteredService {
  const { name, id = name, address = '', port = 0, tags, meta, checks = [] } = definition;
  const statuses = checks.map(({ id = '', status = '' }) => [id, { status, output: '', type: '' }] as const);
  return { id, name, address, port, tags: tags ?? [], meta: meta ?? {}, checks: new Map(statuses) };
}

function valueOf({ address, port }: RegisteredService): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
}

/** Returns the value as the key-value API reports it. */
function encodedValueOf(service: RegisteredService): string {
  return Buffer.from(valueOf(service)).toString('base64');
}

function ownFlagsOf(service: RegisteredService): number {
  return flagsOf(ownershipOf(service)?.engine ?? '');
}

function flagsOf(engineId: string): number {
  return createHash('sha256').update(engineId).digest().readUIntBE(0, flagsBytes);
}
