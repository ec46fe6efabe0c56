import { findDetail } from '../core/errors/released-wording.js';
import { describeArchiveDamage } from '../core/packaging/archive-check.js';
import { readVariable } from '../core/processes/environment.js';
import { isErrorCode, isKeyspanError } from '../core/errors.js';
import { unwrapError } from '../core/errors/suppressed.js';
import { FileError, toFileError } from '../core/text/input-file.js';
import { InputError } from '../core/text/input-text.js';
import { printable, printableLines } from '../core/text/printable-text.js';
import { ServiceError } from '../client/service-error.js';
import { findHint, formatError, referToDaemonMachine, withHint } from './error-text.js';

/** Exit codes, following the AWS CLI. */
export const EXIT = {
  ok: 0,
  /** local failures: a damaged file, a daemon that did not start */
  failed: 1,
  /** `status`: nothing is running */
  notRunning: 3,
  usage: 252,
  /** the service rejected the request */
  refused: 254,
  /** the service was unreachable, or did not respond in time */
  noConnection: 255,
} as const;

const UNREACHED = new Set(['KeyspanConnection', 'KeyspanNotRunning', 'KeyspanDeadlineExceeded']);
const ABSENT = new Set(['ENOENT', 'EISDIR', 'EACCES', 'ENOTDIR', 'EPERM', 'EBADF']);
const UNEXPLAINED = new Set(['InternalFailure', 'MODULE_NOT_FOUND']);

/** The exit code for an error. */
export function getExitCode(error: unknown): number {
  if (error instanceof ServiceError)
    return error.code === 'KeyspanUsage' ? EXIT.usage : EXIT.refused;
  if (isKeyspanError(error)) {
    if (error.code === 'KeyspanUsage') return EXIT.usage;
    if (UNREACHED.has(error.code)) return EXIT.noConnection;
    // the client uses the service's error codes when it rejects a request locally
    return error.code.endsWith('Exception') ? EXIT.refused : EXIT.failed;
  }
  if (error instanceof InputError) return EXIT.usage;
  return ABSENT.has(systemCode(error) ?? '') ? EXIT.usage : EXIT.failed;
}

/** Converts any thrown value to `{"error":{"code","message"}}`. Messages never contain secrets. */
export function describeError(thrown: unknown): { error: { code: string; message: string } } {
  const error = unwrapError(thrown);
  const { code, message } = classifyError(error);
  const mayBeDamage = UNEXPLAINED.has(code) || findDetail(error)?.kind === 'no-hsm-started';
  const damage = mayBeDamage && describeArchiveDamage();
  return { error: { code, message: damage ? `${damage} The failure was: ${message}` : message } };
}

function classifyError(error: unknown): { code: string; message: string } {
  const message = error instanceof Error ? error.message : String(error);
  if (error instanceof ServiceError || isKeyspanError(error)) {
    return { code: error.code, message };
  }
  if (error instanceof InputError) return { code: 'KeyspanUsage', message };
  const system = systemCode(error);
  if (system !== undefined && !isErrorCode(system)) {
    const code = ABSENT.has(system) ? 'KeyspanUsage' : system;
    return { code, message: describeFileError(error) ?? message };
  }
  return { code: 'InternalFailure', message };
}

function systemCode(error: unknown): string | undefined {
  const code = (error as { code?: unknown } | undefined)?.code;
  return typeof code === 'string' ? code : undefined;
}

/**
 * Exits when stdout cannot be written: normally if the reader closed the pipe, as `head` does, and
 * with an error otherwise, for example if the disk is full.
 * @param code returns the exit code to use after a closed pipe
 */
export function exitOnOutputError(code: () => number): void {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(code());
    printError(new FileError('standard output', 'written', error.code ?? 'unknown', error));
    process.exit(EXIT.failed);
  });
  // errors on standard error cannot be reported
  process.stderr.on('error', () => undefined);
}

/** Lets the command continue after its stdout has been closed. */
export function ignoreOutputErrors(): void {
  process.stdout.removeAllListeners('error').on('error', () => undefined);
}

/** Builds a message for a file system error that no caller has already explained. */
function describeFileError(error: unknown): string | undefined {
  const { path, syscall } = error as { path?: unknown; syscall?: unknown };
  if (typeof path !== 'string') return undefined;
  const isMaking =
    typeof syscall === 'string' && /^(?:mkdir|rename|unlink|symlink|chmod)/.test(syscall);
  return toFileError(error, path, isMaking ? 'written' : 'read')?.message;
}

/**
 * Prints text or JSON, escaping control characters from user data. The escapes do not change the
 * value of JSON. For values within a line use `printable`, which also escapes newlines.
 */
export function print(text: string): void {
  process.stdout.write(`${printableLines(text)}\n`);
}

/** Prints text unescaped, for shells and files. */
export function printRaw(text: string): void {
  process.stdout.write(`${text}\n`);
}

export function printJson(value: unknown): void {
  print(JSON.stringify(value, null, 2));
}

/**
 * Prints a command's result: `value` with `--json`, otherwise `text`.
 * @returns the exit code for success
 */
export function printResult(
  options: { readonly json?: boolean },
  value: unknown,
  text: string,
): number {
  if (options.json) printJson(value);
  else print(text);
  return EXIT.ok;
}

/** Reports uncaught errors in the same format as other errors. KEYSPAN_DEBUG adds the stack. */
export function handleUncaughtErrors(): void {
  process.on('uncaughtException', (error: unknown) => {
    printError(error);
    process.exit(getExitCode(error));
  });
}

/** How errors are printed: whether `--json` was given, and the command that hints refer to. */
export const errorStyle: {
  json: boolean;
  command: string;
  /** whether the command reaches an installation on another machine */
  isRemote?: boolean;
} = {
  json: false,
  command: 'keyspan',
};

/** Whether a person is reading the errors. */
export const isErrorForPeople = (): boolean => process.stderr.isTTY && !errorStyle.json;

/**
 * Prints an error on standard error: a sentence with a hint on a terminal, and otherwise one line
 * of JSON. KEYSPAN_DEBUG adds the stack.
 */
export function printError(error: unknown): void {
  const described = describeError(error).error;
  const { command, isRemote } = errorStyle;
  if (isRemote) withHint(error, referToDaemonMachine(findHint(error, described, command)));
  if (isErrorForPeople()) {
    note(formatError(error, described, command));
  } else {
    const hint = findHint(error, described, command);
    note(JSON.stringify({ error: { ...described, hint } }));
  }
  if (readVariable('KEYSPAN_DEBUG') === undefined || !(error instanceof Error)) return;
  note(error.stack ?? '');
}

/** Prints a note on standard error. Notes are for people and logs, not for scripts. */
export function note(text: string): void {
  process.stderr.write(`${printableLines(text)}\n`);
}

/** Formats a table with a header and aligned columns, two spaces apart. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const all = [head, ...rows.map((row) => row.map(printable))];
  const widths = head.map((_, column) =>
    all.reduce((widest, row) => Math.max(widest, row[column]?.length ?? 0), 0),
  );
  const line = (row: readonly string[]): string =>
    row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join('  ');
  return all.map((row) => line(row).trimEnd()).join('\n');
}
