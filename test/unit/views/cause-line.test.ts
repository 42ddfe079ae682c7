// The fixtures are the combined stdout and stderr of curl 7.88, GNU Wget 1.21, BusyBox 1.35, PostgreSQL 15, Redis 7.0,
// MariaDB 10.11, Python 3.11, Node.js 20 and Java 17.
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import type { HealthCheck, NodeService } from '../../../src/base/model/index.ts';
import { styledCause, toAnsi, toJsonRows, truncateLine } from '../../../src/cli/host-view/index.ts';
import { limitNote, programOutput, timeoutOutput } from '../../../src/host/checks/output-limit.ts';
import { displayedOutput, quoteOutput } from '../../../src/views/check-text.ts';
import { failingChecks, healthOf, hostView, nodeRows, serviceRows, summarizeOutput } from '../../../src/views/index.ts';

const recorded = (name: string): string =>
  readFileSync(new URL(`../../fixtures/check-output/${name}.txt`, import.meta.url), 'utf8');

const mirrored = (Output: string, fields: Partial<HealthCheck> = {}) =>
  ({
    Node: 'h1',
    CheckID: 'service:web:health',
    Name: 'Docker HEALTHCHECK',
    ServiceID: 'web',
    ServiceName: 'web',
    Status: 'critical',
    Type: 'ttl',
    Output,
    ...fields,
  }) as HealthCheck;
const command = (Output: string): HealthCheck => mirrored(Output, { CheckID: 'service:web', Type: 'docker' });

const outputBytesMax = 4096;
const cutByDocker = (output: string): string => limitNote(`${output.slice(0, outputBytesMax)}...`, outputBytesMax);
const cutByAgent = (output: string): string =>
  programOutput(Buffer.from(output).subarray(-outputBytesMax), Buffer.byteLength(output));

const causes = Object.entries({
  'curl-404': 'curl: (22) The requested URL returned error: 404',
  'curl-verbose': 'curl: (22) The requested URL returned error: 404',
  'curl-refused': "curl: (7) Failed to connect to localhost port 8001 after 0 ms: Couldn't connect to server",
  'curl-certificate': 'curl: (60) SSL certificate problem: self-signed certificate',
  'wget-404': '2027-01-02 07:25:57 ERROR 404: Not Found.',
  'wget-spider': 'HTTP request sent, awaiting response... 404 Not Found',
  'wget-refused': 'Connecting to localhost (localhost)|127.0.0.1|:8001... failed: Connection refused.',
  'wget-certificate': "ERROR: The certificate of ‘localhost’ doesn't have a known issuer.",
  'busybox-wget-404': 'wget: server returned error: HTTP/1.1 404 Not Found',
  'busybox-wget-refused': "wget: can't connect to remote host (127.0.0.1): Connection refused",
  pg_isready: '127.0.0.1:5432 - no response',
  'redis-cli-refused': 'Could not connect to Redis at 127.0.0.1:6379: Connection refused',
  'redis-cli-password': 'AUTH failed: WRONGPASS invalid username-password pair or user is disabled.',
  mysqladmin: "error: 'Can't connect to server on '127.0.0.1' (115)'",
  'mysqladmin-socket': "error: 'Can't connect to local server through socket '/run/mysqld/mysqld.sock' (2)'",
  'python-refused': 'urllib.error.URLError: <urlopen error [Errno 111] Connection refused>',
  'python-key': "KeyError: 'DATABASE_URL'",
  'node-fetch': '[cause]: Error: connect ECONNREFUSED 127.0.0.1:8001',
  'node-http': 'Error: connect ECONNREFUSED 127.0.0.1:8001',
  'node-module': "Error: Cannot find module 'express'",
  'java-plain': 'Exception in thread "main" java.net.ConnectException: Connection refused',
  'java-wrapped': 'Caused by: java.net.ConnectException: Connection refused',
});

describe.each(causes)('the output %s', (name, cause) => {
  test('is summarized by its cause', () => {
    expect(summarizeOutput(mirrored(recorded(name)))).toBe(cause);
    expect(summarizeOutput(command(recorded(name)))).toBe(cause);
    expect(quoteOutput(mirrored(recorded(name)))).toContain(cause);
  });

  test('keeps its cause with colour codes and the line ends of a terminal, and after a long preamble', () => {
    const coloured = recorded(name).replaceAll(/^.+$/gm, '\u001b[1;31m$&\u001b[0m\r');
    expect(summarizeOutput(command(coloured))).toBe(cause);
    expect(summarizeOutput(command(cutByAgent('checking the next table\n'.repeat(300) + recorded(name))))).toBe(cause);
  });
});

test('a long stack trace has its cause if its start was kept, and otherwise says that it was cut', () => {
  const trace = recorded('java-deep');
  expect(summarizeOutput(mirrored(cutByDocker(trace)))).toMatch(/ConnectException: Connection refused$/);
  expect(summarizeOutput(command(cutByAgent(trace)))).toBe('the output is too long, and its message was cut off');
});

