/** Locates the packaged script, and checks that the workstation has the programs that it runs. */
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { basename, delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** In the bundle, this module is a file in `dist/parts/`. */
const bundleDirectory = (): string => dirname(dirname(fileURLToPath(import.meta.url)));
export const programPath = (): string => join(bundleDirectory(), 'portolan.js');
export const scriptPath = (): string => join(bundleDirectory(), '../deploy/cluster.sh');

const remedies = {
  bash: 'Install Bash 3.2 or later. On Windows, run Portolan in WSL.',
  ssh: 'Install the OpenSSH client, which is the package openssh-client on Debian and Ubuntu.',
  docker: 'Install Docker Desktop, or Docker Engine with the Compose plugin.',
};

/** Describes everything that is missing, with the remedies. */
export function missingRequirements(searchPath: string): readonly string[] {
  // A script beside a bundle that was copied out of its package would belong to something else.
  if (basename(bundleDirectory()) !== 'dist' || !existsSync(scriptPath())) {
    return [
      "this installation has no deploy/cluster.sh, which the agent's image and a copied bundle do not include. " +
        'Install the package on your workstation with "npm install -g", and run the command there.',
    ];
  }
  const directories = searchPath.split(delimiter);
  return Object.entries(remedies)
    .filter(([program]) => !directories.some((directory) => isExecutable(join(directory, program))))
    .map(([program, remedy]) => `this command needs ${program}, which is not on the PATH. ${remedy}`);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
