/** Reads which services the agent's problems are about, so that no page contradicts the banner. */
import { useMemo } from 'preact/hooks';
import type { ProblemsView } from '../../http/index.ts';
import type { VirtualAddressesView } from '../../base/model/index.ts';
import { isAboutCalls, servicesWithFailedCalls } from '../../views/index.ts';
import { datacenter } from '../router.ts';
import { useLive, usePolled } from './live-query.ts';

export function useServicesWithFailedCalls(): readonly string[] {
  const problems = useLive<ProblemsView>('/v1/agent/problems').data?.problems;
  // The list can be long, so it is read only while there is such a problem.
  const path = problems?.some(isAboutCalls) === true ? '/v1/agent/virtual-addresses' : undefined;
  const addresses = usePolled<VirtualAddressesView>(path).data?.addresses;
  const shown = datacenter.value;
  return useMemo(
    () => servicesWithFailedCalls(problems ?? [], addresses?.filter((each) => each.datacenter === shown) ?? []),
    [problems, addresses, shown],
  );
}
