import { defineConfig } from 'vitest/config';

/**
 * Agents of the tests would register, and check, whatever runs on the engine that they find by themselves: the one of the
 * person who runs the tests. So they find none. Suites that need an engine say which; one that is given for them comes
 * under another name (test/engine/support/dockerd.ts).
 */
const noEngine = 'unix:///nonexistent/portolan-tests/docker.sock';

export default defineConfig({
  test: {
    isolate: false,
    include: ['test/**/*.test.ts'],
    env: { DOCKER_HOST: noEngine, DOCKER_CONTEXT: '', PORTOLAN_TEST_ENGINE: process.env['DOCKER_HOST'] ?? '' },
    // Suites on real engines take their time; unit tests never come near this (ms).
    testTimeout: 60_000,
    hookTimeout: 120_000,
    coverage: { include: ['src/**/*.{ts,tsx}'], reporter: ['text-summary', 'html'] },
  },
});
