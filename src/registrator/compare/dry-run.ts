/** What a registrator with these settings would make of the containers that run now. Nothing is written anywhere. */
import type { Clock, ContainerInspect, DockerEngine } from '../../interfaces/index.ts';
import { isRunning } from '../engine/container-facts.ts';
import { EngineReader, type TaskAddressOf } from '../engine/inspector.ts';
import { mapContainer, type Mapping } from '../mapping/map-container.ts';
import type { RegistratorOptions } from '../options.ts';
import { type Settings, settingsOf } from '../settings.ts';

/** A container that runs, and what it would become. */
export interface Surveyed {
  readonly inspect: ContainerInspect;
  readonly mapping: Mapping;
}

export interface Survey {
  readonly settings: Settings;
  readonly containers: readonly Surveyed[];
}

export interface SurveyParts {
  readonly engine: DockerEngine;
  readonly options: RegistratorOptions;
  readonly clock: Clock;
  readonly taskAddress?: TaskAddressOf;
}

/**
 * Makes a function that looks at the engine each time it is called; it rejects when the engine does not answer.
 * @param stopping ends a look that is under way.
 */
export function createSurveyor(parts: SurveyParts, stopping: AbortSignal): () => Promise<Survey> {
  const reader = new EngineReader(parts, stopping);
  return async () => {
    const settings = settingsOf(parts.options, await reader.identify());
    const containers: Surveyed[] = [];
    for (const { Id: id } of await reader.list({ all: false })) {
      const inspect = await reader.inspect(id);
      // It may have ended since the list was made.
      if (inspect === undefined || !isRunning(inspect)) continue;
      containers.push({ inspect, mapping: mapContainer(await reader.factsOf(inspect, undefined), settings) });
    }
    return { settings, containers };
  };
}
