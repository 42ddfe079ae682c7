import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../helpers/components/cli.ts';
import { freePorts } from '../../helpers/free-ports.mjs';

test('one port of each target must accept a connection', async () => {
  const server = createServer((socket) => socket.end());
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const open = (server.address() as AddressInfo).port;
  const [closed] = await freePorts(1);

  expect(await run(['deployment-probe', `127.0.0.1:${closed},${open}`, 'localhost'])).toMatchObject({
    exit: 0,
    stdout: 'connected\n',
  });
  expect(await run(['deployment-probe', `127.0.0.1:${open}`, `127.0.0.1:${closed}`])).toMatchObject({
    exit: 1,
    stdout: `failed 127.0.0.1:${closed} the connection was refused\n`,
  });
});

test.runIf(process.platform === 'linux')('-declared lists the other ports that listen beyond loopback', async () => {
  const [declared, undeclared, local] = await Promise.all(
    ['0.0.0.0', '0.0.0.0', '127.0.0.1'].map(async (address) => {
      const server = createServer();
      onTestFinished(() => void server.close());
      await once(server.listen(0, address), 'listening');
      return String((server.address() as AddressInfo).port);
    }),
  );
  const [others, listening] = (await run(['deployment-probe', `-declared=${declared}`])).stdout.split('\n');
  expect(listening).toBe(`listening ${declared}`);
  expect([declared, undeclared, local].filter((port) => others!.split(/[ ,]+/).includes(port!))).toEqual([undeclared]);
});

test.each([[[]], [['db:']], [['db:http']]])('the targets %j are rejected', async (targets) => {
  expect(await run(['deployment-probe', ...targets])).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining('NAME:PORT'),
  });
});
