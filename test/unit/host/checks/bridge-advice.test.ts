// Tests which failures of an agent on a bridge get advice. `engine/bridge-mistakes` has the real errors.
import type { LookupFunction } from 'node:net';
import { describe, expect, test } from 'vitest';
import type { CheckDefinition } from '../../../../src/base/model/index.ts';
import { withBridgeAdvice } from '../../../../src/host/checks/bridge-advice.ts';
import type { CheckRunner, ConnectFailure } from '../../../../src/host/checks/runner.ts';
import { dialFailure } from '../../../../src/host/checks/runners/dial-error.ts';
import { grpcRunner } from '../../../../src/host/checks/runners/grpc.ts';
import { h2pingRunner } from '../../../../src/host/checks/runners/h2ping.ts';
import { httpRunner } from '../../../../src/host/checks/runners/http.ts';
import { tcpRunner } from '../../../../src/host/checks/runners/tcp.ts';
import { udpRunner } from '../../../../src/host/checks/runners/udp.ts';
import { closedPort, serveBytes } from '../../../helpers/mock-targets.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { once } from './runners/run-once.ts';

async function adviceFor(target: CheckDefinition, connectFailure?: ConnectFailure): Promise<string | undefined> {
  const output = 'dial tcp 127.0.0.1:80: connect: connection refused';
  const failing: CheckRunner = { run: async (report) => report({ status: 'critical', output, connectFailure }) };
  const result = await once(withBridgeAdvice(failing, target, { hostAddresses: () => ['192.0.2.1'] }));
  const advice = 'advice' in result ? result.advice : undefined;
  expect(result.output).toBe(advice === undefined ? output : `${output}\nHint: ${advice}`);
  return advice;
}

test.each<[CheckDefinition, ConnectFailure, string]>([
  [{ tcp: ':80' }, 'refused', 'localhost is its own container'],
  [{ http: 'http://[::1]/health' }, 'refused', '::1 is its own container'],
  [{ udp: '0.0.0.0:53' }, 'refused', '0.0.0.0 is its own container'],
  [{ h2ping: '127.0.0.1:443' }, 'refused', '127.0.0.1 is its own container'],
  [{ grpc: 'localhost:9000/orders' }, 'refused', 'localhost is its own container'],
  [{ tcp: '192.0.2.1:80' }, 'unreachable', "to the host at 192.0.2.1. Check that the host's firewall"],
  [{ tcp: 'host.docker.internal:80' }, 'unreachable', 'firewall'],
  [{ tcp: 'host.containers.internal:80' }, 'unreachable', 'firewall'],
])('the check %j gets advice if its target is %s', async (target, failure, expected) => {
  expect(await adviceFor(target, failure)).toContain(expected);
});

test.each<[CheckDefinition, ConnectFailure | undefined]>([
  [{ tcp: '192.0.2.1:80' }, 'refused'],
  [{ tcp: '192.0.2.9:80' }, 'unreachable'],
  [{ tcp: 'localhost:80' }, 'unreachable'],
  [{ http: 'http://192.0.2.1/' }, undefined],
  [{ http: 'http://localhost/' }, undefined],
  [{ http: 'not a URL' }, 'refused'],
  [{ scriptArgs: ['curl'] }, 'refused'],
])('the check %j gets none for the connection failure %s, whatever its output says', async (target, failure) => {
  expect(await adviceFor(target, failure)).toBeUndefined();
});

describe('the connection failure that a run reports', () => {
  const request = { method: 'GET', header: {}, body: '', outputBytesMax: 100 };
  const settings = { timeoutMs: 1000, useTls: false, skipVerify: false, serverName: undefined, userAgent: '', tls: {} };
  type Options = typeof settings & { target: string; clock: VirtualClock; lookup?: LookupFunction };
  const runners = {
    http: (options: Options) => httpRunner({ ...options, ...request, url: `http://${options.target}/` }),
    tcp: tcpRunner,
    udp: udpRunner,
    h2ping: h2pingRunner,
    grpc: grpcRunner,
  };
  type Type = keyof typeof runners;

  async function failureOf(type: Type, target: string, more: Partial<Options> = {}): Promise<string> {
    let failure = 'no result';
    await runners[type]({ ...settings, target, clock: new VirtualClock(), ...more }).run((result) => {
      failure = result.status === 'critical' ? (result.connectFailure ?? 'none') : result.status;
    }, new AbortController().signal);
    return failure;
  }

  test.each<Type>(['http', 'tcp', 'udp', 'h2ping', 'grpc'])('is a refusal for a closed port with %s', async (type) => {
    expect(await failureOf(type, `127.0.0.1:${await closedPort()}`)).toBe('refused');
  });

  test.each<[Type, string, string]>([
    ['http', 'EHOSTUNREACH', 'unreachable'],
    ['tcp', 'ETIMEDOUT', 'unreachable'],
    ['grpc', 'EHOSTUNREACH', 'unreachable'],
    ['udp', 'EHOSTUNREACH', 'none'],
    ['tcp', 'ENETUNREACH', 'none'],
    ['grpc', 'ENOTFOUND', 'none'],
    ['http', 'EMFILE', 'blocked'],
    ['udp', 'EMFILE', 'blocked'],
  ])('with %s and the error %s is %s', async (type, code, expected) => {
    const lookup: LookupFunction = (_name, _options, done) => done(Object.assign(new Error(code), { code }), []);
    expect(await failureOf(type, 'web.test:80', { lookup })).toBe(expected);
  });

  test.each<Type>(['http', 'tcp'])('is an unreachable host if %s has not connected by its timeout', async (type) => {
    const clock = new VirtualClock();
    const failure = failureOf(type, 'web.test:80', { clock, lookup: () => undefined });
    await clock.advance(1000);
    expect(await failure).toBe('unreachable');
  });

  test('is none if an HTTP check has connected and then times out', async () => {
    const clock = new VirtualClock();
    const port = await serveBytes(() => clock.advanceSync(1000));
    expect(await failureOf('http', `127.0.0.1:${port}`, { clock })).toBe('none');
  });

  test.each([
    ['a redirect to a closed port', (port: number) => `302 Found\r\nLocation: http://127.0.0.1:${port}/\r\n\r\n`],
    ['a response that quotes a refusal', () => '500 Error\r\n\r\nconnect: connection refused'],
  ])('is none after %s', async (_title, responseFor) => {
    const response = `HTTP/1.1 ${responseFor(await closedPort())}`;
    expect(await failureOf('http', `127.0.0.1:${await serveBytes((socket) => socket.end(response))}`)).toBe('none');
  });

  test.each(['EMFILE', 'ENFILE'])('is no evidence about the target after the error %s', (code) => {
    expect(dialFailure({ code }, 'text')).toEqual({ status: 'blocked', output: 'text' });
  });
});

test('a runner with advice keeps its status and its grace period', async () => {
  const result = { status: 'critical', output: '', connectFailure: 'refused' } as const;
  const failing: CheckRunner = { graceMs: 7000, run: async (report) => report(result) };
  const runner = withBridgeAdvice(failing, { tcp: ':80' }, { hostAddresses: () => [] });
  expect([runner.graceMs, (await once(runner)).status]).toEqual([7000, 'critical']);
});
