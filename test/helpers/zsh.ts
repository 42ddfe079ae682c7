import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

/** The program that runs its argument as if it were pasted into an interactive zsh. */
export const pasteIntoZsh = join(import.meta.dirname, 'paste-into-zsh.sh');

/** In CI, a missing zsh fails the tests instead of skipping them. */
export function shouldTestZsh(): boolean {
  if (process.env['CI'] === 'true' || spawnSync('zsh', ['--version']).status === 0) return true;
  console.warn('The tests of pasted commands are skipped. Install zsh to run them.');
  return false;
}
