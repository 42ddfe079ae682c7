/** The directory of the built web UI. This file is bundled into `parts/`, which is next to `ui/`. */
import { fileURLToPath } from 'node:url';

export const uiDirectory = fileURLToPath(new URL('../ui/', import.meta.url));
