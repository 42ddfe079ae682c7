/** Describes one deployment of a series, which both the plain host and the cluster perform. */

export interface Deployment {
  /** Options that `up` and `deploy` have in common. */
  readonly options?: readonly string[];
  /** How it fails. After a refusal or a return, the series continues with the previous files. */
  readonly failure?: 'pull' | 'refusal' | 'return' | 'no return';
  /** The service whose new version does not start. */
  readonly brokenService?: string;
  /** The service that gets the lines for a return, which the preceding deployment has printed. */
  readonly pinnedService?: string;
  readonly isLoggedOut?: boolean;
  readonly usesOtherCheckout?: boolean;
  /** Texts that the output of `deploy` must contain. */
  readonly prints?: readonly string[];
}

export interface Result {
  readonly code: number;
  readonly output: string;
}

/** Runs commands that may fail, and stops at the first one that does. */
export async function resultOf(
  shell: (script: string) => Promise<string>,
  commands: readonly string[],
): Promise<Result> {
  const lines = (await shell(`code=0; { ${commands.join(' && ')}; } 2>&1 || code=$?; echo; echo $code`)).split('\n');
  return { code: Number(lines.pop()), output: lines.join('\n') };
}
