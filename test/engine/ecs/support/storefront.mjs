// The application of task-definition-caller.json. It passes its health check, calls SHOP_URL in a loop, and prints one
// line per call: the response body, or `failed` and the reason.
import { createServer, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const intervalMs = 50;

const call = () =>
  new Promise((resolve, reject) => {
    const options = { agent: false, signal: AbortSignal.timeout(20_000) };
    get(`${process.env.SHOP_URL}/health`, options, (response) => resolve(text(response))).on('error', reject);
  });

createServer((_, response) => response.end()).listen(80);
for (;;) {
  console.log((await call().catch((error) => `failed ${error.message}`)).trim());
  await sleep(intervalMs);
}
