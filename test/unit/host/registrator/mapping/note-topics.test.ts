// Tests that the notes which readers treat specially have a topic, so that no reader needs to recognize their wording.
import { expect, test } from 'vitest';
import { host } from '../reconcile/simulated-host.ts';

test.each<[Readonly<Record<string, string>>, string[], string[]]>([
  [{ SERVICE_NAEM: 'web' }, [], ['misspelledName']],
  [{ SERVICE_NAME_80: 'web' }, [], ['misspelledName']],
  [{ SERVIEC_NAME: 'web' }, [], ['misspelledName']],
  [{ SERVIEC_TAGS: 'web' }, [], []],
  [{ SERVICE_TAG: 'web', other_name: 'web' }, [], []],
  [{ project: 'other' }, ['project=own'], ['labelSelector']],
  [{ project: 'other' }, ['project!=other'], ['labelSelector']],
])('a container with the labels %j and the selector %j has the topics %j', async (labels, labelSelector, topics) => {
  const made = await host({ labelSelector });
  made.run('web', { labels });
  await made.settle();
  expect(Object.keys(made.registrator.trackedContainers()[0]!.topics ?? {})).toEqual(topics);
});
