// The grants that seeds give. Their ids tell them from the grants of CreateGrant.
import { randomBytes } from 'node:crypto';
import { localizeArn, rootArn } from '../../../core/arn.js';
import type { GrantId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { digestValue } from '../../../protocol/seed-rule.js';
import { bindPrincipals } from '../../../auth/policies/principal-ids.js';
import { findNamesakes, isOrphaned } from '../actions/grants.js';
import {
  digestGrantTerms,
  type GrantRecord,
  type GrantTerms,
  type StoredGrant,
} from '../records/grant-records.js';
import type { KeyRecord, StoredKey } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';

type GrantKey = Pick<KeyRecord, 'id' | 'account' | 'region'>;

/** A seed is read before the installation's partition is known. */
function localizeTerms(terms: GrantTerms): GrantTerms {
  const [grantee, retiring] = [terms.grantee, terms.retiring].map((arn) => arn && localizeArn(arn));
  return { ...terms, grantee, retiring };
}

const NAME_DIGEST_CHARS = 16;

/** Names a grant by all its terms, so an edited grant is another one. */
export function nameGrant(given: GrantTerms): string {
  const terms = localizeTerms(given);
  const digest = digestGrantTerms({ ...terms, name: terms.name ?? '' }) ?? '';
  return `${terms.grantee}#${digest.slice(0, NAME_DIGEST_CHARS)}`;
}

/** The id of a grant that is created together with its key, which is the same in each home. */
export const firstGrantId = (key: GrantKey, at: number): GrantId =>
  digestValue(`keyspan grant v1\0${key.id}\0${at}`) as GrantId;

const RANDOM_BYTES = 16;

const laterGrantPrefix = (key: GrantKey): string =>
  digestValue(`keyspan later-grant v1\0${key.id}`).slice(2 * RANDOM_BYTES);

/** The id of a grant that a seed adds later. It ends at random, so that no id is used twice. */
export const laterGrantId = (key: GrantKey): GrantId =>
  (laterGrantPrefix(key) + randomBytes(RANDOM_BYTES).toString('hex')) as GrantId;

export const listGrantPrincipals = ({ grantee, retiring }: GrantTerms): string[] =>
  [grantee ?? [], retiring ?? []].flat();

/** Builds a grant that the account's root issues, bound to the principals that exist now. */
export function buildGrant(
  { identities }: KmsContext,
  key: GrantKey,
  given: GrantTerms & Pick<GrantRecord, 'id' | 'createdAt' | 'rewoundMs'>,
): GrantRecord {
  const terms = localizeTerms(given);
  const principalIds = bindPrincipals(identities, listGrantPrincipals(terms));
  return { ...given, ...terms, principalIds, key: key.id, issuer: rootArn(key.account) };
}

/** As in CreateGrant, a grant that has the same name and terms makes another one unnecessary. */
export const hasNamesake = (kms: KmsContext, key: StoredKey, terms: GrantTerms): boolean =>
  findNamesakes(kms, key, localizeTerms(terms)).some((namesake) => !isOrphaned(kms, namesake));

/** The grants that seeds have given a key, and that have not ended. */
export function listSeededGrants({ records }: KmsContext, key: GrantKey): StoredGrant[] {
  const grants = records.grants.page(key, { after: undefined, limit: Infinity });
  if (grants.length === 0) return [];
  // a grant takes two writes
  const length = LIMITS.seed_key_writes_max / 2;
  const firstIds = new Set(Array.from({ length }, (_, at) => firstGrantId(key, at)));
  const prefix = laterGrantPrefix(key);
  return grants.filter(
    ({ id, endedAt }) => endedAt === undefined && (firstIds.has(id) || id.startsWith(prefix)),
  );
}
