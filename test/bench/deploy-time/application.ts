/** Generates the measured application. Every second service depends on its predecessor, which runs on another host. */

export const projectName = 'shop';
/** The service whose image a release changes. */
export const releasedService = 'service1';

export function projectOf(size: number, hosts: readonly string[], releasedImage = 'acme/app') {
  const services = Array.from({ length: size }, (_, index) => {
    const name = `service${index}`;
    // The first service has two replicas, so that two services already use three hosts.
    const ownHosts = index === 0 ? [hosts[0], hosts[2]] : [hosts[index % hosts.length]];
    const definition = {
      image: name === releasedService ? releasedImage : 'acme/app',
      pull_policy: 'never',
      'x-hosts': ownHosts.join(', '),
      labels: { SERVICE_CHECK_TCP: 'true' },
      depends_on: index % 2 === 1 ? [`service${index - 1}`] : [],
    };
    return [name, definition] as const;
  });
  return { name: projectName, 'x-portolan': { hosts: hosts[0] }, services: Object.fromEntries(services) };
}
