import { KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import type { HsmRole } from '../../protocol/hsm/frames.js';
import { readTokenHsmId, splitTokens } from '../../protocol/hsm/quorum-token.js';
import type { AdminService } from '../../protocol/hsm/session.js';
import type { Approval } from '../../protocol/hsm/user-schemas.js';
import type { Session } from './authority.js';
import type { IssuedToken, QuorumTokens } from './quorum-tokens.js';
import type { UserRecord } from './records.js';
import { isSignatureValid } from './user-factors.js';

/** What requires quorum approval: an admin service, or an operation on a key. */
export type ApprovalRequirement =
  | { readonly service: AdminService }
  | {
      readonly service: 'key-usage' | 'key-management';
      readonly key: {
        /** as in `token-create` */
        readonly reference: string;
        readonly owner: string;
        readonly sharedWith: readonly string[];
      };
      /** the M of "M of N"; 0 and 1 mean that no approvals are needed */
      readonly approvals: number;
    };

/** CloudHSM's messages. */
const WRONG_PAIR = 'Invalid username-signature pair for quorum authorization';
const NO_SIGNATURES = 'No token signatures provided';
const tooFew = (count: number, needed: number): string =>
  `Too few quorum approvals: currently ${count} approvals, but ${needed} approvals required`;

const refused = (message?: string): KeyspanError => new KeyspanError('HsmQuorumRefused', message);

/** What an HSM knows that decides about approvals. */
interface Records {
  readonly identity: { readonly hsm: HsmId };
  readonly tokens: Pick<QuorumTokens, 'find'>;
  user(name: string): UserRecord | undefined;
}

/**
 * Checks that `needed` users have signed a token that was issued for this purpose.
 * @throws KeyspanError HsmQuorumRequired, HsmQuorumRefused
 */
export function verifyApproval(
  records: Records,
  session: Session,
  requirement: ApprovalRequirement & { readonly needed: number },
  approval: Approval | undefined,
): { token: IssuedToken; signers: UserRecord[] } {
  const { needed } = requirement;
  // CloudHSM uses a different message for keys
  if (!approval) throw 'key' in requirement ? refused() : new KeyspanError('HsmQuorumRequired');
  const { data, signatures } = approval;
  if (signatures.length === 0) throw refused(NO_SIGNATURES);
  const token = findOwnToken(records, session, requirement, data);
  const signers = new Map<string, UserRecord>();
  for (const { username, role, signature } of signatures) {
    const user = records.user(username);
    const isEligible = user?.quorum && user.publicKey && mayApprove(requirement, user, role);
    if (!isEligible || !isSignatureValid(user.publicKey, data, signature))
      throw refused(WRONG_PAIR);
    signers.set(user.username, user);
  }
  if (signers.size < needed) throw refused(tooFew(signers.size, needed));
  return { token, signers: [...signers.values()] };
}

/** Finds this HSM's token for this login and purpose. */
function findOwnToken(
  records: Records,
  session: Session,
  requirement: ApprovalRequirement,
  data: Uint8Array,
): IssuedToken {
  const { hsm } = records.identity;
  const own = splitTokens(data)?.filter((token) => readTokenHsmId(token) === hsm);
  // a signature may approve only one operation on each HSM
  if (!own || own.length > 1) throw refused();
  const [token] = own;
  const issued = token && records.tokens.find(session, token);
  if (!issued) throw refused(WRONG_PAIR);
  const key = 'key' in requirement ? requirement.key.reference : undefined;
  if (issued.service !== requirement.service || issued.key !== key) throw refused();
  return issued;
}

function mayApprove(
  requirement: ApprovalRequirement,
  user: UserRecord,
  role: HsmRole | undefined,
): boolean {
  if (role !== undefined && role !== user.role) return false;
  if (!('key' in requirement)) return user.role === 'admin';
  const { owner, sharedWith } = requirement.key;
  const hasAccess = owner === user.username || sharedWith.includes(user.username);
  return user.role === 'crypto-user' && hasAccess;
}
