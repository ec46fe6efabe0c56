import { spawnSync } from 'node:child_process';
import { KeyspanError } from '../../core/errors.js';
import { timedOut } from '../../core/errors/timeout.js';
import { LIMITS } from '../../core/limits.js';

const REASON_LINES_MAX = 10;

/**
 * Runs a package manager or one of its tools, which cannot ask any questions.
 * @throws KeyspanError KeyspanConfig with the end of its error output
 */
export function runSetupCommand([program = '', ...args]: readonly string[]): void {
  const { status, signal, stderr, error } = spawnSync(program, args, {
    stdio: ['ignore', 'ignore', 'pipe'],
    encoding: 'utf8',
    timeout: LIMITS.work_timeout_ms,
  });
  if (status === 0) return;
  if (error && 'code' in error && error.code === 'ETIMEDOUT') {
    const what = `${program} did not finish`;
    throw timedOut('KeyspanConfig', { what, limitMs: LIMITS.work_timeout_ms, cause: error });
  }
  const reason = error?.message ?? stderr.trim().split('\n').slice(-REASON_LINES_MAX).join(' ');
  const message = `${program} failed: ${reason || (signal ?? `exit code ${status}`)}`;
  throw new KeyspanError('KeyspanConfig', message, { cause: error });
}

/** Like `runSetupCommand`, but returns the error's message. */
export function trySetupCommand(words: readonly string[]): string | undefined {
  try {
    runSetupCommand(words);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}
