import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';

const allocator = new URL('../../helpers/free-ports.mjs', import.meta.url).href;

/** Allocates ports in a new process, which keeps them until the test ends. */
async function portsOfNewProcess(count: number): Promise<number[]> {
  // With the same process ID, all allocators start at the same port. The ID is above every system's maximum.
  const script = `
    Object.defineProperty(process, 'pid', { value: 5_000_000 });
    const { freePorts } = await import(${JSON.stringify(allocator)});
    console.log(JSON.stringify(await freePorts(${count})));
    process.stdin.resume();`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], { stdio: ['pipe', 'pipe', 'inherit'] });
  onTestFinished(() => void child.kill());
  const [line] = await once(createInterface(child.stdout), 'line');
  return JSON.parse(line) as number[];
}

test('concurrent test processes never get the same port', async () => {
  const ports = (await Promise.all([50, 50, 50].map(portsOfNewProcess))).flat();
  expect(new Set(ports).size).toBe(150);
});
