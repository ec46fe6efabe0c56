// Runs the code with which the server reads a call, to learn what it would refuse.
import type { Breach } from '../../protocol/rules/cloudhsm-rules.js';
import { LimitFailure, P11Failure } from '../failure.js';

/** Returns the failure instead of throwing it. */
export function attempt<T>(read: () => T): T | P11Failure {
  try {
    return read();
  } catch (error) {
    if (error instanceof P11Failure) return error;
    throw error;
  }
}

export const explainFailure = ({ reason, message }: P11Failure): string => reason ?? message;

/** Describes a failure to read a template. */
export const toBreach = (failure: P11Failure): Breach =>
  failure instanceof LimitFailure
    ? failure.breach
    : { rule: 'attribute-value', subject: explainFailure(failure) };
