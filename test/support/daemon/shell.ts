import { execFile } from 'node:child_process';
import { testedFile, testedNode } from './tested-copy.js';

/** Runs a bash script in which `keyspan` is the compiled command line. */
export function inShell(
  script: string,
  { env, cwd }: { readonly env?: NodeJS.ProcessEnv; readonly cwd?: string } = {},
): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const prelude = 'node=$0 program=$1; keyspan() { "$node" "$program" "$@"; }';
  const args = ['-c', `${prelude}\n${script}`, testedNode(), testedFile('dist/cli/keyspan.cjs')];
  return new Promise((resolve) => {
    const options = { env: { ...process.env, ...env }, cwd };
    const child = execFile('bash', args, options, (_, stdout, stderr) =>
      resolve({ stdout, stderr }),
    );
    child.stdin?.end();
  });
}
