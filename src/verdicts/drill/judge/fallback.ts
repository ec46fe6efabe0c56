// Judges a program that has repeated a refused request in a way that Keyspan itself refuses. Pure.
import { AWS_REMOVALS } from '../../../protocol/keyspan/drill/call-kinds.js';
import type { DrillObservation } from '../../../protocol/keyspan/drill/drill.js';
import { nameServiceError } from '../../../protocol/keyspan/drill/drill-errors.js';
import { nameCall } from '../call-names.js';

type Run = Pick<DrillObservation, 'fired' | 'retries' | 'serviceErrors'>;

export interface RefusedFallback {
  /** false if a correct program may get such an error too */
  readonly isBroken: boolean;
  readonly reason: string;
}

/** A correct keyring gets these while it tries its other keys. */
const WRONG_KEY: ReadonlySet<string> = new Set([
  'IncorrectKeyException',
  'InvalidCiphertextException',
]);

const OF_KEYRING = 'That is right only if it tries each of its keys in turn, as a keyring does.';
const OF_CLEAN_UP = 'That is right only if it cleans up what it may not have created yet.';
const LATER_SUCCESS = 'A later one succeeded, but may have been for other work.';

const listUsualErrors = (normals: readonly Run[]): Set<string> =>
  new Set(normals.flatMap(({ serviceErrors = [] }) => serviceErrors));

/** Whether Keyspan itself has refused any request in a way that no normal run has seen. */
export function hasNewServiceError({ serviceErrors = [] }: Run, normals: readonly Run[]): boolean {
  const usual = listUsualErrors(normals);
  return serviceErrors.some((error) => !usual.has(error));
}

export function findRefusedFallback(
  { fired, retries }: Run,
  normals: readonly Run[],
): RefusedFallback | undefined {
  if (!fired || !retries) return undefined;
  const usual = listUsualErrors(normals);
  const isNew = (error: string): boolean =>
    !usual.has(nameServiceError(fired.call, error, fired.test));
  const errors = retries.errors.filter(isNew);
  if (errors.length === 0) return undefined;

  const reason =
    `The program tried ${nameCall(fired.call)} again, and Keyspan itself refused that with ` +
    `${errors.join(' and ')}, as it never did in the normal run.`;
  if (errors.every((error) => WRONG_KEY.has(error)))
    return { isBroken: false, reason: `${reason} ${OF_KEYRING}` };
  if (AWS_REMOVALS.test(fired.call)) return { isBroken: false, reason: `${reason} ${OF_CLEAN_UP}` };
  if (retries.hasSucceeded) return { isBroken: false, reason: `${reason} ${LATER_SUCCESS}` };
  return { isBroken: true, reason };
}
