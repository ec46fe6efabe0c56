import { ERRORS, isErrorCode } from '../core/errors.js';
import { findDetail } from '../core/errors/released-wording.js';
import { splitRemedy } from '../core/errors/remedy.js';
import { packageFile } from '../core/package-file.js';
import { printable } from '../core/text/printable-text.js';
import { addHome, addHomeToMessage } from './advised-home.js';
import { chooseHint } from './error-hints.js';

/** Errors as people read them on a terminal: a sentence, and a hint at what to do. */
const attached = new WeakMap<object, string>();

/** Attaches a hint to an error without changing its message. */
export function withHint<T>(error: T, hint: string | undefined): T {
  if (hint !== undefined && error instanceof Object) attached.set(error, hint);
  return error;
}

const USAGE = new Set(['KeyspanUsage', 'ValidationException']);

/** Only these are capitalized, because a message may also begin with a file name or an id. */
const OPENING = /^(?:an?|could|give|missing|no|option|required|the|there|this|too|unknown) /;

function toSentence(message: string): string {
  const text = message.trimEnd().replace(/;$/, '');
  const opened = OPENING.test(text) ? text.charAt(0).toUpperCase() + text.slice(1) : text;
  return /[.?!]$/.test(opened) ? opened : `${opened}.`;
}

/** A client on another machine cannot run the operator's commands that a hint names. */
export const referToDaemonMachine = (hint: string): string =>
  hint.includes('`keyspan ') && !hint.includes('--help')
    ? `On the daemon's machine: ${hint}`
    : hint;

/** @param command the words of the command that failed, such as `keyspan hsm kill` */
export function formatError(
  error: unknown,
  { code, message }: { readonly code: string; readonly message: string },
  command: string,
): string {
  // the hint says how to start the daemon
  const problem = code === 'KeyspanNotRunning' ? splitRemedy(error, message).problem : message;
  const sentence = toSentence(problem || (isErrorCode(code) ? ERRORS[code] : code));
  const hint = findHint(error, { code, message }, command);
  const name = code.startsWith('Keyspan') ? '' : ` (${code})`;
  return `Error: ${printable(addHomeToMessage(sentence + name))}\nHint: ${printable(hint)}`;
}

/** What to do about an error. It takes the same arguments as `formatError`. */
export function findHint(
  error: unknown,
  { code, message }: { readonly code: string; readonly message: string },
  command: string,
): string {
  const { detail } = (error ?? {}) as { detail?: unknown };
  const hint =
    (error instanceof Object ? attached.get(error) : undefined) ??
    chooseHint(code, findDetail({ code, message, detail })) ??
    findGeneralHint(code, command);
  return addHome(hint);
}

function findGeneralHint(code: string, command: string): string {
  if (USAGE.has(code)) return `\`${command} --help\` shows how to use it.`;
  if (!isErrorCode(code)) return 'KEYSPAN_DEBUG=1 adds a stack trace.';
  return `${packageFile('docs/reference/errors.md')} explains ${code}.`;
}
