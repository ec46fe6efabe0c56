// Tells the JCE provider why a call failed. It chooses its exception, and whether to repeat the
// call, by the cause, because one return value can have several.
import { isKeyspanError, type ErrorCode, type KeyspanError } from '../../core/errors.js';
import { findDetail } from '../../core/errors/released-wording.js';
import { isHsmFull } from '../../core/errors/retryable.js';
import { CKR } from '../../core/pkcs11.js';
import { AFTER_THE_CALL, REASON_PREFIXES } from '../../protocol/p11/jce-reason.js';
import { P11Failure, RuleFailure } from '../failure.js';
import { InjectedFailure, returnValue } from './failure.js';

const { THROTTLED, FORBIDDEN } = REASON_PREFIXES;

/** The return values with which an injected fault stands for throttling. */
const THROTTLING: ReadonlySet<number> = new Set([CKR.FUNCTION_FAILED, CKR.DEVICE_MEMORY]);

/** After these the provider repeats a call by itself, unless that could repeat a change. */
const REPEATED: ReadonlySet<number | undefined> = new Set([
  CKR.SESSION_HANDLE_INVALID,
  CKR.USER_NOT_LOGGED_IN,
  CKR.OPERATION_ACTIVE,
]);

const BUSY: ReadonlySet<ErrorCode> = new Set(['HsmBusy', 'VaultBusy', 'ThrottlingException']);

/** Refusals that share their return value with throttling or the loss of the cluster. */
const PERMANENT: ReadonlySet<ErrorCode> = new Set([
  'HsmAlreadyExists',
  'HsmBadFrame',
  'HsmBadRecord',
  'HsmFactorRefused',
  'HsmFull',
  'HsmMtlsRequired',
  'HsmQuorumRefused',
  'HsmWritesLimited',
  'KeyspanRefused',
  'LimitExceededException',
  'ValidationException',
  'VaultDataInvalid',
  'VaultUnsupported',
]);

/** @param hasStarted whether the call had its session and its login when it began */
export function explainToJce(error: unknown, { hasStarted }: { hasStarted?: boolean }): string {
  const isLate = hasStarted && REPEATED.has(returnValue(error));
  return describe(error) + (isLate ? AFTER_THE_CALL : '');
}

function describe(error: unknown): string {
  if (error instanceof P11Failure) return classifyFailure(error) + (error.reason ?? '');
  if (!isKeyspanError(error)) return 'an internal error occurred; see keyspan logs';
  // the message would say whether the user exists
  return returnValue(error) === CKR.PIN_INCORRECT ? '' : classifyError(error) + error.message;
}

function classifyFailure(failure: P11Failure): string {
  if (failure instanceof RuleFailure) return FORBIDDEN;
  return failure instanceof InjectedFailure && THROTTLING.has(failure.rv) ? THROTTLED : '';
}

function classifyError(error: KeyspanError): string {
  // an HSM that is full has the same error code as one whose queue is
  if (isHsmFull(findDetail(error))) return FORBIDDEN;
  if (BUSY.has(error.code)) return THROTTLED;
  return PERMANENT.has(error.code) ? FORBIDDEN : '';
}
