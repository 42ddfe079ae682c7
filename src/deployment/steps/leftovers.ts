/** Finds the containers that an interrupted deployment has left, and the steps that return to a consistent state. */
import type { Container } from '../input/hosts.ts';
import { isStateful, type Site } from '../placement.ts';
import type { Step } from './step.ts';

export interface Recovery {
  readonly steps: readonly Step[];
  /** The containers that remain after the steps. */
  readonly containers: readonly Container[];
}

export const namesOf = (containers: readonly Container[]): string[] => containers.map(({ name }) => name);

export const trialNameOf = ({ service }: Site): string => `${service.project}-${service.name}-trial`;

export function recover(site: Site): Recovery {
  const { host, service, containers } = site;
  const trials = host.containers.filter(({ name, isOneOff }) => isOneOff && name === trialNameOf(site));
  const kept = containers.length > service.replicas ? select(site) : containers;
  const discarded = [...trials, ...containers.filter((each) => !kept.includes(each))];
  const steps: Step[] = [];
  if (discarded.length > 0) steps.push(['remove', host.name, ...namesOf(discarded)]);

  // The previous version serves again first, so that it also serves if the new one is still broken.
  const wasStopped = discarded.length > 0 && !isStateful(site) && !service.isJob;
  const resumed = kept.filter(({ status, isDrained }) =>
    status === 'exited' ? wasStopped : status === 'running' && isDrained,
  );
  if (resumed.length > 0) steps.push(['resume', host.name, ...namesOf(resumed)]);

  const remaining = kept.map((container) => {
    // Compose gives a replacement its final name after it has removed the previous container.
    const name = container.name.replace(/^[0-9a-f]{12}_/, '');
    const isRenamed = name !== container.name && !kept.some((other) => other.name === name);
    if (isRenamed) steps.push(['rename', host.name, container.name, name]);
    return {
      ...container,
      ...(isRenamed && { name }),
      ...(resumed.includes(container) && { status: 'running', isServing: true }),
    };
  });
  return { steps, containers: remaining };
}

/** Selects the containers to keep if there are too many. */
function select(site: Site): readonly Container[] {
  const started = site.containers.filter(({ status }) => status !== 'created');
  if (isStateful(site)) return started.length > 0 ? started : site.containers.slice(0, site.service.replicas);
  // A successor that Docker has restarted may be running only between two crashes.
  const serving = started.filter((each) => each.isServing && (each.restartCount === 0 || started[0]!.isServing));
  return serving.length > 0 ? serving : started.slice(0, site.service.replicas);
}
