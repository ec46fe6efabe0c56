import { KeyspanError } from '../../../core/errors.js';
import type { HsmRole } from '../../../protocol/hsm/frames.js';
import type { AdminService } from '../../../protocol/hsm/session.js';
import { readTokenHsmId, splitTokens } from '../../../protocol/hsm/quorum-token.js';
import { auditApprovals } from '../../state/command-audit.js';
import type { Session } from '../../authority/authority.js';
import type { Machine } from '../../state/machine.js';
import type { IssuedToken } from '../../authority/quorum-tokens.js';
import { quorumValues } from '../../state/policies.js';
import type { UserRecord } from '../../authority/records.js';
import { isSignatureValid } from '../../authority/user-factors.js';
import type { Approval } from '../../../protocol/hsm/user-schemas.js';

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

/**
 * Checks the approvals of M of N users, and consumes the token.
 * @throws KeyspanError HsmQuorumRequired, or HsmQuorumRefused, in which case the token remains
 * valid
 */
export function requireApproval(
  machine: Machine,
  session: Session,
  requirement: ApprovalRequirement,
  approval: Approval | undefined,
): void {
  const needed =
    'approvals' in requirement ? requirement.approvals : quorumValues(machine)[requirement.service];
  if (needed <= 1) return;
  // CloudHSM uses a different message for keys
  if (!approval) throw 'key' in requirement ? refused() : new KeyspanError('HsmQuorumRequired');
  const { data, signatures } = approval;
  if (signatures.length === 0) throw refused(NO_SIGNATURES);
  const token = findOwnToken(machine, session, requirement, data);
  const signers = new Map<string, UserRecord>();
  for (const { username, role, signature } of signatures) {
    const user = machine.user(username);
    const isEligible = user?.quorum && user.publicKey && mayApprove(requirement, user, role);
    if (!isEligible || !isSignatureValid(user.publicKey, data, signature))
      throw refused(WRONG_PAIR);
    signers.set(user.username, user);
  }
  if (signers.size < needed) throw refused(tooFew(signers.size, needed));
  machine.tokens.consume(token);
  auditApprovals(machine, session, [...signers.values()]);
}

/** Finds this HSM's token for this login and purpose. */
function findOwnToken(
  machine: Machine,
  session: Session,
  requirement: ApprovalRequirement,
  data: Uint8Array,
): IssuedToken {
  const { hsm } = machine.identity;
  const own = splitTokens(data)?.filter((token) => readTokenHsmId(token) === hsm);
  // a signature may approve only one operation on each HSM
  if (!own || own.length > 1) throw refused();
  const [token] = own;
  const issued = token && machine.tokens.find(session, token);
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
