/** Builds the images whose start is measured. */
import { type BuildEngine, nodeImage } from '../../helpers/engine/images/base-images.ts';
import { importPrograms } from '../../helpers/engine/images/program-image.ts';

/**
 * Takes the steps of the entry point in Consul's image: it adds the two directories to the command, gives them to the
 * user `consul`, and drops root. `setpriv` replaces `su-exec`, and `tini` replaces `dumb-init`.
 */
const consulEntryPoint = `set -e
shift
for directory in /consul/data /consul/config; do
  [ "$(stat -c %u $directory)" = "$(id -u consul)" ] || chown consul:consul $directory
done
exec /bin/setpriv --reuid=100 --regid=1000 --clear-groups consul agent -data-dir=/consul/data -config-dir=/consul/config "$@"
`;

export async function importConsulImage({ engine }: BuildEngine, image: string, binary: string): Promise<void> {
  await importPrograms(engine, image, {
    programs: [binary, 'tini', 'setpriv'],
    files: {
      'entrypoint.sh': consulEntryPoint,
      'etc/passwd': 'root:x:0:0::/:/bin/sh\nconsul:x:100:1000::/consul:/bin/sh\n',
      'etc/group': 'root:x:0:\nconsul:x:1000:\n',
      'consul/config/offline.json': '{ "disable_update_check": true }',
      'consul/data/.keep': '',
    },
    changes: ['VOLUME /consul/data', 'ENTRYPOINT ["tini", "--", "sh", "/entrypoint.sh"]'],
  });
}

/** @param checkout the folder of a built checkout. */
export async function buildCompatibleImage(build: BuildEngine, image: string, checkout: string): Promise<void> {
  await build.cli(['build', `--build-arg=NODE_IMAGE=${nodeImage}`, `--tag=${image}`, '--target=compat', '.'], {
    cwd: checkout,
    env: { DOCKER_BUILDKIT: '0' },
  });
}
