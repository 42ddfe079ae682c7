/**
 * The table of the intended differences between releases. Any other difference is a fault. A row may depend on a service's
 * nature and on what the file states, but must not repeat how the planner infers a nature.
 */
import type { Version } from '../../../helpers/deployment-model/programs.ts';
import { allReleases } from '../../../helpers/releases.ts';
import {
  anyReplacement,
  definitionOf,
  exitsRepeatedly,
  hasData,
  hasImage,
  hasPolicy,
  isAuxiliaryImage,
  isBuildable,
  isChange,
  isConfirmed,
  isDatabase,
  isGuessedCall,
  isLiftedRefusal,
  isNewRefusal,
  keepsBorrowedMounts,
  keepsImage,
  keepsUndeclaredMount,
  confirmsService,
  declaresSharedData,
  hasShareableData,
  isRecognizableDatabase,
  namesDatabaseFiles,
  natureOf,
  startsSecondServer,
  namesSkippedBuild,
  namesSharedPath,
  notReady,
  otherProject,
  secondServer,
  overlap,
  preventsLoss,
  recreation,
  runsOwnBuild,
  startsFirst,
  statesPolicy,
  stopFirst,
  usersOfImage,
  warns,
} from './conditions.ts';
import type { Difference } from './differences.ts';

export interface Row {
  /** The release that has introduced the difference. After a release, its number replaces `checkout`. */
  readonly since: Version;
  readonly reason: string;
  readonly matches: (found: Difference) => boolean;
}

const copy = /\/portolan-files\//;
const effectOfConfirmation =
  /^(?:The deployment also has this effect: |The next plan also examines |A confirmation for \S+ would also replace )/;

const stopsFirstInstead = (found: Difference): boolean =>
  isChange(found, 'method', overlap, anyReplacement) &&
  startsFirst(found) &&
  warns(found, `${found.service} stops before its new version starts`);

