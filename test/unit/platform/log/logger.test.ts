import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { type LogFields, type Logger, type LogLevel, logLevels } from '../../../../src/base/interfaces/index.ts';
import { logValueLengthMax } from '../../../../src/platform/log/field-sanitization.ts';
import { logFileParts } from '../../../../src/platform/log/file.ts';
import { createLogger, type LoggerOptions, monitorLinesMax } from '../../../../src/platform/log/logger.ts';

/** A clock whose time is set by hand. */
function manualClock(wallMs = Date.UTC(2026, 10, 20, 10, 14, 2, 104)) {
  return {
    wall: wallMs,
    mono: 0,
    monotonicMs: () => clock.mono,
    wallMs: () => clock.wall,
    after: () => ({ cancel() {} }),
  };
}
let clock = manualClock();

function open(options: Partial<LoggerOptions> = {}) {
  clock = manualClock();
  const written: string[] = [];
  const deferred: (() => void)[] = [];
  const log = createLogger({
    level: 'info',
    json: false,
    stdout: { write: (text) => written.push(text) },
    clock,
    color: false,
    defer: (callback) => deferred.push(callback),
    ...options,
  });
  onTestFinished(log.close);
  return {
    ...log,
    written,
    runDeferred: () => deferred.splice(0).forEach((callback) => callback()),
  };
}

/** Returns the descendant logger with this full name. */
const at = (root: Logger, name: string): Logger =>
  name
    .split('.')
    .slice(1)
    .reduce((logger, part) => logger.named(part), root);

const directories: string[] = [];
afterEach(() => directories.splice(0).forEach((path) => rmSync(path, { recursive: true })));
function directory(): string {
  const path = mkdtempSync(join(tmpdir(), 'portolan-log-'));
  directories.push(path);
  return path;
}

