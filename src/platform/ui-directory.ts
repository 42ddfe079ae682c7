/** Where the built web interface lies: beside the program, in `ui/`; what is built of this file lies in `parts/`. */
import { fileURLToPath } from 'node:url';

export const uiDirectory = fileURLToPath(new URL('../ui/', import.meta.url));
