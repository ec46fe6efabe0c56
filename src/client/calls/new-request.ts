import { randomUUID } from 'node:crypto';
import { deadlineIn } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { isSlow } from '../../protocol/aws/kms.js';
import type { Subprotocol } from '../../protocol/keyspan/client-frames.js';
import type { CallOptions, Request, Settlement } from '../requests.js';
import { needsToken } from '../retry.js';
import { encodeRequest } from './request-encoding.js';
import { isForgottenChange } from './unknown-outcome.js';

/** What an application asks for, as plain data. */
export interface Invocation {
  readonly action: string;
  readonly params: object;
  readonly options: CallOptions;
  readonly isFromSdk: boolean;
  readonly isUrgent?: boolean;
}

export interface RequestDefaults {
  readonly subprotocol: Subprotocol;
  readonly timeoutMs: number;
}

/** @throws the errors of `encodeRequest` */
export function createRequest<Via>(
  id: number,
  { action, params, options, isFromSdk, isUrgent }: Invocation,
  defaults: RequestDefaults,
  settlement: Settlement,
): Request<Via> {
  const slowMs = Math.max(defaults.timeoutMs, LIMITS.client_key_pair_timeout_ms);
  const isWork =
    options.timeoutMs === undefined && (action === 'KeyGeneratePair' || isSlow(action, params));
  const token = options.token ?? (needsToken(action) ? randomUUID() : undefined);
  return {
    id,
    message: encodeRequest(defaults.subprotocol, { id, action, params, token }),
    deadline: deadlineIn(options.timeoutMs ?? (isWork ? slowMs : defaults.timeoutMs)),
    workDeadline: isWork ? deadlineIn(LIMITS.work_answer_timeout_ms) : undefined,
    retries: options.retries ?? true,
    isForgotten: isForgottenChange(action, token),
    mayHaveRun: false,
    isFromSdk,
    isUrgent,
    settlement,
    state: 'waiting',
    sends: 0,
    via: undefined,
    notBefore: 0,
    refusal: undefined,
  };
}
