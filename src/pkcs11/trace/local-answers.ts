import { LIMITS } from '../../core/limits.js';
import { CKR } from '../../core/pkcs11.js';
import { findCallById, type P11Args } from '../../protocol/p11/calls.js';
import { nameMechanism } from '../../protocol/p11/names.js';
import type { CallResult, ObservedRequest } from '../server/application.js';
import { P11Failure } from '../server/failure.js';
import { explainReturnValue } from './general-reasons.js';

/**
 * Turns the module's report of a call that it answered itself into that call. Its arguments are
 * unknown, except for the mechanism.
 */
export function readLocalAnswer(report: ObservedRequest): [ObservedRequest, CallResult] {
  const [id, rv, mechanism] = report.args as P11Args<'C_LocalAnswer'>;
  const request = { ...report, id, call: findCallById(id)?.name, args: [], refusal: rv };
  if (rv === CKR.OK) return [request, { values: [] }];
  return [request, { error: new P11Failure(rv, explainRefusal(rv, mechanism)) }];
}

function explainRefusal(rv: number, mechanism: number): string {
  switch (rv) {
    case CKR.ARGUMENTS_BAD:
      return 'a pointer that the function needs is NULL, or a length is above its limit';
    case CKR.MECHANISM_PARAM_INVALID:
      return `the parameter of ${nameMechanism(mechanism)} has the wrong size or a bad field`;
    case CKR.ATTRIBUTE_VALUE_INVALID:
      return 'an attribute in the template has the wrong length for its type, or is NULL';
    case CKR.DATA_LEN_RANGE:
      return `one call carries at most ${LIMITS.p11_body_max_bytes >> 20} MiB each way`;
    default:
      return explainReturnValue(rv);
  }
}
