import { expect } from 'vitest';
import { plan, type Sample } from './sample.ts';

/** Expects a refusal with a text, which a confirmation for the service turns into a warning. */
export function expectGuarded(
  sample: Sample,
  service: string,
  text: string,
  planner: (sample: Sample) => ReturnType<typeof plan> = plan,
): void {
  expect(planner(sample)).toMatchObject({ refusal: expect.stringContaining(text), steps: [] });
  expect(planner({ ...sample, confirm: [service] })).toMatchObject({
    refusal: '',
    warning: expect.stringContaining(text),
  });
}
