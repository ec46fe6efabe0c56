import { isKeyspanError } from '../../core/errors.js';
import type { MemberLogin } from './member-login.js';

const QUORUM_REFUSALS: ReadonlySet<string> = new Set(['HsmQuorumRequired', 'HsmQuorumRefused']);

/**
 * An HSM that missed a raised quorum value would accept a change without approvals, so it gets the
 * change only if the other HSMs do not ask for them.
 */
export function sendToCurrentFirst<T>(
  logins: readonly MemberLogin[],
  isOutdated: (login: MemberLogin) => boolean,
  send: (login: MemberLogin) => Promise<T>,
): Promise<PromiseSettledResult<T>[]> {
  const sent = new Map(logins.filter((one) => !isOutdated(one)).map((one) => [one, send(one)]));
  const sendLater = async (login: MemberLogin): Promise<T> => {
    const outcomes = await Promise.allSettled(sent.values());
    const errors: unknown[] = outcomes.flatMap((one) => ('reason' in one ? [one.reason] : []));
    const refusal = errors.find(
      (error) => isKeyspanError(error) && QUORUM_REFUSALS.has(error.code),
    );
    if (refusal && errors.length === outcomes.length) throw refusal;
    return await send(login);
  };
  return Promise.allSettled(logins.map((login) => sent.get(login) ?? sendLater(login)));
}
