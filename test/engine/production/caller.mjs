// Calls shop-web.virtual.consul ten times per second, each time with a new lookup and a new connection, and prints one line
// of JSON for each call. If the lookup fails, it uses the last address, so that both kinds of failure are counted apart.
import { Resolver } from 'node:dns/promises';
import { get } from 'node:http';

const intervalMs = 100;
/** A call to a host that is switched off gets no response, and counts as failed after this time, in ms. */
const timeoutMs = 5000;
let address;

function request() {
  return new Promise((resolve, reject) => {
    get({ host: address, agent: false, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
      response.toArray().then((chunks) => resolve(chunks.join('').trim().split('\n').at(-1)), reject);
    }).on('error', reject);
  });
}

async function call() {
  const result = { atMs: Date.now() };
  try {
    // A resolver that is reused shortens its timeout to 250 ms after some fast responses, which a busy host exceeds.
    [address] = await new Resolver({ timeout: timeoutMs, tries: 1 }).resolve4('shop-web.virtual.consul');
  } catch (error) {
    result.lookupError = error.code;
  }
  try {
    if (address !== undefined) result.instance = await request();
  } catch (error) {
    result.connectionError = error.code;
  }
  console.log(JSON.stringify(result));
}

setInterval(() => void call(), intervalMs);
process.on('SIGTERM', () => process.exit());
