// How `run`, `check`, `drill` and `permissions` end.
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

export class CommandNotFound extends Error {
  readonly exitCode: number;

  constructor(exitCode: number, message: string) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** Signals that end a process without a core dump. */
const WITHOUT_CORE_DUMP: ReadonlySet<string> = new Set(['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGKILL']);

/** @returns the exit code; if a signal has killed the command, it also kills this process */
export async function exitAs(work: () => Promise<ExitStatus>): Promise<number> {
  const { code, signal } = await work().catch(toExitStatus);
  if (signal !== undefined && WITHOUT_CORE_DUMP.has(signal)) process.kill(process.pid, signal);
  return code;
}

/** Converts an error that kept the command from starting into this process's exit status. */
export function toExitStatus(error: unknown): ExitStatus {
  if (error instanceof Interruption) return error.ended;
  if (error instanceof CommandNotFound) return fail(error.exitCode, error.message);
  const { syscall, path, code } = error as NodeJS.ErrnoException;
  if (syscall?.startsWith('spawn')) {
    const reason = code === 'ENOENT' ? 'its interpreter is missing' : code;
    return fail(NOT_EXECUTABLE, line`${path ?? ''} cannot be run: ${reason ?? ''}`);
  }
  printError(error);
  return { code: getExitCode(error) === EXIT.usage ? EXIT.usage : NOT_STARTED };
}

function fail(code: number, message: string): ExitStatus {
  printError(new KeyspanError('KeyspanUsage', message));
  return { code };
}
