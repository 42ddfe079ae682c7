/** Finds the hosts and images of services in the hosts' reports. The functions are pure. */
import { groupBy } from '../../base/lib/index.ts';
import type { ReceivedHostReport } from '../../base/model/index.ts';
import { formatList, shortImage } from '../format.ts';
import type { ServiceRow } from '../service-rows.ts';

/** @param hosts The host of each instance. */
export function describeHosts(hosts: readonly string[]): string {
  const groups = [...groupBy(hosts, (host) => host)];
  return formatList(groups.map(([host, { length }]) => (length > 1 ? `${host} ×${length}` : host)));
}

/** Gives each row the hosts and images of its containers. A service without instances gets the images of its exits. */
export function withPlacement(
  rows: readonly ServiceRow[],
  reports: readonly ReceivedHostReport[],
): readonly (ServiceRow & { readonly images: readonly string[] })[] {
  const ofMembers = reports.filter(({ status }) => status !== 'left');
  const instances = ofMembers.flatMap(({ node, containers }) =>
    containers.flatMap(({ image, services }) => services.map(({ name }) => ({ name, node, image }))),
  );
  const exited = ofMembers.flatMap(({ node, exits }) =>
    exits.flatMap(({ image, services }) => services.map((name) => ({ name, node, image }))),
  );
  const keyOf = ({ name }: { readonly name: string }): string => name.toLowerCase();
  const [instancesOf, exitedOf] = [groupBy(instances, keyOf), groupBy(exited, keyOf)];
  return rows.map((row) => {
    const own = (row.instances > 0 ? instancesOf : exitedOf).get(keyOf(row)) ?? [];
    // A list of hosts would look complete although an instance has no container, or its host sends no report.
    const isComplete = own.length > 0 && own.length === row.instances;
    return {
      ...row,
      ...(isComplete && { placement: describeHosts(own.map(({ node }) => node)) }),
      images: [...new Set(own.map(({ image }) => shortImage(image)))],
    };
  });
}
