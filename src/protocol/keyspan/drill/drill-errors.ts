// The errors of a drill's failures at which a program may stop.
import { findFailedState } from '../../../core/faults/failed-states.js';
import type { FailureName } from './drill.js';

/** Is in the message of each refusal, so that the drill finds it in a command's output. */
export const REFUSAL_MARKER = 'keyspan-refusal';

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

/** Whether a program may stop at a failure, instead of surviving it. */
export const allowsStop = (name: FailureName): boolean =>
  name === 'request-refused' || name === 'hsm-degraded' || name === 'connection-fails';

/** The code or the state that such a failure gives a call. */
export const nameStoppingError = (name: FailureName, call: string): string | undefined =>
  name === 'request-refused' ? chooseRefusal(call) : findFailedState(call);
