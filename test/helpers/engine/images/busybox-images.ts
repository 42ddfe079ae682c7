/** Builds test images from one static busybox binary. Nothing is pulled, so the suites run without network access. */
import { execFile } from 'node:child_process';
import { chmod, copyFile, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);

/** The `docker import --change` lines of each image. All images except `acme/bare` contain busybox and its applets. */
const images: Readonly<Record<string, readonly string[]>> = {
  'acme/one': ['EXPOSE 80/tcp', 'CMD ["httpd","-f","-p","80","-h","/www"]'],
  'acme/two': ['EXPOSE 80/tcp', 'EXPOSE 443/tcp', 'CMD ["httpd","-f","-p","80","-h","/www"]'],
  'acme/udp': ['EXPOSE 53/tcp', 'EXPOSE 53/udp', 'CMD ["sleep","1000000"]'],
  'acme/plain': ['CMD ["sleep","1000000"]'],
  /** This image is healthy as long as /tmp/sick does not exist. */
  'acme/health': [
    'EXPOSE 80/tcp',
    'CMD ["httpd","-f","-p","80","-h","/www"]',
    'HEALTHCHECK --interval=1s --timeout=2s --retries=1 CMD [ ! -e /tmp/sick ] && echo well || { echo sick; exit 1; }',
  ],
  /** This image has no shell and contains only /sleep and /true. */
  'acme/bare': ['CMD ["/sleep","1000000"]'],
};

/**
 * The busybox commands to create symbolic links for. busybox selects the command by the name that it is invoked with.
 */
const applets = [
  'sh',
  'sleep',
  'true',
  'false',
  'echo',
  'cat',
  'httpd',
  'kill',
  'ls',
  'ps',
  'nc',
  'touch',
  'rm',
  'setsid',
  'seq',
  'wget',
  'trap',
  'id',
  'printenv',
  'nslookup',
  'udhcpc',
  'nohup',
  'mkdir',
];

/**
 * `serve NAME PORT…` starts a web server on each port. Each responds with `NAME:PORT`, so responses cannot be confused.
 */
const serve = `#!/bin/sh
name=$1
shift
for port; do
  mkdir -p "/tmp/serve/$port"
  echo "$name:$port" >"/tmp/serve/$port/index.html"
  httpd -p "$port" -h "/tmp/serve/$port"
done
exec sleep 1000000
`;

/**
 * Builds the images that the engine does not have yet. `acme/health` is skipped on Podman, which cannot import a
 * HEALTHCHECK.
 */
export async function importImages(docker: (...args: string[]) => Promise<string>, isPodman = false): Promise<void> {
  const present = new Set((await docker('images', '--format', '{{.Repository}}')).split('\n'));
  const wanted = Object.entries(images).filter(([name]) => !present.has(name) && !(isPodman && name === 'acme/health'));
  if (wanted.length === 0) return;
  const dir = await mkdtemp(join(tmpdir(), 'portolan-images-'));
  try {
    const busybox = (await run('sh', ['-c', 'command -v busybox'])).stdout.trim();
    await shellRoot(join(dir, 'full'), busybox);
    await mkdir(join(dir, 'bare', 'tmp'), { recursive: true });
    for (const applet of ['sleep', 'true']) {
      await copyFile(busybox, join(dir, 'bare', applet));
      await chmod(join(dir, 'bare', applet), 0o755);
    }
    for (const root of ['full', 'bare'])
      await run('tar', ['-C', join(dir, root), '-cf', join(dir, `${root}.tar`), '.']);
    for (const [name, changes] of wanted) {
      const tar = join(dir, name === 'acme/bare' ? 'bare.tar' : 'full.tar');
      await docker('import', ...changes.flatMap((change) => ['--change', change]), tar, `${name}:latest`);
    }
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

async function shellRoot(root: string, busybox: string): Promise<void> {
  for (const folder of ['bin', 'tmp', 'www', 'etc', 'proc', 'dev'])
    await mkdir(join(root, folder), { recursive: true });
  await copyFile(busybox, join(root, 'bin/busybox'));
  await chmod(join(root, 'bin/busybox'), 0o755);
  // HTTP checks request this page from containers that run httpd.
  await writeFile(join(root, 'www/health'), 'well\n');
  for (const applet of applets) await symlink('busybox', join(root, 'bin', applet));
  await writeFile(join(root, 'bin/serve'), serve, { mode: 0o755 });
}

/** The `docker run` arguments for a container that has this machine's programs, such as psql and nginx. */
export const withPrograms: readonly string[] = [
  ...['usr:/usr', 'usr/lib:/lib', 'usr/lib64:/lib64', 'etc/passwd:/etc/passwd', 'etc/group:/etc/group'].map(
    (mount) => `--volume=/${mount}:ro`,
  ),
  ...['--tmpfs=/tmp', 'acme/plain'],
];

/**
 * Returns a shell command that runs nginx with one `server` block in a container from {@link withPrograms}.
 * @param workers the number of worker processes. Each has its own socket, and gets a random share of the connections.
 */
export function nginxCommand(server: string, workers = 1): string {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path /tmp;`).join(' ');
  const main = `user root root; daemon off; pid /tmp/pid; worker_processes ${workers}; events {}`;
  const config = `${main} http { access_log off; ${paths} server { listen 80 reuseport; ${server} } }`;
  return `echo '${config}' >/tmp/nginx.conf; exec nginx -e stderr -c /tmp/nginx.conf`;
}
