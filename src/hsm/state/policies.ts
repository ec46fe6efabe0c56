import { asBuffer } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { decodeCbor, encodeCbor } from '../../protocol/hsm/frame-codec.js';
import { mtlsPolicy, NO_MTLS } from '../../protocol/hsm/mtls-frames.js';
import { accept, int, oneOf, tuple } from '../../protocol/schema.js';
import type { AdminService } from '../../protocol/hsm/session.js';
import type { HsmQuorumValues, Policies } from '../../protocol/hsm/quorum-frames.js';
import type { Hsm } from './hsm.js';

const VERSION = 2;
const RECORD = 'quorum';
const DEFAULTS: Policies = { quorum: { user: 1, quorum: 1, cluster: 1 }, mtls: NO_MTLS };

const value = int({ min: 1, max: LIMITS.quorum_approvals_max });
const withoutMtls = tuple(oneOf(1), value, value, value);
const withMtls = tuple(oneOf(VERSION), value, value, value, mtlsPolicy);

/** @throws KeyspanError HsmBadRecord */
export function decodePolicies(body: Uint8Array): Policies {
  const stored = decodeCbor(body, 'HsmBadRecord');
  const read = accept(withoutMtls, stored) ?? accept(withMtls, stored);
  if (!read) throw new KeyspanError('HsmBadRecord', 'the quorum values cannot be read');
  const [, user, quorum, cluster, mtls = NO_MTLS] = read;
  return { quorum: { user, quorum, cluster }, mtls };
}

export function readPolicies(hsm: Hsm): Policies {
  const body = hsm.member.metadata.get(RECORD);
  return body ? decodePolicies(body) : DEFAULTS;
}

export const quorumValues = (hsm: Hsm): HsmQuorumValues => readPolicies(hsm).quorum;

/**
 * Writes the policies if the token has none.
 * @returns whether it had lost policies other than the defaults
 */
export function restorePolicies(
  { member: { metadata } }: Hsm,
  body: Uint8Array | undefined,
  { dryRun }: { dryRun: boolean },
): boolean {
  if (!body || metadata.get(RECORD)) return false;
  if (!dryRun) metadata.put(RECORD, body);
  return !asBuffer(encodePolicies(decodePolicies(body))).equals(encodePolicies(DEFAULTS));
}

/** The encoding on the token, for joining HSMs and in backups. */
export function encodePolicies({ quorum: { user, quorum, cluster }, mtls }: Policies): Uint8Array {
  return encodeCbor([VERSION, user, quorum, cluster, mtls]);
}

export function changePolicies(hsm: Hsm, change: Partial<Policies>): void {
  hsm.member.metadata.put(RECORD, encodePolicies({ ...readPolicies(hsm), ...change }));
}

/** @param body undefined for an old backup that has no policies */
export function replacePolicies({ member: { metadata } }: Hsm, body?: Uint8Array): void {
  if (!body) return metadata.delete(RECORD);
  decodePolicies(body);
  const present = metadata.get(RECORD);
  // skip an unchanged value, because each write to the token takes milliseconds
  if (!present || !asBuffer(present).equals(body)) metadata.put(RECORD, body);
}

/** Returns the reason why a value cannot be set, or undefined if it can. */
export function quorumValueError(
  values: HsmQuorumValues,
  service: AdminService,
  wanted: number,
  admins: number,
): string | undefined {
  if (wanted > admins) {
    return `The quorum value must not be greater than the number of admins, which is ${admins}`;
  }
  // a note in AWS's guide also forbids raising the others above `quorum`, but its examples do so
  if (service !== 'quorum' || wanted >= values.quorum) return undefined;
  if (wanted >= Math.max(values.user, values.cluster)) return undefined;
  return 'The value must not be less than those of the user and cluster services. Lower them first';
}
