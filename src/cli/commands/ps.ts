import { shell } from '../../views/index.ts';
import { CliError, command } from '../command.ts';
import { clientFlags, formatFlag, wantsJson } from '../flags.ts';
import {
  containerPage,
  hostPage,
  isWell,
  linesOf,
  marksFor,
  readHost,
  rowData,
  whyNoAnswer,
  write,
} from '../host-view/index.ts';
import { writeJson } from '../json-output.ts';

/** The exit codes for all services passing, for at least one not passing, and for a failed query. */
const exitCodes = { well: 0, trouble: 1, silent: 2 } as const;

export const ps = command({
  name: 'ps',
  operands: '[CONTAINER]',
  summary: 'Show what runs on this host, how others know it, and how it is',
  description: [
    'Containers stand on the left, the services they became on the right, problems first, then the newest. With a container, or a service: why it is registered like this, or what to set so that it is.',
    'Exit code 0 when everything passes, 1 when something does not, 2 when there is no answer. portolan top shows the same and keeps it up to date.',
  ],
  flags: { ...clientFlags, ...formatFlag },
  usageExitCode: exitCodes.silent,
  async run({ io, values, args, client, color, out }) {
    const failed = (message: string, cause?: unknown): CliError =>
      new CliError(message, { exitCode: exitCodes.silent, cause });
    const [wanted, ...more] = args;
    if (more.length > 0) throw failed(`Too many arguments (expected 0 or 1, got ${args.length})`);
    const json = wantsJson(values.format);
    const host = await readHost(client()).catch((error: unknown) => {
      throw failed(whyNoAnswer(error), error);
    });
    // Programs that display another program's output, such as `watch`, pass their width in COLUMNS.
    const width = io.terminal?.size().columns ?? (Number(io.env.COLUMNS) || Infinity);
    const look = { marks: marksFor(io.env), width, nowMs: Date.now() };
    const http = values['http-addr'];
    const page =
      wanted === undefined
        ? hostPage(host, look, http === undefined ? '' : `-http-addr=${shell(http)} `)
        : containerPage(host, wanted, look);
    if (page === undefined) throw failed(`Nothing here is named ${wanted}; portolan ps lists what runs`);
    const lines = wanted === undefined ? host.view.lines : linesOf(host, wanted);
    if (json) writeJson(io, lines.map(rowData));
    else for (const line of page) out(write(line, color));
    return isWell(host, wanted) ? exitCodes.well : exitCodes.trouble;
  },
});
