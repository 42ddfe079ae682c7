/**
 * Encodes and decodes log commands: one type byte, followed by the request as msgpack. If the highest bit of the type
 * byte is set, a server that does not support the command may skip it. Otherwise that server must stop, because its
 * state would diverge from the other servers.
 */
import {
  decodeShape,
  encodeShape,
  MsgpackError,
  MsgpackRangeError,
  opt,
  type ReadOptions,
  record,
  type Shape,
  shapes,
  text,
} from '../../../base/codec/index.ts';
import { CallError } from '../../../base/model/index.ts';
import {
  aclAuthMethod,
  aclBindingRule,
  aclPolicy,
  aclRole,
  aclToken,
  autopilotSetConfig,
  caLeafRequest,
  caRequest,
  configEntryRequest,
  deregisterRequest,
  federationStateRequest,
  intentionRequest,
  kvsRequest,
  legacyAclRequest,
  nodeCoordinate,
  preparedQueryRequest,
  registerRequest,
  sessionRequest,
  txnRequest,
} from '../../../base/model/wire/index.ts';
import { CommandFaultError } from '../command-failure.ts';
import type { AclCommands } from '../tables/acl.ts';
import { type Command, type CommandName, commandNumbers, type Commands, type TombstoneRequest } from './command.ts';

const { bool, fullList, index, str } = shapes;

type AclRequest<T extends keyof AclCommands> = AclCommands[T]['request'];

const commandShapes: { readonly [T in CommandName]: Shape<Commands[T]['request']> } = {
  Register: registerRequest,
  Deregister: deregisterRequest,
  KVS: kvsRequest,
  Session: sessionRequest,
  LegacyACL: legacyAclRequest,
  Tombstone: record<TombstoneRequest>({
    Datacenter: str,
    Op: text<TombstoneRequest['Op']>(),
    ReapIndex: index,
    Token: opt(str),
  }),
  Coordinate: fullList(nodeCoordinate),
  PreparedQuery: preparedQueryRequest,
  Txn: txnRequest,
  Autopilot: autopilotSetConfig,
  ACLBootstrap: record<AclRequest<'ACLBootstrap'>>({ Token: aclToken, ResetIndex: index }),
  Intention: intentionRequest,
  ConnectCA: caRequest,
  ACLTokenSet: record<AclRequest<'ACLTokenSet'>>({
    Tokens: fullList(aclToken),
    CAS: opt(bool),
    AllowMissingLinks: opt(bool),
    ProhibitUnprivileged: opt(bool),
    FromReplication: opt(bool),
  }),
  ACLTokenDelete: record<AclRequest<'ACLTokenDelete'>>({ TokenIDs: fullList(str) }),
  ACLPolicySet: record<AclRequest<'ACLPolicySet'>>({ Policies: fullList(aclPolicy) }),
  ACLPolicyDelete: record<AclRequest<'ACLPolicyDelete'>>({ PolicyIDs: fullList(str) }),
  ConnectCALeaf: caLeafRequest,
  ConfigEntry: configEntryRequest,
  ACLRoleSet: record<AclRequest<'ACLRoleSet'>>({ Roles: fullList(aclRole), AllowMissingLinks: opt(bool) }),
  ACLRoleDelete: record<AclRequest<'ACLRoleDelete'>>({ RoleIDs: fullList(str) }),
  ACLBindingRuleSet: record<AclRequest<'ACLBindingRuleSet'>>({ BindingRules: fullList(aclBindingRule) }),
  ACLBindingRuleDelete: record<AclRequest<'ACLBindingRuleDelete'>>({ BindingRuleIDs: fullList(str) }),
  ACLAuthMethodSet: record<AclRequest<'ACLAuthMethodSet'>>({ AuthMethods: fullList(aclAuthMethod) }),
  ACLAuthMethodDelete: record<AclRequest<'ACLAuthMethodDelete'>>({ AuthMethodNames: fullList(str) }),
  FederationState: federationStateRequest,
};

