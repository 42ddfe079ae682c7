// Gives all property tests the seed of the run. fast-check prints it when a property fails.
import { configureGlobal } from 'fast-check';
import { runSeed } from './settings.ts';

configureGlobal({ seed: runSeed });