describe('the text format', () => {
  // The expected lines come from golden/cli/agent-client-lifecycle.txt, agent-bad-service.txt, agent-retry-max.txt and
  // agent-server-sigint.txt.
  const lines: [string, LogLevel, string, string, LogFields?][] = [
    [
      '    2026-11-20T10:14:02.104Z [INFO]  agent.client.serf.lan: serf: EventMemberJoin: cl 127.0.0.2\n',
      'info',
      'agent.client.serf.lan',
      'serf: EventMemberJoin: cl 127.0.0.2',
    ],
    [
      '    2026-11-20T10:14:02.104Z [INFO]  agent: Started DNS server: address=127.0.0.2:8600 network=udp\n',
      'info',
      'agent',
      'Started DNS server',
      { address: '127.0.0.2:8600', network: 'udp' },
    ],
    [
      '    2026-11-20T10:14:02.104Z [INFO]  agent: (LAN) joining: lan_addresses=[127.0.0.1]\n',
      'info',
      'agent',
      '(LAN) joining',
      { lan_addresses: ['127.0.0.1'] },
    ],
    [
      '    2026-11-20T10:14:02.104Z [ERROR] agent.anti_entropy: failed to sync remote state: error="No known Consul servers"\n',
      'error',
      'agent.anti_entropy',
      'failed to sync remote state',
      { error: new Error('No known Consul servers') },
    ],
    [
      '    2026-11-20T10:14:02.104Z [WARN]  agent: Join cluster failed, will retry: cluster=LAN retry_interval=1s error=<nil>\n',
      'warn',
      'agent',
      'Join cluster failed, will retry',
      { cluster: 'LAN', retry_interval: '1s', error: null },
    ],
    [
      '    2026-11-20T10:14:02.104Z [WARN]  agent.server.raft: heartbeat timeout reached, starting election: last-leader=\n',
      'warn',
      'agent.server.raft',
      'heartbeat timeout reached, starting election',
      { 'last-leader': '' },
    ],
    [
      '    2026-11-20T10:14:02.104Z [ERROR] agent: Error starting agent: error="Failed to validate checks for service "web": Interval and TTL cannot both be specified"\n',
      'error',
      'agent',
      'Error starting agent',
      { error: 'Failed to validate checks for service "web": Interval and TTL cannot both be specified' },
    ],
    [
      '    2026-11-20T10:14:02.104Z [WARN]  agent: (LAN) couldn\'t join: number_of_nodes=0 error="1 error occurred:\\n\t* Failed to join\\n\\n"\n',
      'warn',
      'agent',
      "(LAN) couldn't join",
      { number_of_nodes: 0, error: '1 error occurred:\n\t* Failed to join\n\n' },
    ],
    ['    2026-11-20T10:14:02.104Z [DEBUG] agent.http: done: took=1.5\n', 'debug', 'agent.http', 'done', { took: 1.5 }],
    ['    2026-11-20T10:14:02.104Z [TRACE] agent: tick: n=1 on=true\n', 'trace', 'agent', 'tick', { n: 1n, on: true }],
  ];

  test.each(lines)('the logger writes the recorded line %j', (expected, level, name, message, fields) => {
    const { logger, written } = open({ level: 'trace' });
    at(logger, name)[level](message, fields);
    expect(written).toEqual([expected]);
  });

  test('the logger omits a field whose value is undefined', () => {
    const { logger, written } = open();
    logger.info('hello', { address: undefined });
    expect(written).toEqual(['    2026-11-20T10:14:02.104Z [INFO]  agent: hello\n']);
  });

  test('the logger escapes terminal control characters', () => {
    const { logger, written } = open();
    logger.info('name \u001b[2J', { label: 'a\u0007b\rc' });
    expect(written).toEqual(['    2026-11-20T10:14:02.104Z [INFO]  agent: name \\x1b[2J: label=a\\x07b\\x0dc\n']);
  });

  test('the logger escapes line breaks in the message, the field names and the values', () => {
    const { logger, written } = open();
    logger.info('a\nb', { 'c\nd': 'e\u2028f', list: ['g\nh'] });
    expect(written).toEqual(['    2026-11-20T10:14:02.104Z [INFO]  agent: a\\nb: c\\nd=e\\u2028f list=["g\\nh"]\n']);
  });

  test('the logger truncates long messages, texts and lists', () => {
    const { logger, written } = open();
    const long = 'x'.repeat(1_000_000);
    logger.info(long, { long, list: Array.from({ length: 100_000 }, () => 'item'), last: 1 });
    expect(written[0]!.length).toBeLessThan(4 * logValueLengthMax);
    expect(written[0]).toMatch(/x\.\.\.\(1000000 characters\)"? list=\[item, .*, \.\.\.\] last=1\n$/);
  });

  test('the logger prints a placeholder for a field whose getter throws', () => {
    const { logger, written } = open();
    logger.info('x', {
      get broken() {
        throw new Error('getter');
      },
    });
    expect(written[0]).toContain('x: broken=[Unreadable]');
  });

  test('the logger counts the lines that standard output rejects and reports them when it recovers', () => {
    const lines: string[] = [];
    let isBroken = true;
    const write = (text: string): void => {
      if (isBroken) throw new Error('ENOSPC');
      lines.push(text);
    };
    const { logger } = open({ stdout: { write } });
    logger.info('one');
    logger.info('two');
    isBroken = false;
    logger.info('three');
    expect(lines).toEqual([expect.stringContaining('three'), expect.stringContaining('dropped_count=2')]);
  });

  test('the logger prints circular references, bigints and NaN without throwing', () => {
    const circle: Record<string, unknown> = {};
    circle['self'] = circle;
    const text = open();
    text.logger.info('x', { circle, map: { a: 1n } });
    expect(text.written[0]).toContain('agent: x: circle={"self":"[Circular]"} map={"a":"1"}\n');
    const json = open({ json: true });
    json.logger.info('x', { circle, nan: Number.NaN });
    expect(JSON.parse(json.written[0]!)).toMatchObject({ circle: { self: '[Circular]' }, nan: 'NaN' });
  });
});

describe('the JSON format', () => {
  const recorded = readFileSync(join(import.meta.dirname, '../../../fixtures/log/agent-dev.jsonl'), 'utf8')
    .trimEnd()
    .split('\n');

  test('the JSON format matches every recorded line of a Consul agent', () => {
    expect(recorded.length).toBeGreaterThan(40);
    const { logger, written } = open({ json: true });
    for (const line of recorded) {
      const { '@level': level, '@message': message, '@module': name, '@timestamp': time, ...fields } = JSON.parse(line);
      clock.wall = Date.parse(time) + Number(time.slice(23, 26)) / 1000;
      at(logger, name)[level as LogLevel](message, fields);
    }
    expect(written.map((line) => [line.slice(0, 5), JSON.parse(line)])).toEqual(
      recorded.map((line) => ['    {', JSON.parse(line)]),
    );
  });
});

describe('the level', () => {
  test.each(logLevels)('the level %s writes lines of that level and above', (level) => {
    const { logger, written } = open({ level });
    for (const each of logLevels) logger[each](each);
    expect(written.map((line) => line.trim().split(' ').at(-1))).toEqual(logLevels.slice(logLevels.indexOf(level)));
  });

  test('a change of the level at run time also applies to existing loggers', () => {
    const { logger, written, setLevel, level } = open({ level: 'error' });
    const http = logger.named('http');
    http.debug('before');
    setLevel('debug');
    http.debug('after');
    expect(level()).toBe('debug');
    expect(written).toEqual(['    2026-11-20T10:14:02.104Z [DEBUG] agent.http: after\n']);
  });

  test('a call below the log level does not read its fields', () => {
    const { logger } = open({ level: 'warn' });
    const fields = Object.defineProperty({}, 'expensive', {
      enumerable: true,
      get: () => {
        throw new Error('read');
      },
    });
    expect(() => logger.debug('x', fields)).not.toThrow();
  });
});

describe('colour', () => {
  test('colour applies only to the level label', () => {
    const { logger, written } = open({ color: true });
    logger.warn('x');
    expect(written).toEqual(['    2026-11-20T10:14:02.104Z \u001b[33m[WARN] \u001b[0m agent: x\n']);
  });

  test('colour is never used in JSON or for a monitor client', () => {
    const { logger, written, subscribe, flush } = open({ color: true, json: true });
    const lines: string[] = [];
    subscribe({ level: 'info', json: false }, (line) => lines.push(line));
    logger.warn('x');
    flush();
    expect([...written, ...lines].join('')).not.toContain('\u001b');
  });
});

describe('a monitor client', () => {
  test('a monitor client receives unindented lines in its requested level and format, even below the level of stdout', () => {
    const { logger, written, subscribe, runDeferred } = open({ level: 'error' });
    const text: string[] = [];
    const json: string[] = [];
    subscribe({ level: 'debug', json: false }, (line) => void text.push(line));
    subscribe({ level: 'warn', json: true }, (line) => void json.push(line));
    logger.trace('too low');
    logger.debug('detail', { a: 1 });
    logger.warn('careful');
    runDeferred();
    expect(written).toEqual([]);
    expect(text).toEqual([
      '2026-11-20T10:14:02.104Z [DEBUG] agent: detail: a=1',
      '2026-11-20T10:14:02.104Z [WARN]  agent: careful',
    ]);
    expect(json.map((line) => JSON.parse(line))).toEqual([
      {
        '@level': 'warn',
        '@message': 'careful',
        '@module': 'agent',
        '@timestamp': '2026-11-20T10:14:02.104000Z',
      },
    ]);
  });

  test('a monitor client gets no lines after it unsubscribes, not even buffered ones', () => {
    const { logger, subscribe, runDeferred } = open();
    const lines: string[] = [];
    const leave = subscribe({ level: 'info', json: false }, (line) => void lines.push(line));
    logger.info('x');
    leave();
    leave();
    logger.info('y');
    runDeferred();
    expect(lines).toEqual([]);
  });

  test('a monitor client can log in its callback without recursion', () => {
    const { logger, subscribe, runDeferred } = open();
    const lines: string[] = [];
    subscribe({ level: 'info', json: false }, (line) => {
      lines.push(line);
      if (lines.length < 3) logger.info('again');
    });
    logger.info('first');
    runDeferred();
    expect(lines).toHaveLength(1);
    runDeferred();
    expect(lines).toHaveLength(2);
  });

  test('a monitor client that is too slow loses lines, and their number is logged when it unsubscribes', () => {
    const { logger, written, subscribe, runDeferred } = open();
    let taken = 0;
    const leave = subscribe({ level: 'info', json: false }, () => ++taken <= 500);
    for (let n = 0; n < monitorLinesMax + 7; n++) logger.info('x');
    runDeferred();
    expect(taken).toBe(monitorLinesMax);
    written.length = 0;
    leave();
    expect(written).toEqual([
      `    2026-11-20T10:14:02.104Z [WARN]  agent: Dropped logs during monitor request: dropped_count=${monitorLinesMax - 500 + 7}\n`,
    ]);
  });
});

describe('the log file', () => {
  const read = (path: string): string[] =>
    readdirSync(path)
      .sort()
      .map((name) => readFileSync(join(path, name), 'utf8'));

  test('the log file has a nanosecond timestamp in its name, mode 0640 and the same lines as stdout', async () => {
    const path = directory();
    const { fileFlushed, logger, written } = open({ color: true, file: { path: join(path, 'agent.txt') } });
    logger.info('x');
    await fileFlushed();
    expect(readdirSync(path)).toEqual([`agent-${clock.wall}000000.txt`]);
    expect(statSync(join(path, `agent-${clock.wall}000000.txt`)).mode & 0o777 & ~process.umask()).toBe(
      0o640 & ~process.umask(),
    );
    expect(read(path)).toEqual(['    2026-11-20T10:14:02.104Z [INFO]  agent: x\n']);
    expect(written).toHaveLength(1);
  });

  test.each([
    ['directory/', { directory: 'directory/', base: 'consul', extension: '.log' }],
    ['logs/agent', { directory: 'logs', base: 'agent', extension: '.log' }],
    ['logs/agent.txt', { directory: 'logs', base: 'agent', extension: '.txt' }],
    [tmpdir(), { directory: tmpdir(), base: 'consul', extension: '.log' }],
  ])('the log path %s is split into directory, base and extension', (path, parts) => {
    expect(logFileParts(path)).toEqual(parts);
  });

  test('the log file is rotated after rotateBytes', async () => {
    const path = directory();
    const { fileFlushed, logger } = open({ file: { path: `${path}/`, rotateBytes: 60 } });
    for (const message of ['one', 'two', 'three']) logger.info(message);
    await fileFlushed();
    expect(read(path).map((text) => text.trim().split('\n').length)).toEqual([2, 1]);
  });

  test('the log file is rotated after 24 hours', async () => {
    const path = directory();
    const { fileFlushed, logger } = open({ file: { path: `${path}/` } });
    logger.info('one');
    clock.mono += 24 * 60 * 60 * 1000 - 1;
    logger.info('two');
    clock.mono += 1;
    clock.wall += 24 * 60 * 60 * 1000;
    logger.info('three');
    await fileFlushed();
    expect(read(path).map((text) => text.trim().split('\n').length)).toEqual([2, 1]);
  });

  test.each([
    [0, 4],
    [2, 3],
    [-1, 1],
  ])('with filesMax %i, rotation leaves %i of four files', async (filesMax, left) => {
    const path = directory();
    const { fileFlushed, logger } = open({ file: { path: `${path}/`, rotateBytes: 1, filesMax } });
    for (const message of ['one', 'two', 'three', 'four']) logger.info(message);
    await fileFlushed();
    const files = read(path);
    expect(files).toHaveLength(left);
    expect(files.at(-1)).toContain('four');
  });

  test('the log file is rotated without deleting files that have another base name', async () => {
    const path = directory();
    const first = open({ file: { path: join(path, 'other-1'), filesMax: -1 } });
    first.logger.info('x');
    const { fileFlushed, logger } = open({ file: { path: join(path, 'other'), rotateBytes: 1, filesMax: -1 } });
    logger.info('one');
    logger.info('two');
    await fileFlushed();
    expect(readdirSync(path).filter((name) => name.startsWith('other-1-'))).toHaveLength(1);
  });

  test('opening the log file fails with a suggested fix if its directory does not exist', () => {
    const path = join(directory(), 'missing');
    expect(() => open({ file: { path: `${path}/` } })).toThrow(
      new RegExp(`log_file: cannot open .*ENOENT.*Create the directory ${path}`),
    );
  });

  test('closing the log file writes the queued lines at once', () => {
    const path = directory();
    const { logger, close } = open({ file: { path: `${path}/` } });
    for (const message of ['one', 'two']) logger.info(message);
    close();
    expect(read(path)).toEqual([expect.stringMatching(/one\n.*two\n$/)]);
  });

  test('the log file gets no lines after close, but stdout does', () => {
    const path = directory();
    const { logger, close, written } = open({ file: { path: `${path}/` } });
    close();
    logger.info('x');
    expect(read(path)).toEqual(['']);
    expect(written).toHaveLength(1);
  });
});

test.each([false, true])('lines for the journal start with their priority (JSON: %s)', (json) => {
  const lines: string[] = [];
  const { logger } = open({ level: 'trace', json, stdout: { write: (text) => lines.push(text), isJournal: true } });
  for (const level of ['trace', 'debug', 'info', 'warn', 'error'] as const) logger[level]('message');
  expect(lines.map((line) => line.split(' ')[0])).toEqual(['<7>', '<7>', '', '<4>', '<3>']);
});
