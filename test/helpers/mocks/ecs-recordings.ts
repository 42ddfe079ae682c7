/** Reads the recorded responses of the real ECS agent, and of Docker about its containers. */
import { readFileSync } from 'node:fs';
import type { ContainerInspect } from '../../../src/base/interfaces/index.ts';

export const recording = (name: string): unknown =>
  JSON.parse(readFileSync(new URL(`../../fixtures/ecs/${name}.json`, import.meta.url), 'utf8'));

export const recordedContainers = (mode: string) => recording(`inspect-${mode}`) as readonly ContainerInspect[];
