// Changes second factors and approval keys on each HSM, in the same way as user-changes.ts.
import { randomUUID } from 'node:crypto';
import { KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import { readPublicKey } from '../../core/text/input-keys.js';
import { explainInput } from '../../core/text/input-text.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import type { SignedToken } from '../../protocol/hsm/session.js';
import type { CliUser, UnsignedToken } from '../../protocol/hsm/session-results.js';
import { readTokenHsmId } from '../../protocol/hsm/quorum-token.js';
import { queryAllHsms, type QueriedMember } from '../sessions/hsm-queries.js';
import { isDone, checkOutcomes, deleteUnusedTokens, type UserSession } from './user-changes.js';

/**
 * Converts a public key to SubjectPublicKeyInfo. Refuses private keys.
 * @throws KeyspanError HsmFactorRefused
 */
export function readPublicPem(pem: string): Uint8Array {
  const refuse = (reason: string): KeyspanError =>
    new KeyspanError('HsmFactorRefused', `The public key cannot be read: ${reason}`);
  return explainInput(() => readPublicKey(pem), refuse).export({ format: 'der', type: 'spki' });
}

/** Requests a login challenge from each active HSM. */
export async function mfaTokens(
  members: readonly QueriedMember[],
  username: string,
): Promise<readonly UnsignedToken[]> {
  const answers = await queryAllHsms(members, 'mfa-challenge', { username });
  return answers.map(({ member, result }) => ({ hsm: member.id, token: result.token }));
}

/** Finds the signed token that came from this HSM. */
function findTokenForHsm(tokens: readonly SignedToken[], hsm: HsmId): SignedToken {
  const own = tokens.find(({ token }) => readTokenHsmId(token) === hsm);
  if (own) return own;
  throw new KeyspanError('HsmFactorRefused', `No token from ${hsm} was signed`);
}

type MfaChange = Omit<HsmFields<'user-change-mfa'>, 'proof'>;

/**
 * Registers a second factor, or removes it if no public key is given. Removing a factor that does
 * not exist is not an error.
 * @throws the same errors as `createUser`
 */
export async function changeMfa(
  session: UserSession,
  change: MfaChange,
  tokens: readonly SignedToken[] = [],
): Promise<void> {
  const { username, password, publicKey } = change;
  const fields = password === undefined ? change : { ...change, passwordId: randomUUID() };
  const outcomes = await session.runOnEach('user-change-mfa', (hsm) =>
    publicKey ? { ...fields, proof: findTokenForHsm(tokens, hsm) } : fields,
  );
  const isOwn = username.toLowerCase() === session.username;
  if (isOwn && password !== undefined && outcomes.some(isDone)) session.setPassword(password);
  checkOutcomes('User change-mfa', outcomes, 'HsmUserNotFound');
  await deleteUnusedTokens(session, change.approval, outcomes);
}

/**
 * Registers the caller's key for approvals.
 * @returns the caller
 * @throws the same errors as `createUser`
 */
export async function changeQuorum(
  session: UserSession,
  publicKey: Uint8Array,
  tokens: readonly SignedToken[],
): Promise<CliUser> {
  const outcomes = await session.runOnEach('user-change-quorum', (hsm) => ({
    publicKey,
    proof: findTokenForHsm(tokens, hsm),
  }));
  checkOutcomes('User change-quorum', outcomes);
  const [first] = outcomes;
  if (first?.status !== 'fulfilled') throw new KeyspanError('VaultUnavailable');
  return first.value;
}
