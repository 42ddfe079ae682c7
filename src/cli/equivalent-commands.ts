/** Commands that users of Docker and other tools commonly try, and the commands that do the same here. */
const equivalents: ReadonlyMap<string, readonly [command: string, remark?: string]> = new Map([
  ['services list', ['catalog services']],
  ['services ls', ['catalog services']],
  ['nodes', ['catalog nodes']],
  ['kv list', ['kv get -keys']],
  ['kv ls', ['kv get -keys']],
  ['kv set', ['kv put']],
  ['app up', ['deploy']],
  ['app start', ['deploy']],
  ['app build', ['deploy --dry-run', 'It pulls and builds the images, and changes no container.']],
  ['app pull', ['deploy --dry-run', 'It pulls and builds the images, and changes no container.']],
  ['app down', ['app remove']],
  ['app restart', ['app rollout --force-recreate FILE SERVICE', "It replaces the service's containers."]],
  [
    'app stop',
    [
      'app remove',
      "It removes all of the application's containers, and keeps their volumes.\n" +
        'To stop one container until the next deployment, run "docker -H ssh://HOST stop CONTAINER". ' +
        '"portolan app ps" lists the hosts and containers.',
    ],
  ],
  ['logs', ['app logs', 'It shows the logs of an application. "portolan monitor" shows the log of the agent.']],
  ['explain', ['registrator explain']],
]);

/** Names the command to use instead of one that does not exist, if there is one. */
export function equivalentAdvice(name: string): string | undefined {
  const equivalent = equivalents.get(name);
  if (equivalent === undefined) return undefined;
  const [command, remark = ''] = equivalent;
  return `Did you mean "portolan ${command}"? ${remark}`.trimEnd();
}
