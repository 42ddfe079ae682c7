// The rules by which a container may replace what is registered under its service ID. Labels are untrusted, so only
// values from the engine can prove that a service is a leftover of the same container.
import { expect, test } from 'vitest';
import type { IdOwners, RegisteredService } from '../../../../../src/host/registrator/index.ts';
import { conflictOf, keyConflictOf } from '../../../../../src/host/registrator/reconcile/id-conflicts.ts';
import { ownershipMeta } from '../../../../../src/host/registrator/mapping/ownership-metadata.ts';
import { hostAddress, map } from '../../../../helpers/components/registrator.ts';

const labels = { SERVICE_NAME: 'web', SERVICE_ID: 'web-1', SERVICE_CHECK_TTL: '1m' };
const desired = map({ publish: { '80': ['8080'] }, labels }).services[0]!;
const checkId = desired.definition.checks![0]!.id!;
const writer = { container: 'own', engines: new Set(['own']), isCleanupEnabled: false, yieldsToOtherEngines: false };

const ownedBy = (engine: string, container: string) => ({ meta: ownershipMeta({ engine, container, port: '80/tcp' }) });
const sameEndpoint = { name: 'web', address: hostAddress, port: 8080 };

function registered(fields: Partial<RegisteredService>): RegisteredService {
  return { id: 'web-1', name: 'db', address: '192.0.2.9', port: 1, tags: [], meta: {}, checks: new Map(), ...fields };
}

type Context = Partial<typeof desired & typeof writer>;

function mayWrite(holders: Partial<IdOwners>, context: Context = {}): boolean {
  const all = { service: undefined, checks: new Map(), ...holders };
  return conflictOf({ ...desired, ...context }, all, { ...writer, ...context }) === undefined;
}

test.each<[string, Partial<RegisteredService>, Context]>([
  ['a service of the same engine', ownedBy('own', 'other'), { yieldsToOtherEngines: true }],
  ['its own service under another engine ID', ownedBy('other', 'own'), { yieldsToOtherEngines: true }],
  ['a service with its default ID', {}, { hasDefaultId: true, yieldsToOtherEngines: true }],
  ["another engine's service with its default ID, on the first engine", ownedBy('b', 'b'), { hasDefaultId: true }],
  ['a service with its name, address and port', sameEndpoint, {}],
  ['a service with its name and port, with -cleanup', { name: 'web', port: 8080 }, { isCleanupEnabled: true }],
])('a container may replace %s', (_, fields, context) => {
  expect(mayWrite({ service: registered(fields) }, context)).toBe(true);
});

test.each<[string, Partial<RegisteredService>, Context]>([
  ['a service from a file', { ...sameEndpoint, ...ownedBy('own', 'own'), isFromFile: true }, { hasDefaultId: true }],
  ["another engine's service", ownedBy('b', 'b'), {}],
  ["the first engine's service", ownedBy('b', 'b'), { hasDefaultId: true, yieldsToOtherEngines: true }],
  ['a service with another name', { ...sameEndpoint, name: 'db' }, { isCleanupEnabled: true }],
  ['a service with another port', { ...sameEndpoint, port: 1 }, { isCleanupEnabled: true }],
  ['a service with another address', { ...sameEndpoint, address: '192.0.2.9' }, {}],
  ['a service whose port a label imitates', sameEndpoint, { hasOwnPort: false, isCleanupEnabled: true }],
  ['a service whose address a label imitates', sameEndpoint, { hasOwnAddress: false }],
])('a container may not replace %s', (_, fields, context) => {
  expect(mayWrite({ service: registered(fields) }, context)).toBe(false);
});

test.each([
  ['its own service', 'web-1', true],
  ['its own service under an earlier spelling', 'WEB-1', true],
  ['another service', 'db', false],
  ['the node', '', false],
])('a container may use a check ID that belongs to %s (%j): %s', (_, serviceId, isAllowed) => {
  const caseVariants = [registered({ id: 'WEB-1', ...ownedBy('own', 'own') })];
  expect(mayWrite({ caseVariants, checks: new Map([[checkId, serviceId]]) })).toBe(isAllowed);
});

test.each<[string, boolean, Context, boolean]>([
  ['has its default ID', false, { hasDefaultId: true }, true],
  ['holds its address and port', true, {}, true],
  ['holds another value', false, {}, false],
  ['holds an address that a label imitates', true, { hasOwnAddress: false }, false],
  ['holds a port that a label imitates', true, { hasOwnPort: false }, false],
])('a foreign key that %s is overwritten only if it is a leftover', (_, hasSameValue, context, isAllowed) => {
  expect(keyConflictOf({ ...desired, ...context }, { key: 'k', hasSameValue }) === undefined).toBe(isAllowed);
});

test('the command in the note about a conflict has the ID as one shell word', () => {
  const holders = { service: registered({ id: 'billing api $(id)' }), checks: new Map() };
  expect(conflictOf({ ...desired, hasDefaultId: false }, holders, writer)).toContain(
    `run "portolan services deregister -id='billing api $(id)'"`,
  );
});

test('the command in the note about a conflict escapes the control characters of an ID', () => {
  const holders = { service: registered({ id: 'a\rb' }), checks: new Map() };
  expect(conflictOf({ ...desired, hasDefaultId: false }, holders, writer)).toContain(
    String.raw`run "portolan services deregister -id=a$'\x0d'b"`,
  );
});

test.each<[Partial<IdOwners>, RegExp]>([
  [{ service: registered({ isFromFile: true }) }, /by a service from a configuration file; .* on the container$/],
  [{ service: registered(ownedBy('b', 'b')) }, /by a container on another Docker daemon; .*, or run /],
  [{ caseVariants: [registered({ id: 'WEB-1' })] }, /differs only in case from the ID of service WEB-1;/],
  [{ checks: new Map([[checkId, '']]) }, /by the node;/],
  [{ checks: new Map([[checkId, 'db']]) }, /by service db;/],
])('the note about a conflict names the owner, and a command only if it can help (%#)', (holders, note) => {
  expect(conflictOf(desired, { service: undefined, checks: new Map(), ...holders }, writer)).toMatch(note);
});

test('a key that does not exist is no conflict', () => {
  expect(keyConflictOf(desired, undefined)).toBeUndefined();
});
