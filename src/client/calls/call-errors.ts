import { KeyspanError } from '../../core/errors.js';
import { attachAwsMessage } from '../../core/errors/aws-message.js';
import { attachDetail } from '../../core/errors/detail.js';
import { ServiceError } from '../service-error.js';

const applicationErrors = new WeakSet<Error>();

/** Marks an error that the application's own code has thrown, so that it gets that very object. */
export function keepAsThrown(error: unknown): void {
  if (error instanceof Error) applicationErrors.add(error);
}

/** A user's test may fake the global later. */
const { queueMicrotask: afterCurrentTask } = globalThis;

/** Lets the application's exception reach `uncaughtException` without unwinding the client. */
export function reportUncaught(error: unknown): void {
  afterCurrentTask(() => {
    throw error;
  });
}

/** Sets `cause` as Error's constructor does, so that it is not enumerable. */
export function setCause<E extends Error>(error: E, cause: unknown): E {
  if (cause === undefined) return error;
  return Object.defineProperty(error, 'cause', {
    value: cause,
    configurable: true,
    writable: true,
  });
}

/**
 * Creates a call's error again, so that its stack leads to the code that awaits the call, and its
 * text shows the code. Call it from a handler of the call's promise, where V8 knows that code. The
 * original stays as it is, because several calls may share it.
 */
export function toCallerError(error: unknown): unknown {
  if (!(error instanceof ServiceError || error instanceof KeyspanError)) return error;
  if (applicationErrors.has(error)) return error;
  const { name, code, message, cause } = error;
  const copy =
    error instanceof ServiceError
      ? setCause(new ServiceError(code, message, error.requestId), cause)
      : new KeyspanError(error.code, message, cause === undefined ? {} : { cause });
  attachDetail(copy, error.detail);
  attachAwsMessage(copy, error.awsMessage);

  const label = `${name} [${code}]`;
  const toString = (): string => (copy.message === '' ? label : `${label}: ${copy.message}`);
  Object.defineProperty(copy, 'toString', { value: toString, configurable: true, writable: true });
  if (typeof copy.stack === 'string') copy.stack = copy.stack.replace(/^\w*Error/, () => label);
  return copy;
}
