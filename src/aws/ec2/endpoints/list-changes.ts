// What the actions of endpoints and their services do with lists.
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { Ec2Result } from '../action.js';

export const invalidParameter = (message: string): KeyspanError =>
  new KeyspanError('InvalidParameter', message);

/** Applies a pair of Add… and Remove… parameters. */
export const changeList = (
  present: readonly string[],
  { add = [], remove = [] }: Record<'add' | 'remove', readonly string[] | undefined>,
): string[] => [...new Set([...present.filter((one) => !remove.includes(one)), ...add])];

/** Acts on each id, and reports the failures in the response. `act` must throw before it writes. */
export function actOnEach(ids: readonly string[], act: (id: string) => void): Ec2Result {
  if (ids.length > LIMITS.ec2_batch_max) {
    throw invalidParameter(`A request can name at most ${LIMITS.ec2_batch_max} resources.`);
  }
  const unsuccessful = [...new Set(ids)].flatMap((resourceId) => {
    try {
      act(resourceId);
      return [];
    } catch (error) {
      if (!isKeyspanError(error)) throw error;
      // as on AWS, the code for an unknown id differs from that of other actions
      const code = error.code.replace(/Id\.NotFound$/, '.NotFound');
      return { resourceId, error: { code, message: error.message } };
    }
  });
  return { unsuccessful };
}
