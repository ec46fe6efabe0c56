import { InvalidArgumentError } from 'commander';
import { FAILURE_NAMES, type FailureName } from '../../protocol/keyspan/drill/drill.js';
import { integer } from '../../terminal/option-values.js';

export const parseTimeout = integer(1, 86_400);

/** @param earlier the names of the same option, if it was given before */
export function parseNames(text: string, earlier: readonly FailureName[] = []): FailureName[] {
  const names = [...new Set([...earlier, ...text.split(',')])];
  const isKnown = (name: string): name is FailureName =>
    FAILURE_NAMES.includes(name as FailureName);
  if (names.every(isKnown)) return names;
  const known = FAILURE_NAMES.join(', ');
  throw new InvalidArgumentError(`The failures are ${known}.`);
}
