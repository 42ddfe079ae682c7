/** The installation page's commands for an agent on a bridge. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from '../../helpers/engine/images/base-images.ts';
import { commandBlocks } from '../../helpers/manual-blocks.mjs';

const page = readFileSync(join(repository, 'docs/installation.md'), 'utf8');
const lines = commandBlocks(page.split('### An agent on a bridge\n')[1]!)[0]!.code.trim().split('\n');

export const createNetwork = lines[0]!;
export const runWithSecret = lines.slice(1).join('\n');
export const runWithoutSecret = lines.slice(2).join('\n');
