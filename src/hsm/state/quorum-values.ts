import { asBuffer } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { decodeCbor, encodeCbor } from '../../protocol/hsm/frame-codec.js';
import { accept, int, oneOf, tuple } from '../../protocol/schema.js';
import type { AdminService } from '../../protocol/hsm/session.js';
import type { HsmQuorumValues } from '../../protocol/hsm/quorum-frames.js';
import type { Machine } from './machine.js';

/** The number of admins who must approve operations of each service, stored on the token. */
const VERSION = 1;
const QUORUM_RECORD = 'quorum';
const DEFAULTS: HsmQuorumValues = { user: 1, quorum: 1, cluster: 1 };

const value = int({ min: 1, max: LIMITS.quorum_approvals_max });
const storedValues = tuple(oneOf(VERSION), value, value, value);

/** @throws KeyspanError HsmBadRecord */
function decodeValues(body: Uint8Array): HsmQuorumValues {
  const read = accept(storedValues, decodeCbor(body, 'HsmBadRecord'));
  if (!read) throw new KeyspanError('HsmBadRecord', 'the quorum values cannot be read');
  const [, user, quorum, cluster] = read;
  return { user, quorum, cluster };
}

/** Reads the quorum values. A value of 1 means that no other admin needs to approve. */
export function quorumValues(machine: Machine): HsmQuorumValues {
  const body = machine.member.metadata.get(QUORUM_RECORD);
  return body ? decodeValues(body) : DEFAULTS;
}

/**
 * Writes the values if the token has none.
 * @returns whether it had lost values other than the defaults
 */
export function restoreQuorumValues(
  { member: { metadata } }: Machine,
  body: Uint8Array | undefined,
  { dryRun }: { dryRun: boolean },
): boolean {
  if (!body || metadata.get(QUORUM_RECORD)) return false;
  if (!dryRun) metadata.put(QUORUM_RECORD, body);
  return !asBuffer(body).equals(encodeQuorumValues(DEFAULTS));
}

/** The encoding on the token, for joining HSMs and in backups. */
export const encodeQuorumValues = ({ user, quorum, cluster }: HsmQuorumValues): Uint8Array =>
  encodeCbor([VERSION, user, quorum, cluster]);

export function putQuorumValues({ member: { metadata } }: Machine, values: HsmQuorumValues): void {
  metadata.put(QUORUM_RECORD, encodeQuorumValues(values));
}

/** @param body undefined for an old backup that has no quorum values */
export function replaceQuorumValues({ member: { metadata } }: Machine, body?: Uint8Array): void {
  if (!body) return metadata.delete(QUORUM_RECORD);
  decodeValues(body);
  const present = metadata.get(QUORUM_RECORD);
  // skip an unchanged value, because each write to the token takes milliseconds
  if (!present || !asBuffer(present).equals(body)) metadata.put(QUORUM_RECORD, body);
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
  if (service !== 'quorum') {
    if (wanted <= values.quorum) return undefined;
    return 'The value must not be greater than that of the quorum service. Raise that one first';
  }
  if (wanted >= Math.max(values.user, values.cluster)) return undefined;
  return 'The value must not be less than those of the user and cluster services. Lower them first';
}
