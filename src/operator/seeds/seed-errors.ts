import { KeyspanError, isKeyspanError } from '../../core/errors.js';

/** Adds the entry of the seed that an error is about, such as `keys[2]`. */
export function withPlace(error: unknown, place: string): unknown {
  if (!isKeyspanError(error)) return error;
  const message = `The seed cannot be used: ${place}: ${error.message}`;
  return new KeyspanError(error.code, message, { cause: error });
}

/** Runs the work for one entry of a seed, whose errors then name that entry. */
export async function atPlace<T>(place: string, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw withPlace(error, place);
  }
}
