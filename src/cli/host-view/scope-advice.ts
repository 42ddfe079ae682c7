/** Explains why an agent may not know a container that runs on its host. */

/** Returns a sentence with a leading space, or "" if the agent sees all containers. */
export function scopeAdvice(settings: Readonly<Record<string, unknown>> | undefined): string {
  return settings?.['registrator.scope'] === 'own-networks'
    ? ' This agent sees only the containers on its own networks, so start a container with --network and one of those.'
    : '';
}
