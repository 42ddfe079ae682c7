// Starts the test runner, test/runner/main.ts. It is bundled first, because Node.js 20 cannot run TypeScript.
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const { outputFiles } = buildSync({
  entryPoints: ['test/runner/main.ts'],
  bundle: true,
  platform: 'node',
  format: 'esm',
  write: false,
});
await import(`data:text/javascript,${encodeURIComponent(`${outputFiles[0].text}//# sourceURL=test-runner`)}`);
