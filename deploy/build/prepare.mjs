// npm runs this when it installs from a git address, because there is a script named `build`. Under -g it first installs its
// clone in the package's place, as a link, then writes the package through that link and deletes the clone: a command that
// leads nowhere, and "success". A folder in place of the link gives the package a place of its own.
import { copyFileSync, lstatSync, mkdirSync, readFileSync, realpathSync, unlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
const { name, bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const { npm_config_global: isGlobal, npm_config_global_prefix: prefix, _PACOTE_NO_PREPARE_: gitAddress } = process.env;

function isLinkToHere(path) {
  const found = lstatSync(path, { throwIfNoEntry: false });
  return found?.isSymbolicLink() === true && realpathSync(path) === realpathSync(root);
}

if (isGlobal === 'true' && prefix !== undefined && gitAddress !== undefined) {
  // Windows has no folder `lib` there.
  const place = [join(prefix, 'lib', 'node_modules', name), join(prefix, 'node_modules', name)].find(isLinkToHere);
  if (place !== undefined) {
    unlinkSync(place);
    for (const file of ['package.json', bin[name]]) {
      mkdirSync(dirname(join(place, file)), { recursive: true });
      copyFileSync(join(root, file), join(place, file));
    }
  }
}
