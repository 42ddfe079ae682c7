/** The time zone and the locale of the test run, for a program that does not inherit the environment. */
export const localeVariables: NodeJS.ProcessEnv = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => /^(?:TZ|LANG|LOCPATH|LC_\w+)$/.test(name)),
);
