export type { CliDependencies, CliIo } from './command.ts';
export { runCli } from './run.ts';
