/**
 * Sizes and seeds of randomized tests. The default sizes are small; `npm run test:soak` selects the full ones.
 * PORTOLAN_SEEDS, PORTOLAN_FUZZ and similar variables set a size directly, and PORTOLAN_SEED repeats one seed.
 */
const { env } = process;

export const isSoak = env['PORTOLAN_SOAK'] === 'true';

/** A whole number from the environment. @throws Error when it is none */
export function countFrom(name: string, standard: number): number {
  const text = env[name];
  if (text === undefined || text === '') return standard;
  const count = Number(text);
  if (!Number.isSafeInteger(count) || count < 0) throw new Error(`${name}=${text}: expected a whole number`);
  return count;
}

/** The seed of a test that takes one. */
export const seedOr = (standard: number): number => countFrom('PORTOLAN_SEED', standard);

/** Whether PORTOLAN_SEED names the only seed to be run. */
export const isOneSeed = (env['PORTOLAN_SEED'] ?? '') !== '';

/** The seeds of a test that is repeated with many. */
export function seedsOf({ quick, soak }: { readonly quick: number; readonly soak: number }): readonly number[] {
  if (isOneSeed) return [seedOr(0)];
  const count = countFrom('PORTOLAN_SEEDS', isSoak ? soak : quick);
  return Array.from({ length: count }, (_, at) => at + 1);
}