export const rows: readonly Row[] = [
  {
    since: '0.6.0',
    reason: 'A writable relative path is accepted, as data or as a copy.',
    matches: (found) => isLiftedRefusal(found, /a writable path is never copied to a host/),
  },
  {
    since: '0.6.0',
    reason:
      'The role of a writable path also applies to its readers, and --confirm-volumes makes a tracked one a copy.',
    matches: (found) =>
      (isChange(found, 'mounts', /^\/home\//, copy) && isConfirmed(found)) ||
      (namesSharedPath(found) &&
        (isChange(found, 'mounts', copy, /:ro$/) ||
          isLiftedRefusal(found, /which does not exist$/) ||
          isNewRefusal(found, / on another host|local database|was copied for/) ||
          (isNewRefusal(found, /would get a copy/) && isConfirmed(found)))),
  },
  {
    since: '0.6.0',
    reason: 'A call that only a variable or a command suggests is a guess, so its obstacle only warns.',
    matches: isGuessedCall,
  },
  {
    since: '0.6.0',
    reason: 'A present image is pulled only when its pull_policy makes "docker compose up" pull it.',
    matches: (found) =>
      (isLiftedRefusal(found, / cannot pull /) ||
        (isChange(found, 'acquisition', 'pull', 'none') && hasImage(found))) &&
      hasPolicy(found, 'missing', 'if_not_present', 'daily', 'refresh'),
  },
  {
    since: '0.6.0',
    reason: 'A host gets the image of a hook or of a mount before any change, and the command stops if it cannot.',
    matches: (found) =>
      (isNewRefusal(found, / lacks the image /) ||
        isLiftedRefusal(found, / lacks the image /) ||
        isChange(found, 'acquisition', 'none', 'pull')) &&
      isAuxiliaryImage(found),
  },
  {
    since: '0.6.0',
    reason: 'As with Compose, a failed pull is no error for a service that can be built.',
    matches: (found) =>
      ((isLiftedRefusal(found, / cannot pull /) && hasPolicy(found, 'always')) ||
        isLiftedRefusal(found, / could not be pulled /)) &&
      isBuildable(found),
  },
  {
    since: '0.6.0',
    reason:
      'With a pull_policy, no build replaces the image of a service with data, a pulled or loaded one, or one that does not run. The last line says so.',
    matches: (found) =>
      isChange(found, 'acquisition', 'build', 'none') &&
      statesPolicy(found) &&
      namesSkippedBuild(found) &&
      (!runsOwnBuild(found) || usersOfImage(found).some((service) => hasData({ ...found, service }))),
  },
  {
    since: '0.6.0',
    reason:
      'A service with data keeps its old containers for a return, if its image stays or the file asks for a rollback.',
    matches: (found) =>
      isChange(found, 'method', recreation, stopFirst) &&
      hasData(found) &&
      (keepsImage(found) || definitionOf(found).deploy?.update_config?.failure_action === 'rollback'),
  },
  {
    since: '0.6.0',
    reason: '"order: start-first" takes effect, except for a recognizable database.',
    matches: (found) =>
      isChange(found, 'method', anyReplacement, overlap) &&
      startsFirst(found) &&
      !(isRecognizableDatabase(found) && hasData(found)),
  },
  {
    since: '0.6.0',
    reason: 'A container that starts first does not inherit a copy that the file has removed from a VOLUME path.',
    matches: (found) => isChange(found, 'mounts', copy, /^a new volume:/) && startsFirst(found),
  },
  {
    since: '0.6.0',
    reason: 'A service with pre_start is recreated in place, because Compose runs the hook only then.',
    matches: (found) => isChange(found, 'method', anyReplacement, recreation) && 'pre_start' in definitionOf(found),
  },
  {
    since: '0.6.0',
    reason:
      'A service whose default route is on macvlan gets no resolver, and calls across hosts are refused, because both would use the LAN.',
    matches: (found) =>
      isNewRefusal(found, /because the network lan has the default route/) ||
      (found.aspect === 'additions' &&
        definitionOf(found).networks?.['lan']?.gw_priority !== undefined &&
        found.before === 'dns=172.17.0.1' &&
        found.after === 'none'),
  },
  {
    since: '0.7.0',
    reason: 'A database stops first despite "order: start-first".',
    matches: (found) => stopsFirstInstead(found) && isDatabase(found) && hasData(found),
  },
  {
    since: '0.7.0',
    reason:
      'An application with uploads can look like an unknown database. It then stops first too, unless it has x-shared-data, which the warning names.',
    matches: (found) =>
      stopsFirstInstead(found) &&
      hasShareableData(found) &&
      !declaresSharedData(found) &&
      warns(found, 'x-shared-data'),
  },
  {
    since: '0.7.0',
    reason:
      "A database does not start on the data of another project's database without --confirm-volumes, and never on that of one that runs under its former name.",
    matches: (found) =>
      namesDatabaseFiles(found) &&
      (isNewRefusal(found, /^db2 .* while db still does/) ||
        (isNewRefusal(found, otherProject) && !confirmsService(found))),
  },
  {
    since: '0.7.0',
    reason: 'A task does not start a second server on the data of a database.',
    matches: (found) => isNewRefusal(found, secondServer) && startsSecondServer(found),
  },
  {
    since: '0.7.0',
    reason: 'The command waits for an unchanged container that has restarted.',
    matches: (found) =>
      isChange(found, 'method', 'unchanged', 'unchanged, wait until it is healthy') && exitsRepeatedly(found),
  },
  {
    since: '0.7.0',
    reason: 'A release that keeps crashing fails the command, also between two crashes.',
    matches: (found) => isNewRefusal(found, notReady) && natureOf(found) === 'crashing release',
  },
  {
    since: '0.7.0',
    reason: 'A worker that exits with 0 after each batch is ready.',
    matches: (found) => isLiftedRefusal(found, notReady) && natureOf(found) === 'batch worker',
  },
  {
    since: '0.7.0',
    reason: 'Without strict mode, a running image that the project has built is built again despite its pull_policy.',
    matches: (found) =>
      isChange(found, 'acquisition', 'none', 'build') &&
      !found.scenario.options.isStrict &&
      found.scenario.options.builds !== false &&
      statesPolicy(found) &&
      runsOwnBuild(found) &&
      !(isRecognizableDatabase(found) && hasData(found)),
  },
  {
    since: '0.7.0',
    reason: 'Without strict mode, a pre_start hook that could not reach another host only warns.',
    matches: (found) =>
      isLiftedRefusal(found, /^The pre_start hook /) && !found.scenario.options.isStrict && warns(found, 'pre_start'),
  },
  {
    since: '0.7.0',
    reason: 'With the new script, a plan is refused if a relative path would hide files that only a host has.',
    matches: (found) => found.results[1].script.steps.has('list_contents') && preventsLoss(found),
  },
  {
    since: '0.7.0',
    reason: 'With the new script, a task is refused too if a copy would take the place of files that only a host has.',
    matches: (found) =>
      found.results[1].script.steps.has('list_contents') &&
      found.scenario.task !== undefined &&
      isNewRefusal(found, /would get a copy of \S+ instead\. Only the host has /),
  },
  {
    since: '0.7.0',
    reason: 'In strict mode, remove and rollout refuse a file whose hosts are all outside the cluster.',
    matches: ({ after, scenario: { change, options } }) =>
      after.startsWith('The file may be meant for another cluster') &&
      change === 'hosts of another cluster' &&
      options.isStrict === true &&
      options.hosts === undefined,
  },
  {
    since: '0.8.0',
    reason: 'With x-shared-data, "order: start-first" takes effect for any service but a recognizable database.',
    matches: (found) =>
      isChange(found, 'method', anyReplacement, overlap) &&
      startsFirst(found) &&
      declaresSharedData(found) &&
      !isRecognizableDatabase(found),
  },
  {
    since: '0.8.0',
    reason: 'A task that starts no second server of a database is accepted.',
    matches: (found) => isLiftedRefusal(found, secondServer) && !startsSecondServer(found),
  },
  {
    since: '0.8.0',
    reason: 'For a recognizable database, --confirm-volumes lets a task with a command start a second server.',
    matches: (found) =>
      isLiftedRefusal(found, secondServer) &&
      confirmsService(found) &&
      found.scenario.task!.words.length > 0 &&
      warns(found, 'a second server'),
  },
  {
    since: '0.8.0',
    reason: "Two projects may share what is not a database's data.",
    matches: (found) => isLiftedRefusal(found, otherProject) && !namesDatabaseFiles(found),
  },
  {
    since: '0.8.0',
    reason:
      'A second server of an unknown database causes a warning instead of a refusal, and none with x-shared-data.',
    matches: (found) =>
      (isLiftedRefusal(found, secondServer) || isLiftedRefusal(found, / still does\./)) &&
      natureOf(found) === 'unknown database' &&
      (declaresSharedData(found) || warns(found, 'a second server') || warns(found, ' still does.')),
  },
  {
    since: '0.8.0',
    reason: 'A worker that recycles itself does not fail a command.',
    matches: (found) => isLiftedRefusal(found, notReady) && natureOf(found) === 'recycling worker',
  },
  {
    since: '0.8.0',
    reason:
      'As with Compose, a new container inherits the mount at a VOLUME path that the file leaves without a source.',
    matches: (found) =>
      (isLiftedRefusal(found, /^\S+ on \S+ keeps /) ||
        isChange(found, 'mounts', /^a new volume:/, /./) ||
        isChange(found, 'method', anyReplacement, /^(?:recreate in place|stop, try, then replace)$/)) &&
      keepsUndeclaredMount(found),
  },
  {
    since: '0.9.0',
    reason: 'A service with volumes_from can be deployed again, because it keeps the volumes that it borrows.',
    matches: (found) => isLiftedRefusal(found, /would no longer mount it/) && keepsBorrowedMounts(found),
  },
  {
    since: '0.9.0',
    reason: 'A plan that is refused for another reason also names what a confirmation would allow.',
    matches: (found) =>
      isNewRefusal(found, effectOfConfirmation) &&
      found.results[1].errors.some((error) => !effectOfConfirmation.test(error)),
  },
];

/** Returns the rows of the releases after `earlier`, up to and including `later`. */
export function rowsBetween(earlier: Version, later: Version): readonly Row[] {
  const versions: readonly Version[] = [...allReleases, 'checkout'];
  const included = versions.slice(versions.indexOf(earlier) + 1, versions.indexOf(later) + 1);
  return rows.filter(({ since }) => included.includes(since));
}
