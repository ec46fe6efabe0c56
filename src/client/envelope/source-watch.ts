import { KeyspanError } from '../../core/errors.js';
import type { ByteSource } from './envelope-source.js';

/** Observes what other code does with a source that can be read only once. */
export interface SourceWatch {
  /**
   * Passes on `chunks`, which are Keyspan's own reads of the source.
   * @throws KeyspanError (KeyspanUsage) if other code has taken some of the data
   */
  verify(chunks: ByteSource): ByteSource;
  mayHaveOtherReader(): boolean;
  /** Call this just before closing the source, or a reader could take that for the data's end. */
  failLaterReaders(): void;
}

/**
 * Calls `observe` before each call of one object's method.
 * @returns false if the object lacks the method, or is frozen
 */
export function observeCalls(
  target: object,
  name: PropertyKey,
  observe: (...args: unknown[]) => void,
): boolean {
  return interceptCalls(target, name, (proceed, args) => {
    observe(...args);
    return proceed();
  });
}

/** Like `observeCalls`, but `intercept` decides whether the method runs. */
export function interceptCalls(
  target: object,
  name: PropertyKey,
  intercept: (proceed: () => unknown, args: unknown[]) => unknown,
): boolean {
  const method: unknown = Reflect.get(target, name);
  if (typeof method !== 'function') return false;
  return Reflect.defineProperty(target, name, {
    configurable: true,
    writable: true,
    value(this: unknown, ...args: unknown[]): unknown {
      return intercept(() => Reflect.apply(method, this, args), args);
    },
  });
}

export const takenElsewhere = (): KeyspanError =>
  new KeyspanError(
    'KeyspanUsage',
    'other code has read or closed the source, so the encrypted file would be incomplete. ' +
      'To hash and encrypt the same data, use one pipeline with a Transform that hashes each ' +
      'chunk and passes it on: ' +
      'pipeline(source, transform, (data) => encryptStream(kms, data, options), output)',
  );

export const alreadyUsed = (): KeyspanError =>
  new KeyspanError(
    'KeyspanUsage',
    'an earlier call of encryptStream has read or closed the source; open it again',
  );
