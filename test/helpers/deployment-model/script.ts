/** Runs a deployment in the model, with the rounds of deploy/application.sh and a real planner. */
import type { Plan } from '../../../src/deployment/plans/plan.ts';
import type { Request } from '../../../src/deployment/input/situation.ts';
import type { Planner, Programs } from './programs.ts';
import { hostSections, inputSections } from './report.ts';
import { type Acquisition, Command, type Steps } from './steps/command.ts';
import { containerSteps } from './steps/containers.ts';
import { contentsSteps } from './steps/contents.ts';
import { imageSteps } from './steps/images.ts';
import { pathSteps } from './steps/paths.ts';
import { preparationSteps } from './steps/preparation.ts';
import { CommandFailure, type World } from './world.ts';

export interface Outcome {
  /** The planner's refusals, or the script's error. The exit code is 0 if there is none. */
  readonly errors: readonly string[];
  /** The plan that the user sees. It is undefined after a refusal, and defined if only the verification has failed. */
  readonly plan: Plan | undefined;
  readonly acquisitions: readonly Acquisition[];
  /** The sentences that the planner adds to the last line. */
  readonly reservations: readonly string[];
}

const modeledSteps: Steps = {
  ...preparationSteps,
  ...imageSteps,
  ...pathSteps,
  ...contentsSteps,
  ...containerSteps,
  qualify_result: ({ reservations }, _host, text) => void reservations.push(text),
};

/** These steps wait, test, prepare for a failure, or change something that the model does not have. */
const ignoredSteps: ReadonlySet<string> = new Set(
  `advise await check_paths check_ports commit connect create_mount_points drain fail_early keep limit_restarts
  normalize_context observe on_return reload_proxies remove_networks require run_hook set_networks set_restart
  tolerate`.split(/\s+/),
);

/** Matches the sections that the verification takes from the first report. */
const reusedSection = /^### (?:copies|path|data) /;

const defaults: Request = {
  service: undefined,
  hosts: [],
  confirmedVolumes: [],
  forcesRecreation: false,
  isStrict: false,
};

class Refusal extends Error {
  readonly reasons: readonly string[];

  constructor(reasons: readonly string[]) {
    super(reasons.join('\n'));
    this.reasons = reasons;
  }
}

/** Runs `deploy`, or `rollout` or `remove` if the options say so, and changes the world accordingly. */
export function deploy(world: World, { script, planner }: Programs, options: Partial<Request> = {}): Outcome {
  const command = new Command(world, script);
  const request = { ...defaults, ...options };
  const input = inputSections(world, script);
  const examineHosts = (): string[] => world.hosts.flatMap((host) => hostSections(host, script));
  let sections = examineHosts();

  function run(makePlan: Planner['planDeployment']): Plan {
    const plan = makePlan([...input, ...sections, '### end'].join(''), request);
    if (plan.refusals.length > 0) throw new Refusal(plan.refusals);
    for (const [kind, ...words] of plan.steps) sections.push(runStep(command, kind, words.map(String)));
    return hasStep(plan, 'complete_round') ? run(makePlan) : plan;
  }

  const { acquisitions, reservations } = command;
  let plan: Plan | undefined;
  try {
    run(planner.planPreparation);
    if (needsDerivation(command, request)) run(planner.planDerivation);
    plan = run(planner.planDeployment);
    if (hasStep(plan, 'begin')) {
      sections = [...examineHosts(), ...sections.filter((each) => reusedSection.test(each))];
      run(planner.planVerificationPreparation);
      run(planner.planVerification);
    }
    return { errors: [], plan, acquisitions, reservations };
  } catch (error) {
    if (!(error instanceof Refusal || error instanceof CommandFailure)) throw error;
    return { errors: error instanceof Refusal ? error.reasons : [error.message], plan, acquisitions, reservations };
  } finally {
    for (const cleanUp of command.cleanups) cleanUp();
  }
}

const hasStep = ({ steps }: Plan, kind: string): boolean => steps.some((step) => step[0] === kind);

const needsDerivation = ({ file }: Command, { removal }: Request): boolean =>
  removal !== 'application' && ('x-portolan' in file || /\d\/private/.test(JSON.stringify(file)));

function runStep(command: Command, kind: string, words: readonly string[]): string {
  if (!command.script.steps.has(kind)) throw new Error(`The plan has the step ${kind}, which the script lacks.`);
  if (ignoredSteps.has(kind)) return '';
  const step = modeledSteps[kind];
  if (step === undefined) throw new Error(`The model lacks the step ${kind}.`);
  return step(command, ...words) ?? '';
}
