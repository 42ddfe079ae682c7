// Lists the names that users' programs and files depend on, as the source defines them today.
import { commands, internalCommands } from '../../../src/cli/command-table.ts';
import { readinessWords } from '../../../src/cli/shared/containers/readiness.ts';
import { problemKinds } from '../../../src/base/interfaces/index.ts';
import { findingCodes } from '../../../src/views/findings/finding-codes.ts';
import { publishedMetricNames } from '../docs/metric-table.ts';
import { captures, sourceText, textOf } from '../docs/source-text.ts';
import { agentKeyNames, sourceAndManualNames, tables } from '../docs/tables.ts';
import { parametersOf } from './route-parameters.ts';
import { scriptPhrases } from './script-phrases.ts';

/** Returns the code spans in the first column of generated tables. Another test compares these tables with the source. */
function firstColumnOf(...names: readonly string[]): string[] {
  const cells = names.flatMap((name) => captures(tables[name]!, /^\| (.+?) \|/gm));
  return cells.flatMap((cell) => captures(cell, /`([^`]+)`/g));
}

const keysOf = (name: string): string[] => firstColumnOf(name).filter((key) => !key.startsWith('-'));

/** Returns the names in a top-level section of the CloudFormation template. */
function templateNamesOf(section: string): string[] {
  const [body = ''] = captures(textOf(['ecs/template.yaml']), new RegExp(`^${section}:\\n((?:[ #].*\\n|\\n)+)`, 'gm'));
  return captures(body, /^ {2}(\w+):/gm);
}

/** Returns the commands, options and variables in the usage of deploy/cluster.sh. */
function clusterScriptNames(): Readonly<Record<string, readonly string[]>> {
  const [usage = ''] = captures(textOf(['deploy/cluster.sh']), /^(Usage: cluster\.sh [^]*?)^END$/gm);
  return {
    'script-command': captures(usage, /^ {2}([a-z]+) /gm),
    'script-option': captures(usage, /[ [](--?[a-z][a-z-]*)/g),
    'script-variable': captures(usage, /^ {2}(PORTOLAN_\w+)/gm),
  };
}

/** Returns one line for each entry, such as `flag kv get -recurse`. */
export async function currentInterface(): Promise<string[]> {
  const [, [routes]] = Object.entries(sourceAndManualNames).find(([name]) => name.startsWith('HTTP routes'))!;
  const parameters = await parametersOf(routes);
  // The script of the previous release runs the internal commands.
  const allCommands = [...commands, ...internalCommands];
  const entries = {
    alert: captures(textOf(['deploy/alerts.yaml']), /^ +- alert: (\w+)/gm),
    command: allCommands.map(({ name }) => name),
    environment: firstColumnOf('environment variables'),
    finding: findingCodes,
    flag: allCommands.flatMap(({ name, flags }) => flags.map((flag) => `${name} -${flag.name}`)),
    key: agentKeyNames,
    'key-of-check': keysOf('check keys'),
    'key-of-registrator': keysOf('registrator keys'),
    'key-of-service': keysOf('service keys'),
    'key-of-watch': keysOf('watch keys'),
    label: firstColumnOf('labels', 'check labels', 'check options').map((label) => label.split('=')[0]!),
    metric: publishedMetricNames,
    // This list also has the parameters that a route reads only for some results, such as `raw` for an existing key.
    parameter: captures(sourceText, /\bquery\.(?:get|has|isEnabled|all|bytes)\('([\w-]+)'\)/g),
    phrase: await scriptPhrases(),
    problem: Object.keys(problemKinds),
    route: routes.flatMap((route) => [route, ...parameters.get(route)!.map((name) => `${route} ?${name}`)]),
    'readiness-word': readinessWords.filter((word) => word !== 'passing'),
    ...clusterScriptNames(),
    'template-output': templateNamesOf('Outputs'),
    'template-parameter': templateNamesOf('Parameters'),
  };
  return Object.entries(entries).flatMap(([kind, names]) => names.map((name) => `${kind} ${name}`));
}
