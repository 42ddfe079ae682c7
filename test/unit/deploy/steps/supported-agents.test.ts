// Tests the refusal of a cluster that has an agent older than the previous release.
import { expect, test } from 'vitest';
import { ownVersion, previousVersion } from '../../../helpers/releases.ts';
import { expectExit, useFakeHost } from './fake-host.ts';

const run = useFakeHost();

const portolan = (version: string): string =>
  `acls=1,build=1.8.7:portolan,dc=dc1,portolan_version=${version},role=node`;
/** Each member is its name, status and tags. */
const listing = (...members: readonly (readonly [string, string, string])[]) => {
  const rows = members.map(([name, status, tags]) => `${name}  10.0.0.12:8301  ${status}  ${tags}`);
  return { 'a agent *members -detailed': `echo '${['Node  Address  Status  Tags', ...rows].join('\n')}'` };
};
const deploy = `for part in share_connections find_hosts find_planner_hosts acquire_lock choose_planner examine; do
    eval "$part() { record $part; }"
  done
  agents=(a); lock_and_examine`;

test('the oldest accepted agent is the previous release', async () => {
  expect((await run('echo "0.$oldest_agent_minor"')).output).toBe(previousVersion.replace(/\.\d+$/, ''));
});

test.each([
  ['alive', portolan(previousVersion)],
  ['alive', portolan(ownVersion)],
  ['alive', portolan('0.100.0-rc.1')],
  ['alive', portolan('1.0.0')],
  ['alive', portolan('10.2.0')],
  ['alive', 'build=1.8.7:0123abcd,dc=dc1,role=consul'],
  ['alive', 'build=0.9.3:0123abcd,team=shop:portolan'],
  ['failed', portolan('0.9.0')],
  ['left', portolan('0.9.0')],
])('a deployment continues beside a member that is %s, with the tags %s', async (status, tags) => {
  const result = await run(deploy, listing(['b', status, tags]));
  expect([result.status, result.calls.at(-1)]).toEqual([0, 'examine']);
});

test('a deployment names the older agents and the remedy, and takes no lock', async () => {
  const members = listing(
    ['b', 'alive', portolan('0.9.12')],
    ['c', 'alive', portolan(previousVersion)],
    ['d', 'alive', portolan('0.2.0')],
    ['e', 'alive', 'build=1.8.7:portolan,dc=dc1'],
  );
  const result = await run(deploy, members);
  expectExit(result, 1, 'the agents on b d e are older than');
  expect(result.output).toMatch(/Use Portolan \S+ to upgrade them first.*'docker kill portolan'.*'cluster.sh upgrade'/);
  expect(result.calls).not.toContain('acquire_lock');
});

test('a deployment leaves an agent that cannot list the members to the examination', async () => {
  const result = await run(deploy, { 'a agent *members -detailed': 'echo No cluster leader >&2; false' });
  expect([result.status, result.calls.at(-1)]).toEqual([0, 'examine']);
});
