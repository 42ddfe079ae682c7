/** Decides which proxies may be restarted if they cannot reload. */
import { takesPrecautions } from '../decisions/severity.ts';
import type { Situation } from '../input/situation.ts';
import type { Step } from '../script/step.ts';
import type { Action } from './action.ts';

/** A shared network does not show that a proxy calls the service, but its `depends_on` does. */
export function withRestartLimit(situation: Situation, { site, steps }: Action): readonly Step[] {
  if (takesPrecautions(situation)) return steps;
  const dependents = [...situation.project.services.values()]
    .filter(({ dependencies }) => dependencies.some(({ name }) => name === site.service.name))
    .map(({ name }) => name);
  return steps.flatMap((step): Step[] =>
    step[0] === 'set_networks' ? [step, ['limit_restarts', ...dependents]] : [step],
  );
}
