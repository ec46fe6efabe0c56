// Forwards the requests that a follower has already authenticated.
import { copyOutcome, type Call } from '../../core/call.js';
import { remainingMs } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { needsLeader, type KmsForwarder } from '../../aws/kms/following.js';
import { CUT_OFF } from '../leases/read-lease.js';
import type { Machine } from '../machine.js';
import { translateFor } from '../peers/leader-link.js';
import { KMS, type Answer, type SentCall } from './calls.js';

export function sendCall({ requestId, deadline, entry, identity }: Call): SentCall {
  return { requestId, timeoutMs: remainingMs(deadline), entry, identity };
}

export function receiveAnswer({ result, ...outcome }: Answer, call: Call): Answer['result'] {
  copyOutcome(call, outcome);
  return result;
}

export const forwardKms =
  ({ leader, lease }: Machine, { requireWaits = false } = {}): KmsForwarder =>
  (request) => {
    if (!lease.isHeld) return Promise.reject(new KeyspanError('KMSInternalException', CUT_OFF));
    // any poll or retry may end a key store's step, which only the leader can do
    if (!requireWaits && !needsLeader(request)) return undefined;
    const { call } = request;
    return leader
      .call(KMS, { ...request, call: sendCall(call) }, call.deadline)
      .then((answer) => receiveAnswer(answer, call), translateFor('kms'));
  };
