import { InvalidArgumentError } from 'commander';
import { FAILURE_NAMES, type FailureName } from '../../protocol/keyspan/drill.js';
import { integer } from '../../terminal/option-values.js';

export const parseTimeout = integer(1, 86_400);

export function parseNames(text: string): FailureName[] {
  const names = [...new Set(text.split(','))];
  const isKnown = (name: string): name is FailureName =>
    FAILURE_NAMES.includes(name as FailureName);
  if (names.every(isKnown)) return names;
  const known = FAILURE_NAMES.join(', ');
  throw new InvalidArgumentError(`The failures are ${known}. Put -- before the command.`);
}
