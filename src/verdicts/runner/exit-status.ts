// How `run`, `check` and `drill` end if the command cannot start.
import { KeyspanError } from '../../core/errors.js';
import { line } from '../../core/text/printable-text.js';
import type { ExitStatus } from '../../installation/child.js';
import { EXIT, getExitCode, printError } from '../../terminal/output.js';
import { Interruption } from './signals.js';

/**
 * The exit codes that `env`, `timeout` and shells use for their own failures, which leaves all
 * other codes to the command.
 */
const NOT_STARTED = 125;
export const NOT_EXECUTABLE = 126;
export const NOT_FOUND = 127;

/** Converts an error that kept the command from starting into this process's exit status. */
export function toExitStatus(error: unknown): ExitStatus {
  if (error instanceof Interruption) return error.ended;
  const { syscall, path, code } = error as NodeJS.ErrnoException;
  if (syscall?.startsWith('spawn')) {
    const reason = code === 'ENOENT' ? 'its interpreter is missing' : code;
    return fail(NOT_EXECUTABLE, line`${path ?? ''} cannot be run: ${reason ?? ''}`);
  }
  printError(error);
  return { code: getExitCode(error) === EXIT.usage ? EXIT.usage : NOT_STARTED };
}

export function fail(code: number, message: string): ExitStatus {
  printError(new KeyspanError('KeyspanUsage', message));
  return { code };
}
