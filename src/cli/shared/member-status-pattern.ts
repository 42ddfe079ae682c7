/** Patterns for the status of members: few give one, and those who do not need not load what reads it. */
export { compileGoRegexp as compileStatus } from '../../codec/index.ts';
