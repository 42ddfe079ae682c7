// Tests the tags of a store's image, and the failures of pulls, builds and copies.
import { expect, test } from 'vitest';
import { callsWith, expectExit, useFakeHost } from './fake-host.ts';

const run = useFakeHost();

const images = 'postgres:17 sha256:kept sha256:initial';
const tags = { '* tag *': 'true', '* rmi *': 'true' };

test('a shared tag names the kept image during the command, and the initial image afterwards', async () => {
  const result = await run(
    `step_keep_images a ${images}; step_tag_kept_images a ${images}; restore_tags; restore_tags`,
    tags,
  );
  expect(result.calls).toEqual([
    'a tag sha256:kept portolan-kept-shop:kept',
    'a tag sha256:initial portolan-kept-shop:initial',
    'a tag sha256:kept postgres:17',
    'a tag sha256:initial postgres:17',
    'a rmi portolan-kept-shop:initial',
    'a rmi portolan-kept-shop:kept',
  ]);
});

test('a failed command restores all tags on all hosts, although their images are in use', async () => {
  const script = `trap clean_up EXIT; step_keep_images a ${images} redis:7 sha256:1 sha256:2; step_keep_images b ${images}; false`;
  const { status, output, calls } = await run(script, { ...tags, '* rmi *': 'false' });
  expect([status, output]).toEqual([1, '']);
  expect(calls.filter((call) => !call.includes('portolan-kept'))).toEqual([
    'a tag sha256:initial postgres:17',
    'a tag sha256:2 redis:7',
    'b tag sha256:initial postgres:17',
  ]);
});

test('an image keeps its temporary tag if its own cannot be restored', async () => {
  const result = await run(`step_keep_images a ${images}; restore_tags`, { '* postgres:17': 'false', ...tags });
  expectExit(result, 0, 'may now stand for another image');
  expect(callsWith(result, 'rmi')).toEqual([]);
});

test.each([
  [`step_keep_images a ${images}`, 'a tag sha256:kept *'],
  [`step_tag_kept_images a ${images}`, 'a tag *'],
  ['step_pull a web:1 web', '* pull --quiet --policy=always web'],
  ['mkdir scratch/pull-advice; step_pull a web:1 web', '* pull *'],
  ['step_pull_or_build a web:1 web', 'a compose *'],
  ['step_find_images a initial web:1', 'a *'],
  ['step_list_built_images a web', 'a image ls *'],
  ['step_inspect_images a web:1', 'a image inspect *'],
  ['step_copy_image a b sha256:1 sha256:1', 'a load *'],
  ['step_provide_image a web:1 never', 'a image inspect *'],
  ['step_provide_image a web:1 pull', 'a *'],
])('"%s" fails if "%s" fails', async (step, call) => {
  expect((await run(`printed='image: web:1'; ${step}`, { [call]: 'false', '*': 'true' })).status).toBe(1);
});

test('after an optional pull has failed, the other images are pulled and the failure is reported', async () => {
  const result = await run('step_try_pull a images web db', { '* pull * web*': 'false', '* pull * db': 'true' });
  expectExit(result, 0, 'the pull for web failed');
  expect(result.output.match(/^###.*/gm)).toEqual(['### failed-pull a web']);
});

test('a copy transfers one tag from the source host', async () => {
  const result = await run('step_copy_image a b web sha256:1; gzip -d <loaded', {
    'a tag sha256:1 web': 'false',
    'b save web:latest': 'echo layers',
    'a load *': 'cat >loaded',
    ...tags,
  });
  expectExit(result, 0, 'layers');
  expect(result.calls.at(-1)).toBe('a tag web:latest web:latest');
});

test('a missing image keeps its position in the report', async () => {
  const result = await run('step_find_images a initial web db', {
    'a image inspect * web*': 'false',
    'a image inspect * db': 'echo found',
  });
  expect(result.output).toBe('### initial-images a web db\nnull\nfound');
});
