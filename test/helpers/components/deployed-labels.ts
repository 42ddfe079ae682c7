/** Returns the labels that Compose gives a container of `portolan deploy`. */
export function deployedLabels(project: string, service: string): Record<string, string> {
  return {
    'com.docker.compose.project': project,
    'com.docker.compose.service': service,
    'com.docker.compose.oneoff': 'False',
    'com.docker.compose.project.config_files': '-',
  };
}
