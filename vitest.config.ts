import { defineConfig } from 'vitest/config';

/**
 * Agents that the tests start would register and check the containers on the developer's own Docker engine. This
 * nonexistent socket prevents that. Suites that need an engine select it explicitly, and the original `DOCKER_HOST` is
 * passed to them as `PORTOLAN_TEST_ENGINE` (test/helpers/engine/dockerd.ts).
 */
const noEngine = 'unix:///nonexistent/portolan-tests/docker.sock';

export default defineConfig({
  test: {
    isolate: false,
    include: ['test/**/*.test.ts'],
    // These tags move a case to a later tier than that of its file (test/helpers/tiers.ts).
    tags: [{ name: 'ci' }, { name: 'release' }, { name: 'nightly' }],
    runner: 'test/runner/worker.ts',
    setupFiles: ['test/helpers/seed-properties.ts', 'test/helpers/byte-equality.ts'],
    env: {
      DOCKER_HOST: noEngine,
      DOCKER_CONTEXT: '',
      PORTOLAN_TEST_ENGINE: process.env['DOCKER_HOST'] ?? '',
      // The tests must not depend on the machine's additional certificate authorities.
      NODE_EXTRA_CA_CERTS: '',
      // npm needs them for a registry with a private CA (test/helpers/releases.ts).
      PORTOLAN_TEST_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'] ?? '',
    },
    // The timeouts, in ms, are sized for suites that use a real engine. Unit tests finish much sooner.
    testTimeout: 60_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
    coverage: { include: ['src/**/*.{ts,tsx}'], reporter: ['text-summary', 'html'] },
  },
});
