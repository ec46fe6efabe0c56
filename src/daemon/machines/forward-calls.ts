import type { Call } from '../../core/call.js';
import type { Completion } from '../../core/completion.js';
import { remainingMs } from '../../core/deadline.js';
import { isInternal, isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { EniDataPlane } from '../../front/hsm-users/data-plane.js';
import type { CompletedRequests, RequestIdentity } from '../../front/websocket/idempotency.js';
import { needsLeader, type KmsForwarder } from '../../kms/following.js';
import { CUT_OFF } from '../../machines/leases/read-lease.js';
import { HSM_USER, KMS, sendChain, type Answer, type SentCall } from './calls.js';
import type { Machine } from './machine.js';

/** Forwards the requests that a replica has already authenticated. */

/** Carries a request's idempotency token to the leader, which keeps the records. */
class ForwardedCompletion implements Completion {
  readonly result = undefined;
  readonly identity: RequestIdentity;

  constructor(identity: RequestIdentity) {
    this.identity = identity;
  }

  part(): never {
    throw new KeyspanError('KeyspanRefused', 'Only the leader completes requests.');
  }
}

export const FORWARDED_COMPLETIONS: CompletedRequests = {
  of: (identity) => new ForwardedCompletion(identity),
};

function sendCall({ requestId, deadline, entry, completion }: Call): SentCall {
  const identity = completion instanceof ForwardedCompletion ? completion.identity : undefined;
  return { requestId, timeoutMs: remainingMs(deadline), entry, identity };
}

function receiveAnswer({ result, servedBy }: Answer, call: Call): Answer['result'] {
  if (servedBy !== undefined) call.servedBy = servedBy;
  return result;
}

export const forwardKms =
  ({ leader, lease }: Machine): KmsForwarder =>
  (request) => {
    if (!lease.isHeld) return Promise.reject(new KeyspanError('KMSInternalException', CUT_OFF));
    if (!needsLeader(request)) return undefined;
    const { call } = request;
    return leader.call(KMS, { ...request, call: sendCall(call) }, call.deadline).then(
      (answer) => receiveAnswer(answer, call),
      (cause: unknown) => {
        if (!isKeyspanError(cause) || !isInternal(cause.code)) throw cause;
        throw new KeyspanError('KMSInternalException', cause.message, { cause });
      },
    );
  };

/** HSM users log in on the leader, so their logins end with its term, as with a restart. */
export function forwardHsmUsers({ leader, lease }: Machine): EniDataPlane {
  const users = new BoundedMap<string>(LIMITS.cluster_logins_max);
  const perform = async (
    ...[action, params, { call, chain, ...caller }]: Parameters<EniDataPlane['perform']>
  ): Promise<object> => {
    if (!lease.isHeld) throw new KeyspanError('VaultUnavailable', CUT_OFF);
    const request = {
      action,
      params,
      caller: { ...caller, chain: sendChain(chain) },
      call: sendCall(call),
    };
    const answer = await leader.call(HSM_USER, request, call.deadline).catch(asVaultError);
    if (answer.user !== undefined) users.set(String(answer.result['session']), answer.user);
    return receiveAnswer(answer, call);
  };
  return {
    perform: perform as EniDataPlane['perform'],
    // a login through another machine stands for its user, so that no two users share a token
    getUser: (login) => (typeof login === 'string' ? (users.get(login) ?? login) : undefined),
  };
}

function asVaultError(cause: unknown): never {
  const codes = ['KeyspanUnavailable', 'KeyspanConnection', 'StoreFenced'] as const;
  if (!codes.some((code) => isKeyspanError(cause, code))) throw cause;
  throw new KeyspanError('VaultUnavailable', (cause as Error).message, { cause });
}
