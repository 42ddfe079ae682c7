/** Derives the registrator's defaults and the flags of `portolan registrator` from the keys of its block. */
import { parseGoDurationMs } from '../codec/index.ts';
import type { RegistratorConfig } from './config.ts';
import type { Key } from './keys/key-types.ts';
import { splitPath } from './keys/paths.ts';
import { registratorKeys } from './keys/registrator.ts';

/** The rows whose fields are part of {@link RegistratorConfig}, each with its key and the name of its field. */
export const registratorSettings = Object.entries<Key>(registratorKeys).flatMap(([key, row]) => {
  if (row.field === undefined) return [];
  const [[block], field] = splitPath(row.field);
  return block === 'registrator' && !row.isComputed ? [{ ...row, key, field: field as keyof RegistratorConfig }] : [];
});

export const registratorDefaults = Object.fromEntries([
  ['enabled', false],
  ...registratorSettings.map(({ field, default: value }) => [
    field,
    field.endsWith('Ms') ? parseGoDurationMs(value as string) : value,
  ]),
]) as RegistratorConfig;
