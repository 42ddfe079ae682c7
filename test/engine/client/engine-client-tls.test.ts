// Tests an engine over TCP with TLS, configured by DOCKER_HOST, DOCKER_TLS_VERIFY and DOCKER_CERT_PATH.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { DockerodeEngine } from '../../../src/platform/docker/dockerode-engine.ts';
import { engineEndpoint } from '../../../src/platform/docker/endpoint-resolution.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { SystemRandom } from '../../../src/platform/system-random.ts';
import { recordingLogger, recordingMetrics } from '../../helpers/components/checks.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';

const skipped = engineSkipReason({ own: true });

describe.skipIf(skipped !== undefined)('an engine with TLS', () => {
  let dir: string;
  let docker: TestEngine;

  /** Creates a certificate signed by the CA in `dir`. Without `extension`, it creates the CA itself. */
  function certificate(name: string, subject: string, extension?: string): void {
    const openssl = (...args: string[]): void => void execFileSync('openssl', args, { cwd: dir, stdio: 'ignore' });
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', `${name}-key.pem`];
    if (extension === undefined) {
      openssl('req', '-x509', ...key, '-days', '2', '-subj', subject, '-out', `${name}.pem`);
      return;
    }
    writeFileSync(join(dir, `${name}.ext`), extension);
    openssl('req', ...key, '-subj', subject, '-out', `${name}.csr`);
    const issuer = ['-CA', 'ca.pem', '-CAkey', 'ca-key.pem', '-CAcreateserial'];
    openssl(
      'x509',
      '-req',
      '-in',
      `${name}.csr`,
      ...issuer,
      '-days',
      '2',
      '-extfile',
      `${name}.ext`,
      '-out',
      `${name}.pem`,
    );
  }

  const engine = (more: Record<string, string>): DockerodeEngine =>
    new DockerodeEngine({
      endpoint: engineEndpoint({ DOCKER_HOST: `tcp://${docker.hostAddress}:2376`, ...more }),
      clock: new SystemClock(),
      random: new SystemRandom(),
      logger: recordingLogger().logger,
      metrics: recordingMetrics().metrics,
    });

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'portolan-engine-tls-'));
    certificate('ca', '/CN=test authority');
    // The engine's address is not known yet, so the certificate lists every possible one.
    const addresses = Array.from({ length: 200 }, (_, slot) => `IP:10.213.${slot}.2`).join(',');
    certificate('server', '/CN=engine', `subjectAltName=${addresses}\nextendedKeyUsage=serverAuth\n`);
    certificate('cert', '/CN=client', 'extendedKeyUsage=clientAuth\n');
    execFileSync('cp', ['cert-key.pem', 'key.pem'], { cwd: dir });
    const tls = [`--tlscacert=${dir}/ca.pem`, `--tlscert=${dir}/server.pem`, `--tlskey=${dir}/server-key.pem`];
    docker = await startEngine({ own: true, args: ['--host=tcp://0.0.0.0:2376', '--tlsverify', ...tls] });
  });

  afterAll(async () => {
    await docker?.close();
    rmSync(dir, { recursive: true, force: true });
  });

  test('requests and execs use the certificates in DOCKER_CERT_PATH', async () => {
    const secure = engine({ DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: dir });
    const id = await docker.run('acme/plain');
    expect((await secure.listContainers({ all: false })).map(({ Id }) => Id)).toEqual([id]);
    const result = await secure.exec(id, { argv: ['echo', 'safe'], timeoutMs: 20_000, outputBytesMax: 100 });
    expect(Buffer.from(result.output).toString()).toBe('safe\n');
  });

  test('DOCKER_TLS connects without verification', async () => {
    expect((await engine({ DOCKER_TLS: '1', DOCKER_CERT_PATH: dir }).info()).ID).not.toBe('');
  });

  test('plain HTTP and a client without a certificate are rejected with distinct errors', async () => {
    await expect(engine({}).info()).rejects.toThrow(/HTTP request to an HTTPS server/);
    const without = engine({ DOCKER_TLS: '1', DOCKER_CERT_PATH: '/nonexistent' });
    await expect(without.info()).rejects.toThrow(/the TLS connection .* failed/);
  });
});
