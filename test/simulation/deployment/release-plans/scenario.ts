/** Turns a seed into the moment before a deployment: an application, its history on the hosts, one change and a command. */
import type { Request } from '../../../../src/deployment/input/situation.ts';
import { startWithPlainCompose } from '../../../helpers/deployment-model/compose.ts';
import type { Programs } from '../../../helpers/deployment-model/programs.ts';
import { deploy, type Outcome } from '../../../helpers/deployment-model/script.ts';
import type { World } from '../../../helpers/deployment-model/world.ts';
import { FuzzRandom } from '../../../helpers/fuzz/fuzz.ts';
import { contextOf, generateApplication } from './application.ts';
import { type ChangeName, changes } from './changes.ts';
import { type Context, hostNames } from './service-keys.ts';

type Event = 'deployment' | 'plain Compose' | 'removal' | 'stop' | 'reverted release';

export interface Scenario {
  readonly seed: number;
  readonly history: readonly Event[];
  readonly change: ChangeName;
  readonly options: Partial<Request>;
  readonly world: World;
}

/** The histories that are listed several times are more likely. */
const histories: readonly (readonly Event[])[] = [
  [],
  ['deployment'],
  ['deployment'],
  ['deployment'],
  ['deployment'],
  ['plain Compose'],
  ['plain Compose'],
  ['plain Compose', 'stop'],
  ['plain Compose', 'deployment'],
  ['plain Compose', 'deployment', 'removal'],
  ['deployment', 'removal'],
  ['deployment', 'stop'],
  ['deployment', 'reverted release'],
];

/** The time since the last event, in ms. One is within the intervals of the pull policies, and one is beyond them. */
const pausesMs = [3_600_000, 7 * 86_400_000];
const checkoutOnHost = '/opt/shop';

/** @param release The release that the user has had until now. The scenario uses only its options. */
export function generateScenario(seed: number, release: Programs): Scenario {
  const random = new FuzzRandom(seed);
  const hasImageOptions = release.script.reportVersion >= 4;
  const isStrict = random.chance(0.5) && hasImageOptions;
  const run = (world: World, options?: Partial<Request>): Outcome => deploy(world, release, { isStrict, ...options });
  const history = random.pick(histories);
  let world = generateApplication(random);
  // A user who has deployed has a file that the release accepts. The other histories also cover refused files.
  const startsDeployed = history[0] === 'deployment';
  if (startsDeployed) while (run(world).errors.length > 0) world = generateApplication(random);
  writeData(world);

  const names = Object.keys(world.workstation.file.services);
  const context = contextOf(random, names, random.pick(names));
  for (const event of history.slice(startsDeployed ? 1 : 0)) {
    apply(event, world, context, (options) => run(world, options));
    writeData(world);
  }
  world.nowMs += random.pick(pausesMs);
  // A shared variable replaces every service, so it shows the most of a plan.
  const change = random.chance(0.2) ? 'shared variable' : random.pick(Object.keys(changes) as ChangeName[]);
  changes[change](world, context);
  if (random.chance(0.5)) writeData(world);
  const service = Object.keys(world.workstation.file.services)[names.indexOf(context.name)]!;
  return { seed, history, change, world, options: { isStrict, ...generateOptions(random, service, hasImageOptions) } };
}

function apply(event: Event, world: World, context: Context, run: (options?: Partial<Request>) => void): void {
  const { workstation, hosts } = world;
  switch (event) {
    case 'deployment':
      return run();
    case 'removal':
      return run({ removal: 'application' });
    case 'plain Compose': {
      const directory = context.random.pick([checkoutOnHost, workstation.directory]);
      for (const path of ['uploads', 'site'].filter(() => context.random.chance(0.4)))
        hosts[0]!.files.write(`${directory}/${path}/library`, 'only on the host');
      return startWithPlainCompose(world, hosts[0]!, directory);
    }
    case 'stop':
      for (const container of hosts.flatMap((host) => host.containersOf(context.name))) container.status = 'exited';
      return;
    case 'reverted release': {
      const { file } = workstation;
      changes['source and tag'](world, context);
      run();
      workstation.file = file;
    }
  }
}

/** Each container writes a file into each of its writable directories. */
function writeData(world: World): void {
  for (const host of world.hosts) {
    for (const mount of host.containers.flatMap(({ mounts }) => mounts)) {
      const path = host.pathOf(mount);
      if (mount.isWritable && !host.files.isFile(path))
        host.files.write(`${path}/written-on-${host.name}`, String(world.tick()));
    }
  }
}

function generateOptions(random: FuzzRandom, service: string, hasImageOptions: boolean): Partial<Request> {
  const commands: readonly Partial<Request>[] = [
    { service },
    { service, forcesRecreation: true },
    { service, hosts: [random.pick(hostNames)] },
    { removal: 'orphans' },
    { removal: 'application' },
    { forcesRecreation: true },
    { confirmedVolumes: [service] },
  ];
  const imageOptions: readonly Partial<Request>[] = [
    { builds: true },
    { builds: false },
    { pull: 'always' },
    { pull: 'missing' },
    { pull: 'never' },
  ];
  return {
    ...(random.chance(0.5) && random.pick(commands)),
    ...(hasImageOptions && random.chance(0.15) && random.pick(imageOptions)),
  };
}
