/** Takes screenshots of a typical host with one failing service and one unregistered container. */
import { startEngine } from '../engine/support/dockerd.ts';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { freePort } from '../helpers/free-ports.mjs';
import { openBrowser } from './support.ts';

const failing = 'echo "503 Service Unavailable: password authentication failed for user web"; exit 2';
/** The name, image, published port and environment variables of each container, oldest first. */
const containers: readonly (readonly [name: string, image: string, port: string, ...more: string[]])[] = [
  ['sessions', 'cache:7', '6379:80', 'SERVICE_NAME=cache', 'SERVICE_CHECK_TCP=true'],
  ['edge', 'proxy:1.27', '8081:80', 'SERVICE_NAME=edge', 'SERVICE_TAGS=public', 'SERVICE_CHECK_TCP=true'],
  ['stock', 'stock:1.9', '8082:80', 'SERVICE_NAME=stock', 'SERVICE_TAGS=v1', 'SERVICE_CHECK_DOCKER=true'],
  ['db', 'postgres:16', '5432:80', 'SERVICE_NAME=postgres', 'SERVICE_TAGS=primary', 'SERVICE_CHECK_TCP=true'],
  ['mailer', 'mailer:0.8', '2525:80', 'SERVICE_NAME=mailer', 'SERVICE_CHECK_TCP=true'],
  ['shop', 'web:2.3', '8080:80', 'SERVICE_NAME=web', 'SERVICE_TAGS=v2,public', `SERVICE_CHECK_DOCKER=${failing}`],
];
/** The time for every check to run at least once, in ms. */
const settleMs = 12_000;
const viewport = { width: 1440, height: 810 };
/** Debian has no dedicated `system-ui` font. Inter is similar to the fonts of other systems. */
const fontStyle = ':root { --sans: Inter, system-ui, sans-serif }';

const engine = await startEngine();
const ports = { http: await freePort(), dns: await freePort() };
const agent = new AgentProcess({
  ports,
  env: { DOCKER_HOST: engine.host },
  args: [`-advertise=${engine.hostAddress}`, '-node=host-1', `-hcl=registrator { hostname = "host-1" }`],
});
const browser = await openBrowser();
try {
  await agent.start();
  for (const [name, image, port, ...variables] of containers) {
    await engine.docker('tag', 'acme/one', image);
    const env = [...variables, 'SERVICE_CHECK_INTERVAL=5s'].flatMap((variable) => ['-e', variable]);
    await engine.run('--name', name, '-p', port, ...env, image);
  }
  await engine.docker('tag', 'acme/plain', 'worker:5.1');
  await engine.run('--name', 'worker', '--expose', '9000', 'worker:5.1');
  for (const colorScheme of ['light', 'dark'] as const) {
    const page = await browser.newPage({ viewport, colorScheme, deviceScaleFactor: 1.5, bypassCSP: true });
    await page.goto(`http://127.0.0.1:${ports.http}/ui/`);
    await page.addStyleTag({ content: fontStyle });
    await page.getByRole('link', { name: 'web', exact: true }).click();
    await page.getByRole('complementary').getByText('password authentication failed').first().waitFor();
    await page.waitForTimeout(colorScheme === 'light' ? settleMs : 1_000);
    const path = `docs/images/screenshot-${colorScheme}.png`;
    await page.screenshot({ path });
    console.log(path);
  }
} finally {
  await browser.close();
  await agent.close();
  await engine.close();
}
