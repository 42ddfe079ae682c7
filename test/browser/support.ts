/** Runs a real Chromium against the web UI of the built agent. */
import { existsSync } from 'node:fs';
import { type Browser, chromium, type Page } from 'playwright-core';

const chromiumPaths = [
  process.env['CHROMIUM'] ?? '',
  '/usr/bin/chromium',
  '/usr/bin/chromium-browser',
  '/usr/bin/google-chrome',
];
const executablePath = chromiumPaths.find((path) => path !== '' && existsSync(path));

/**
 * Returns why browser tests must be skipped, or undefined if they can run. With CI=true it throws instead of skipping.
 */
export function browserSkipReason(): string | undefined {
  if (executablePath !== undefined) return undefined;
  const reason = 'no Chromium here; run test/browser/install.sh, or set CHROMIUM to its path';
  if (process.env['CI'] === 'true') throw new Error(`browser tests cannot run: ${reason}`);
  console.log(`browser tests skipped: ${reason}`);
  return reason;
}

/**
 * Launches a browser with background network requests disabled.
 * @param names Host names that resolve to this machine.
 */
export function openBrowser(...names: readonly string[]): Promise<Browser> {
  return chromium.launch({
    executablePath: executablePath!,
    args: [
      '--disable-gpu',
      '--disable-quic',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      `--host-resolver-rules=${names.map((name) => `MAP ${name} 127.0.0.1`).join(',')}`,
    ],
  });
}

/** Opens a page and collects its console errors and requests to other hosts, so that tests can fail on them. */
export async function openPage(
  browser: Browser,
  options: Parameters<Browser['newPage']>[0] = {},
): Promise<{ readonly page: Page; readonly pageErrors: string[] }> {
  const page = await browser.newPage(options);
  const pageErrors: string[] = [];
  page.on('pageerror', (error) => pageErrors.push(error.message));
  page.on('console', (message) => {
    // The browser logs every error response itself. The page handles those, so they are not failures.
    const isStatus = message.text().startsWith('Failed to load resource');
    if (message.type() === 'error' && !isStatus) pageErrors.push(message.text());
  });
  page.on('request', (request) => {
    const { protocol, hostname } = new URL(request.url());
    const isLocal = /^127(?:\.\d+){3}$/.test(hostname) || protocol === 'data:' || protocol === 'blob:';
    if (!isLocal) pageErrors.push(`requested ${request.url()}`);
  });
  return { page, pageErrors };
}