/** Marks a command that a server may skip if it does not support it. */
const ignorableBit = 0x80;
const ignorable: ReadonlySet<CommandName> = new Set(['Coordinate', 'ConnectCALeaf']);

const byNumber: ReadonlyMap<number, CommandName> = new Map(
  (Object.entries(commandNumbers) as [CommandName, number][]).map(([name, number]) => [number, name]),
);

/**
 * The maximum size of a command, in bytes. It is half the size limit of a Raft request, so that the entry always fits
 * in a request to a follower. KV commands are exempt, because they are split into chunks.
 */
const commandBytesMax = 32 * 1024 * 1024;

/** Maps the bytes of a proposed command to their decoded form, so that the leader does not decode them twice. */
const prepared = new WeakMap<Uint8Array, Command>();

/** Encodes a command as the data of a log entry. */
export function encodeCommand(command: Command): Uint8Array {
  const body = encodeShape(commandShapes[command.type] as Shape<Command['request']>, command.request);
  const bytes = Buffer.allocUnsafe(1 + body.length);
  bytes[0] = commandNumbers[command.type] | (ignorable.has(command.type) ? ignorableBit : 0);
  bytes.set(body, 1);
  return bytes;
}

/**
 * Encodes a command and decodes it again with the limits of an RPC request. Every command passes here before it is
 * proposed, so the log receives only commands that every server can read.
 * @returns the bytes for the log, and the command as the servers will apply it.
 * @throws CallError when the command cannot be stored.
 */
export function prepareCommand(command: Command): { readonly bytes: Uint8Array; readonly decoded: Command } {
  try {
    const bytes = encodeCommand(command);
    if (bytes.length > commandBytesMax && command.type !== 'KVS') {
      throw new CallError(
        `the request cannot be stored: its size is ${bytes.length} bytes, the limit is ${commandBytesMax}`,
      );
    }
    const decoded = decodeBody(command.type, bytes);
    prepared.set(bytes, decoded);
    return { bytes, decoded };
  } catch (error) {
    if (!(error instanceof MsgpackError)) throw error;
    throw new CallError(`the request cannot be stored: ${error.message}`, { cause: error });
  }
}

function decodeBody(type: CommandName, bytes: Uint8Array, options?: ReadOptions): Command {
  return { type, request: decodeShape(commandShapes[type] as Shape<unknown>, bytes.subarray(1), options) } as Command;
}

/** A command that this version can neither apply nor skip. */
export class UnknownCommandError extends Error {
  constructor(problem: string) {
    super(
      `cannot apply a Raft log entry: ${problem}. It was written by a newer server or is corrupt, and ` +
        'skipping it would make this server inconsistent with the others. Upgrade this server, or remove its ' +
        'data directory and let it rejoin the cluster',
    );
    this.name = 'UnknownCommandError';
  }
}

/**
 * Decodes a log entry into a command.
 * @returns null for an unknown command that may be skipped. Such an entry uses a log index but has no effect.
 * @throws CommandFaultError if a value is out of range for its field. No version can apply such a command.
 * @throws UnknownCommandError if the command type or structure is unknown. A newer version may have applied it.
 */
export function decodeCommand(bytes: Uint8Array): Command | null {
  const known = prepared.get(bytes);
  if (known !== undefined) {
    prepared.delete(bytes);
    return known;
  }
  const first = bytes[0];
  if (first === undefined) throw new UnknownCommandError('the entry is empty');
  const type = byNumber.get(first & ~ignorableBit);
  if (type === undefined) {
    if ((first & ignorableBit) !== 0) return null;
    throw new UnknownCommandError(`unknown command type ${first}`);
  }
  try {
    return decodeBody(type, bytes, { stored: true });
  } catch (error) {
    if (error instanceof MsgpackRangeError) throw new CommandFaultError(type, error);
    if (!(error instanceof MsgpackError)) throw error;
    throw new UnknownCommandError(`${type}: ${error.message}`);
  }
}
