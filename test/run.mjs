// Starts the test runner, which expects the root of the repository as its working directory.
process.chdir(`${import.meta.dirname}/..`);
await import('./runner/main.ts');
