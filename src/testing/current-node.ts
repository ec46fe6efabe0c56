import { KeyspanError } from '../core/errors.js';
import { describeOldNode } from '../core/packaging/entry-point.js';

/**
 * The daemon would run on the caller's Node.js, and fail only at some later request.
 * @throws KeyspanError KeyspanConfig
 */
export function requireCurrentNode(): void {
  const oldNode = describeOldNode();
  if (oldNode !== undefined) throw new KeyspanError('KeyspanConfig', `${oldNode}.`);
}
