/** A broken invariant: a bug in Keyspan, never a caller's mistake. */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

/**
 * Checks an invariant. A failed assertion closes the connection in an endpoint, and terminates the
 * process in an HSM.
 * @throws AssertionError if `condition` is false
 */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Marks a branch that the types rule out. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${String(value)}`);
}
