// npm only warns about `engines` when it installs a package. On an older Node.js, an agent would start and fail later.

/** Ends the process on an older Node.js. The build copies this function's text into the program, so it uses only globals. */
export function requireNodeVersion() {
  if (Number.parseInt(process.versions.node, 10) >= 26) return;
  console.error(`==> Portolan requires Node.js 26 or later, but found ${process.version}.`);
  process.exit(1);
}
