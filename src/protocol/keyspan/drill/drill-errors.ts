// The errors of a drill's failures at which a program may stop.
import { findFailedState } from '../../../core/faults/failed-states.js';
import type { FailureName } from './drill.js';

/** Is in the message of each refusal, so that the drill finds it in a command's output. */
export const REFUSAL_MARKER = 'keyspan-refusal';

/**
 * Whether an audit record is that of a drill's refusal. Keyspan must not print such a record into
 * the command's output, where it would show the error that the program has hidden.
 */
export const isDrillsRefusal = (record: string): boolean => record.includes(REFUSAL_MARKER);

/**
 * The actions of KMS that have no KMSInvalidStateException, and those for which it is an answer,
 * such as "already pending deletion".
 */
const DENIED: ReadonlySet<string> = new Set([
  'CancelKeyDeletion',
  'ConnectCustomKeyStore',
  'CreateCustomKeyStore',
  'CreateKey',
  'DeleteCustomKeyStore',
  'DeleteImportedKeyMaterial',
  'DescribeCustomKeyStores',
  'DescribeKey',
  'DisableKey',
  'DisconnectCustomKeyStore',
  'EnableKey',
  'GenerateRandom',
  'GetKeyLastUsage',
  'ListAliases',
  'ListKeys',
  'ListResourceTags',
  'ListRetirableGrants',
  'ScheduleKeyDeletion',
  'UpdateCustomKeyStore',
]);

/** An error that AWS can return for a call, and that no SDK retries. */
export function chooseRefusal(call: string): string {
  const [service, action = ''] = call.split(':');
  if (service === 'cloudhsm') return 'CloudHsmServiceException';
  return DENIED.has(action) ? 'AccessDeniedException' : 'KMSInvalidStateException';
}

/** Names an error of Keyspan's own. One that another test expects says nothing about this test. */
export const nameServiceError = (call: string, error: string, test: string | undefined): string =>
  test === undefined ? `${call} ${error}` : `${call} ${error} in ${test}`;

/** Whether a program may stop at a failure, instead of surviving it. */
export const allowsStop = (name: FailureName): boolean =>
  name === 'request-refused' || name === 'hsm-degraded' || name === 'connection-fails';

/** The code or the state that such a failure gives a call. */
export const nameStoppingError = (name: FailureName, call: string): string | undefined =>
  name === 'request-refused' ? chooseRefusal(call) : findFailedState(call);
