// Preloaded into an agent to make its start independent of the machine's speed. The start pauses at its first
// asynchronous file operation, which precedes the lock of the data directory, until the process gets SIGUSR2.
import fs from 'node:fs/promises';

const hourMs = 3_600_000;

process.uptime = () => Number(process.env.PORTOLAN_TEST_UPTIME_S ?? 0);

// The time limits of held requests are set before the pause. A clock that is ahead until then keeps them from expiring.
const now = performance.now.bind(performance);
performance.now = () => now() + hourMs;

const { stat } = fs;
fs.stat = async (...args) => {
  fs.stat = stat;
  performance.now = now;
  if (process.env.PORTOLAN_TEST_PAUSE !== 'off') {
    const resumed = new Promise((resolve) => process.once('SIGUSR2', resolve));
    console.log('start paused');
    await resumed;
  }
  return await stat(...args);
};
