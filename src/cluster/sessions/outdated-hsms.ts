import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { MemberLogin } from './member-login.js';

const OUTDATED = 'missed a change to the quorum values or mutual TLS';

/**
 * An HSM that missed a raised quorum value would accept a change without approvals, so it gets the
 * change only after another HSM has made it. Having it already is not enough, because an HSM says
 * so before it checks the approvals.
 * @throws KeyspanError if there is an outdated HSM and no other HSM made the change
 */
export async function sendToCurrentFirst<T>(
  logins: readonly MemberLogin[],
  isOutdated: (login: MemberLogin) => boolean,
  send: (login: MemberLogin) => Promise<T>,
): Promise<PromiseSettledResult<T>[]> {
  const sent = new Map(logins.filter((one) => !isOutdated(one)).map((one) => [one, send(one)]));
  const outcomes = await Promise.allSettled(sent.values());
  if (sent.size === logins.length) return outcomes;
  const errors: unknown[] = outcomes.flatMap((one) => ('reason' in one ? [one.reason] : []));
  if (errors.length === outcomes.length) throw explain(errors[0]);
  return await Promise.allSettled(logins.map((login) => sent.get(login) ?? send(login)));
}

function explain(error: unknown): unknown {
  if (error === undefined) {
    const message = `This login is only on HSMs that ${OUTDATED}. Log in again.`;
    return new KeyspanError('KeyspanRefused', message);
  }
  if (!isKeyspanError(error, 'HsmAlreadyExists') && !isKeyspanError(error, 'HsmUserNotFound')) {
    return error;
  }
  const message = `${error.message}. An HSM ${OUTDATED}, and was skipped. Repeat that first.`;
  return new KeyspanError(error.code, message);
}
