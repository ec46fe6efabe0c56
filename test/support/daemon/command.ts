import { spawn } from 'node:child_process';
import { testedFile, testedNode } from './tested-copy.js';

export interface Outcome {
  readonly code: number | null;
  readonly stdout: Buffer;
  readonly stderr: string;
}

export interface RunOptions {
  readonly home?: string;
  readonly input?: Uint8Array;
  readonly env?: Readonly<Record<string, string>>;
}

/** Runs the compiled `keyspan` command in a separate process, as a user would. */
export function keyspan(args: readonly string[], options: RunOptions = {}): Promise<Outcome> {
  return run('dist/cli/keyspan.cjs', args, options);
}

/** Like `keyspan`, but runs `cloudhsm-cli`. */
export function cloudhsmCli(args: readonly string[], options: RunOptions = {}): Promise<Outcome> {
  return run('dist/cli/cloudhsm-cli.cjs', args, options);
}

async function run(entry: string, args: readonly string[], options: RunOptions): Promise<Outcome> {
  const env = { ...process.env, ...options.env };
  delete env['KEYSPAN_HOME'];
  if (options.home !== undefined) env['KEYSPAN_HOME'] = options.home;
  const child = spawn(testedNode(), [testedFile(entry), ...args], { env });
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  child.stdout.on('data', (chunk: Buffer) => stdout.push(chunk));
  child.stderr.on('data', (chunk: Buffer) => stderr.push(chunk));
  child.stdin.on('error', () => undefined);
  child.stdin.end(options.input ?? '');
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', resolve);
  });
  return { code, stdout: Buffer.concat(stdout), stderr: Buffer.concat(stderr).toString('utf8') };
}
