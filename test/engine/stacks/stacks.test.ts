// Starts realistic Compose files unchanged with `docker compose up`. The expected.yaml next to each file contains the
// `explain` output for every service, and the addresses and responses for every DNS name.
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { buildSkipReason } from '../../helpers/engine/images/base-images.ts';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { StackEngine, type StackState } from './stack-engine.ts';

const skip = (engineSkipReason({ own: true }) ?? (await buildSkipReason())) !== undefined;
/** The timeout of each stack on a busy machine, in ms. */
const limitMs = 120_000;

const folders = (await readdir(import.meta.dirname, { withFileTypes: true }))
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name);

describe.skipIf(skip)('realistic Compose files', { timeout: limitMs }, () => {
  let engine: StackEngine;

  beforeAll(async () => {
    engine = await StackEngine.start();
  }, limitMs);

  afterAll(async () => {
    await engine?.close();
  });

  test.each(folders)('the stack %s is registered as its expected.yaml describes', async (folder) => {
    const expected = parse(await readFile(join(import.meta.dirname, folder, 'expected.yaml'), 'utf8')) as StackState;
    const stack = await engine.up(join(import.meta.dirname, folder));
    try {
      expect(await stack.settled(expected)).toEqual(expected);
    } finally {
      await stack.down();
    }
  });
});
