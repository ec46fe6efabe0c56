import { isKeyspanError, KeyspanError, type ErrorCode } from '../errors.js';

/** An error whose message consists of a problem and the remedy for it. */
export function errorWithRemedy(
  code: ErrorCode,
  { problem, remedy, ...options }: { problem: string; remedy: string; cause?: unknown },
): KeyspanError {
  const detail = { kind: 'has-remedy', remedy } as const;
  return new KeyspanError(code, `${problem} ${remedy}`, { ...options, detail });
}

/** Takes the message of an `errorWithRemedy` apart again. Other errors have no remedy. */
export function splitRemedy(error: unknown, message: string): { problem: string; remedy?: string } {
  const detail = isKeyspanError(error) ? error.detail : undefined;
  if (detail?.kind !== 'has-remedy') return { problem: message };
  return { problem: message.slice(0, -detail.remedy.length).trimEnd(), remedy: detail.remedy };
}
