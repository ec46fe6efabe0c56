import { execFileSync } from 'node:child_process';

/** The user's own configuration could sign commits or run hooks. */
const VARIABLES = { GIT_CONFIG_GLOBAL: '/dev/null', GIT_CONFIG_NOSYSTEM: '1' };
const IDENTITY = ['-c', 'user.name=Tests', '-c', 'user.email=tests@keyspan.test'];

/** Runs git in a repository of the test's own, and returns its output. */
export function git(cwd: string, ...args: string[]): string {
  const env = { ...process.env, ...VARIABLES };
  return String(execFileSync('git', [...IDENTITY, ...args], { cwd, env, stdio: 'pipe' })).trim();
}
