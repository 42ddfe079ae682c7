// Checks that the CloudFormation template in ecs/ matches the standalone files next to it.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';

const folder = join(import.meta.dirname, '../../ecs');
const text = (name: string): string => readFileSync(join(folder, name), 'utf8');
const json = (name: string): unknown => JSON.parse(text(name));

interface Template {
  readonly Resources: Readonly<Record<string, { readonly Properties: Readonly<Record<string, unknown>> }>>;
}
const { Resources } = parse(text('template.yaml')) as Template;
const properties = (resource: string): Readonly<Record<string, unknown>> => Resources[resource]!.Properties;

const without = (record: Readonly<Record<string, unknown>>, ...names: readonly string[]): unknown =>
  Object.fromEntries(Object.entries(record).filter(([name]) => !names.includes(name)));

test("the template's user data ends with user-data.sh", () => {
  const { LaunchTemplateData } = properties('LaunchTemplate') as {
    readonly LaunchTemplateData: { readonly UserData: unknown };
  };
  const { UserData } = LaunchTemplateData as {
    readonly UserData: {
      readonly 'Fn::Base64': {
        readonly 'Fn::If': readonly [string, unknown, { readonly 'Fn::Join': readonly [string, readonly unknown[]] }];
      };
    };
  };
  const [separator, parts] = UserData['Fn::Base64']['Fn::If'][2]['Fn::Join'];
  expect(separator).toBe('\n');
  expect(parts[0]).toBe('#!/bin/bash');
  expect(parts.at(-1)).toBe(text('user-data.sh'));
});

test("the user data fits EC2's 16 KB limit with room for the settings", () => {
  expect(Buffer.byteLength(text('user-data.sh'))).toBeLessThan(12_000);
});

test.each([
  ['InstanceRole', 'the instance'],
  ['TaskRole', 'the task'],
])('%s has the permissions in iam-policy.json', (resource) => {
  const [{ PolicyDocument }] = properties(resource)['Policies'] as [{ readonly PolicyDocument: unknown }];
  const { Statement } = json('iam-policy.json') as { readonly Statement: readonly Readonly<Record<string, unknown>>[] };
  expect(PolicyDocument).toEqual({
    Version: '2012-10-17',
    Statement: Statement.map((statement) => without(statement, 'Sid')),
  });
});

/** Lowercases the first letter of every key, which converts CloudFormation names to task definition names. */
function asJson(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(asJson);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [name[0]!.toLowerCase() + name.slice(1), asJson(inner)]),
  );
}

test("the template's task definition matches task-definition-host.json", () => {
  const file = json('task-definition-host.json') as Readonly<Record<string, unknown>>;
  const filled = JSON.stringify(asJson(without(properties('TaskDefinition'), 'Family', 'TaskRoleArn')))
    .replace('{"ref":"Image"}', '"portolan"')
    .replace(
      '{"fn::Sub":"provider=aws tag_key=${TagKey} tag_value=server"}',
      '"provider=aws tag_key=portolan tag_value=server"',
    );
  expect(JSON.parse(filled)).toEqual(without(file, 'family'));
});

test('the two task definitions differ only in networking', () => {
  interface Definition {
    readonly containerDefinitions: readonly [Readonly<Record<string, unknown>>];
  }
  const strip = (name: string): unknown => {
    const definition = json(name) as Definition & Readonly<Record<string, unknown>>;
    return [
      without(definition, 'networkMode', 'containerDefinitions'),
      without(definition.containerDefinitions[0], 'command', 'portMappings'),
    ];
  };
  expect(strip('task-definition-bridge.json')).toEqual(strip('task-definition-host.json'));
});

test('the task can be placed on any instance of a cluster', () => {
  // ECS would place a task with `dockerSecurityOptions` only on instances whose ECS agent is configured for them, so
  // the task must not use it.
  expect(text('task-definition-host.json')).not.toContain('dockerSecurityOptions');
});

test('the agent has enough CPU and health check tolerance to survive on a busy instance', () => {
  const { containerDefinitions } = json('task-definition-host.json') as {
    readonly containerDefinitions: readonly [{ readonly cpu: number; readonly healthCheck: object }];
  };
  const [{ cpu, healthCheck }] = containerDefinitions;
  expect(cpu).toBeGreaterThanOrEqual(128);
  // ECS stops unhealthy tasks, so the check has a generous timeout and uses the only command that does not start
  // Node.js.
  expect(healthCheck).toMatchObject({ command: ['CMD', 'portolan', 'health'], timeout: 30, retries: 5 });
});
