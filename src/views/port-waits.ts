/** Words the remedy for the critical check that keeps a service out of DNS until its port listens. */

/** @param port The port inside the container. */
export function closedPortRemedy(port: number, state: 'unused' | 'failing'): string {
  const ignore =
    state === 'unused'
      ? `If it is not meant for callers, nothing needs to change; SERVICE_${port}_IGNORE=true removes its service.`
      : 'If the container is a worker, set SERVICE_IGNORE=true.';
  return `Make the program listen on 0.0.0.0:${port}, or correct the port in the labels or the published ports. If the port works without a listener, set the label SERVICE_${port}_CHECK_TCP=false. ${ignore}`;
}
