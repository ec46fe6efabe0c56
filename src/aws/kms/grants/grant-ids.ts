import { createHash } from 'node:crypto';
import { KeyspanError } from '../../../core/errors.js';
import { newGrantId, type GrantId } from '../../../core/ids.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { PrincipalIds } from '../../../auth/policies/principal-ids.js';
import { digestGrantTerms, type GrantTerms } from '../records/grant-records.js';
import type { StoredKey } from '../records/records.js';

/**
 * As on AWS, a named grant's id follows from its terms, so a revoked grant that is created again
 * has its old id. That id is still taken while a delayed revocation keeps the old record.
 */
export function chooseGrantId(
  grants: { at(path: string): unknown },
  key: StoredKey,
  terms: GrantTerms,
  principalIds: PrincipalIds | undefined,
): GrantId {
  const digest = digestGrantTerms(terms);
  if (digest === undefined) return newGrantId();
  const source = JSON.stringify(['keyspan named-grant v1', key.arn, digest, principalIds ?? []]);
  const id = createHash('sha256').update(source).digest('hex') as GrantId;
  const isTaken = grants.at(KEYSPACE.kmsGrant(key.account, key.region, key.id, id));
  return isTaken ? newGrantId() : id;
}

/** @throws InvalidGrantIdException for a text that cannot be a grant's id */
export function checkGrantId(id: string): void {
  if (/^[\da-f]+$/i.test(id)) return;
  throw new KeyspanError('InvalidGrantIdException', `Invalid grant ID '${id}'`, { awsMessage: '' });
}
