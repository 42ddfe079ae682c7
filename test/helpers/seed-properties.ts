// Property tests use a fixed seed, so that a result depends only on the code. Soak runs try a new seed each time.
import { configureGlobal } from 'fast-check';
import { seedOr, sizeOf } from './settings.ts';

configureGlobal({ seed: seedOr(sizeOf({ quick: 1, soak: Date.now() % 2 ** 31 })) });
