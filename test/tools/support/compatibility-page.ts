/**
 * Reads program versions from docs/reference/compatibility.md, and the ACL policies that it links, so that the suite
 * tests exactly what is documented.
 */
import { readFileSync } from 'node:fs';

const path = 'docs/reference/compatibility.md';
const page = readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');

export function documentedPolicy(name: string): string {
  return readFileSync(new URL(`../../../deploy/policies/${name}.hcl`, import.meta.url), 'utf8');
}

/** Returns the version in the table row of a program. */
export function documentedVersion(program: string): string {
  const found = new RegExp(`^\\| \\[${program}\\]\\(\\S+\\) \\| ([\\d.]+) \\|`, 'm').exec(page)?.[1];
  if (found === undefined) throw new Error(`${path} has no version of ${program}`);
  return found;
}
