// Loaded into an agent with --import. While the file `hang` exists in its working directory, the agent's writes to open
// files do not complete. Unlike `fsfreeze`, this needs no block device and leaves nothing frozen if the test is killed.
import { existsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

const pollMs = 100;

const handle = await open(process.execPath);
const prototype = Object.getPrototypeOf(handle);
await handle.close();
const { write } = prototype;
prototype.write = async function (...args) {
  while (existsSync('hang')) await sleep(pollMs);
  return write.apply(this, args);
};
