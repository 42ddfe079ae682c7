/** Compares a caller's networks with those of private ports. */
import { allowsNeighbors } from '../../../host/host-model/index.ts';
import { hostNetwork, readServiceMeta } from '../../../base/model/index.ts';
import type { LocalContainer } from './callers.ts';
import type { SelectedInstance } from './select-instances.ts';

/** The option of a bridge network that allows inter-container communication. */
export const iccOption = 'com.docker.network.bridge.enable_icc';

/** Returns undefined for an ordinary port. */
export const privateNetworksOf = ({ instance }: SelectedInstance): readonly string[] | undefined =>
  readServiceMeta(instance.Service.Meta).privateTo;

export const isPrivate = (selected: SelectedInstance): boolean => privateNetworksOf(selected) !== undefined;

/** @param caller undefined stands for a new container on the default bridge. */
export function networkNamesOf(caller: LocalContainer | undefined): readonly string[] {
  if (caller === undefined) return ['bridge'];
  if (caller.owner.HostConfig?.NetworkMode === hostNetwork) return [hostNetwork];
  return caller.networks.flatMap(({ Name }) => Name ?? []);
}

/** Returns the caller's networks without inter-container communication, which permit no calls. */
export const isolatingNetworksOf = (caller: LocalContainer | undefined): readonly string[] =>
  (caller?.networks ?? []).flatMap((network) => (allowsNeighbors(network) ? [] : (network.Name ?? [])));

/** Returns whether the instance accepts a call by name. @param caller undefined stands for the default bridge. */
export function admits(selected: SelectedInstance, caller: LocalContainer | undefined): boolean {
  const networks = privateNetworksOf(selected);
  const isolating = isolatingNetworksOf(caller);
  const own = networkNamesOf(caller).filter((it) => !isolating.includes(it));
  return networks === undefined || own.some((it) => it === hostNetwork || networks.includes(it));
}
