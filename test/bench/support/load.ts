/** Generates load with wrk and dnsperf, and parses their reports. */
import { execFile, execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { RunningSubject } from './subject.ts';

const run = promisify(execFile);

export interface Throughput {
  /** Responses per second. */
  readonly perSecond: number;
}

export interface HttpLoad {
  readonly path: string;
  readonly connections: number;
  /** If set, each request is a PUT with this body. */
  readonly body?: string;
  /** The number of keys below `path` that the writes cycle through. */
  readonly keys?: number;
}

/** @throws if any request fails. */
export async function httpLoad(subject: RunningSubject, load: HttpLoad, seconds: number): Promise<Throughput> {
  return await inFolder(async (folder) => {
    const { path, connections, body, keys = 0 } = load;
    const argv = ['-t1', `-c${connections}`, `-d${seconds}s`, '--timeout', '10s'];
    if (body !== undefined) {
      const script = join(folder, 'put.lua');
      const target = keys === 0 ? `'${path}'` : `'${path}' .. (made % ${keys})`;
      writeFileSync(
        script,
        `local made = 0
local body = [==[${body}]==]
request = function()
  made = made + 1
  return wrk.format('PUT', ${target}, nil, body)
end
`,
      );
      argv.push('-s', script);
    }
    const { stdout } = await run('wrk', [...argv, `http://${subject.address}:${subject.target.port}${path}`]);
    if (/Non-2xx|Socket errors/.test(stdout)) throw new Error(`${subject.name} failed under load:\n${stdout}`);
    return { perSecond: Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)![1]) };
  });
}

/** @throws if any response code is not NOERROR. */
export async function dnsLoad(
  subject: RunningSubject,
  question: { readonly name: string; readonly type: 'A' | 'SRV'; readonly edns: boolean; readonly inFlight: number },
  seconds: number,
): Promise<Throughput> {
  return await inFolder(async (folder) => {
    const questions = join(folder, 'questions');
    writeFileSync(questions, `${question.name} ${question.type}\n`);
    const argv = [
      '-s',
      subject.address,
      '-p',
      String(subject.dnsPort),
      '-q',
      String(question.inFlight),
      '-d',
      questions,
    ];
    if (question.edns) argv.push('-e');
    const { stdout } = await run('dnsperf', [...argv, '-l', String(seconds)]);
    if (!/Response codes:\s+NOERROR \d+ \(100\.00%\)/.test(stdout)) {
      throw new Error(`${subject.name} failed under load:\n${stdout}`);
    }
    return { perSecond: Number(/Queries per second:\s+([\d.]+)/.exec(stdout)![1]) };
  });
}

/** Returns an installation hint if a load generator is missing. */
export function missingTool(): string | undefined {
  const missing = ['wrk', 'dnsperf'].filter((tool) => {
    try {
      execFileSync('sh', ['-c', `command -v ${tool}`], { stdio: 'ignore' });
      return false;
    } catch {
      return true;
    }
  });
  return missing.length === 0 ? undefined : `install ${missing.join(' and ')}`;
}

async function inFolder<T>(body: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'portolan-load-'));
  try {
    return await body(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
