import { type ApprovalRequirement, verifyApproval } from '../../authority/approvals.js';
import type { Session } from '../../authority/authority.js';
import { auditApprovals } from '../../state/command-audit.js';
import type { Hsm } from '../../state/hsm.js';
import { quorumValues } from '../../state/policies.js';
import type { KeyRecord } from '../../authority/records.js';
import type { Approval } from '../../../protocol/hsm/user-schemas.js';

/**
 * Checks the approvals for an operation with a key. Call it after all other checks, because it
 * consumes the approval.
 * @throws KeyspanError when approvals are missing or wrong
 */
export function requireKeyApproval(
  hsm: Hsm,
  session: Session,
  record: KeyRecord,
  request: {
    readonly service: 'key-usage' | 'key-management';
    readonly approval: Approval | undefined;
  },
): void {
  const { object, owner, sharedWith } = record;
  if (!object) return;
  const approvals = request.service === 'key-usage' ? object.use : object.manage;
  if (approvals < 2) return;
  const key = { reference: record.id, owner, sharedWith };
  requireApproval(hsm, session, { service: request.service, key, approvals }, request.approval);
}

/**
 * Checks the approvals of M of N users, and consumes the token.
 * @throws KeyspanError HsmQuorumRequired, or HsmQuorumRefused, in which case the token remains
 * valid
 */
export function requireApproval(
  hsm: Hsm,
  session: Session,
  requirement: ApprovalRequirement,
  approval: Approval | undefined,
): void {
  const needed =
    'approvals' in requirement ? requirement.approvals : quorumValues(hsm)[requirement.service];
  if (needed <= 1) return;
  const { token, signers } = verifyApproval(hsm, session, { ...requirement, needed }, approval);
  hsm.tokens.consume(token);
  auditApprovals(hsm, session, signers);
}