test('a timeout is the cause, whatever the command has printed', () => {
  const meter = recorded('curl-404').replace(/curl: .*\n/, '');
  expect(summarizeOutput(command(timeoutOutput(5000, meter)))).toBe('Timed out (5s) running check');
  const ofDocker = mirrored(`Health check exceeded timeout (3s): ${meter}`);
  expect([summarizeOutput(ofDocker), quoteOutput(ofDocker)]).toEqual(
    Array(2).fill('Health check exceeded timeout (3s)'),
  );
});

test('a passing command is summarized by its first message, and not by a progress meter', () => {
  const Output = recorded('curl-404').replace(/curl: .*\n/, 'ok\n0 errors\n');
  expect(summarizeOutput(mirrored(Output, { Status: 'passing' }))).toBe('ok');
});

test('a finding quotes the response of a health endpoint, unless it is a web page', () => {
  const quote = (body: string): string =>
    quoteOutput(mirrored(`HTTP GET http://a:1/up: 503 Service Unavailable Output: ${body}`, { Type: 'http' }));
  expect(quote('{"db":"down"}')).toBe('503 Service Unavailable for GET /up, with the response: {"db":"down"}');
  expect(quote('<h1>Error</h1>')).toBe('503 Service Unavailable for GET /up');
});

test('a long line keeps its end, in a list and in a narrow terminal', () => {
  const line = summarizeOutput(command(`exec failed: ${'x'.repeat(100_000)}: executable file not found`));
  expect(line).toMatch(/^exec failed: x{1,100}…x{1,200}: executable file not found$/);
  expect(toAnsi(truncateLine([styledCause(line)], 37, '…'), false)).toBe('exec fail…: executable file not found');
});

test('the status line of a check in the format of Nagios is shown instead of its details', () => {
  const check = { ...command('DISK WARNING - 9% free\n/ 900 MB\n/boot 68 MB\n'), Status: 'warning' };
  expect(summarizeOutput(check)).toBe('DISK WARNING - 9% free');
});

describe('a container whose status in Docker is starting', () => {
  const starting = { ...mirrored(recorded('busybox-wget-refused')), isStarting: true };

  test('stays critical, but is labelled as starting, even if its port refuses connections', () => {
    const tcp = mirrored('connection refused', { CheckID: 'service:web', Type: 'tcp' });
    expect(healthOf([starting]).line).toMatch(/^wget: .* Connection refused$/);
    for (const checks of [[starting], [tcp, starting], [{ ...starting, Output: '', hasResult: false }]])
      expect(healthOf(checks)).toMatchObject({ state: 'critical', label: 'starting' });
  });

  test('follows a warning in a list, but precedes it in JSON, where its state is critical', () => {
    const services = ['web', 'db'].map((ID) => ({ ID, Service: ID, Port: 80, Address: '10.0.0.1' }) as NodeService);
    const warning = mirrored('slow', { CheckID: 'service:db', ServiceID: 'db', Status: 'warning' });
    const { rows } = hostView(
      { Address: '', Services: services, Checks: [starting, warning] },
      { containers: [], exits: [], changes: [] },
      { nowMs: 0 },
    );
    expect(rows.map(({ health }) => health.label)).toEqual(['warning', 'starting']);
    expect(toJsonRows(rows, [])).toMatchObject([{ state: 'critical' }, { state: 'warning' }]);
  });

  test('is a failure in a restart loop', () => {
    const loop = mirrored('restart loop', { CheckID: 'service:web:container' });
    expect(healthOf([starting, loop]).label).toBe('critical');
  });

  test('is not counted as a failure of its node', () => {
    const nodes = [
      { Node: 'h1', Address: '10.0.0.1', Instances: 1, Services: ['web'], ServiceCount: 1, Critical: 1, Warning: 0 },
    ];
    const [row] = nodeRows({ nodes, members: [], leader: '', failing: failingChecks([starting]) });
    expect(row?.serviceHealth).toMatchObject({ state: 'stopping', label: '1 of 1 instance starting' });
  });

  test('makes its service starting, unless another instance fails', () => {
    const labelOf = (...checks: HealthCheck[]): string | undefined => {
      const counts = { Nodes: 1, Instances: checks.length, Critical: checks.length, Warning: 0, Unchecked: 0 };
      return serviceRows([{ Name: 'web', Tags: [], ...counts }], failingChecks(checks))[0]?.label;
    };
    expect(labelOf(starting)).toBe('starting');
    expect(labelOf(starting, mirrored('unhealthy', { Node: 'h2' }))).toBe('unavailable');
  });
});

test.each([
  ['passing', '<html>\n<body>blog</body>\n</html>', ''],
  ['passing', '<p>blog</p>', ''],
  ['passing', '', ''],
  ['passing', 'version 1', ' Output: version 1'],
  ['passing', '{\n  "db": "up"\n}', ' Output: {\n  "db": "up"\n}'],
  ['critical', '<p>no database</p>', ' Output: <p>no database</p>'],
])('the details of a %s HTTP check with the body %j end with %j', (Status, body, end) => {
  const statusLine = 'HTTP GET http://10.0.0.1/: 200 OK';
  expect(displayedOutput({ Status, Output: `${statusLine} Output: ${body}` })).toBe(statusLine + end);
});
