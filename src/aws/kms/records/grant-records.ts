import { createHash } from 'node:crypto';
import { isAccount, isRegion, keyArn } from '../../../core/arn.js';
import { assert } from '../../../core/assert.js';
import type { CommitPart } from '../../../core/commit.js';
import { isGrantId, isStoredKeyId, type GrantId, type KmsKeyId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import {
  id,
  int,
  list,
  number,
  object,
  oneOf,
  optional,
  text,
  tuple,
  type Infer,
} from '../../../protocol/schema.js';
import { GRANT_OPERATIONS } from '../../../protocol/aws/kms-fields.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { Entry } from '../../../store/store.js';
import { decodeValue, encodeValue, pickFields } from '../../../store/value.js';
import { principalIdsSchema, type PrincipalIds } from '../../../auth/policies/principal-ids.js';

/** The stored records of grants, and their parsed versions in the cache. */
const GRANT_VERSION = 3;
const NAME_VERSION = 1;

const principal = text({ max: 256 });
const content = text({ min: 0, max: LIMITS.kms_grant_pair_max_chars });
/** names in a context are limited only by the request size */
const pairs = list(tuple(text({ min: 0, max: LIMITS.request_size_max_bytes }), content), {
  max: LIMITS.kms_grant_pairs_max,
});
const constraints = object({
  equals: optional(pairs),
  subset: optional(pairs),
  sourceArn: optional(text({ max: 512 })),
});
/** simulated time in seconds since 1970 */
const time = number;

const grantFields = {
  v: oneOf(1, 2, GRANT_VERSION),
  id: id<GrantId>(isGrantId),
  key: id<KmsKeyId>(isStoredKeyId),
  name: optional(text({ max: 256 })),
  /**
   * the ARN of an account root, a user, a role or a session, or a service's name; either this or
   * `granteeService` is present
   */
  grantee: optional(principal),
  granteeService: optional(principal),
  retiring: optional(principal),
  retiringService: optional(principal),
  principalIds: principalIdsSchema,
  /** unique, in AWS's order */
  operations: list(oneOf(...GRANT_OPERATIONS), { min: 1, max: GRANT_OPERATIONS.length }),
  constraints,
  /** the root of the issuing account */
  issuer: principal,
  createdAt: time,
  /** how far the clock had been moved back by then; only stored with a `grantDelayMs` */
  rewoundMs: optional(int({ min: 0 })),
  /** the steady time when it was retired or revoked; only stored with a `grantDelayMs` */
  endedAt: optional(time),
};
const grantRecord = object(grantFields);
const GRANT_FIELDS = Object.keys(grantFields).filter((field) => field !== 'v');
export type GrantRecord = Omit<Infer<typeof grantRecord>, 'v'>;

/** What a grant allows, without its issuer and times. */
export type GrantTerms = Omit<
  GrantRecord,
  'id' | 'key' | 'issuer' | 'principalIds' | 'createdAt' | 'rewoundMs' | 'endedAt'
>;

export interface StoredGrant extends GrantRecord {
  readonly kind: 'grant';
  readonly account: string;
  readonly region: string;
  /** its path in the store, and the revision for conditional changes */
  readonly path: string;
  readonly modRevision: number;
  readonly keyArn: string;
}

/** Omits fields that are not part of the stored record. */
export function encodeGrant(grant: GrantRecord): Uint8Array {
  const record = pickFields(grant, GRANT_FIELDS);
  grantRecord({ v: GRANT_VERSION, ...record });
  return encodeValue(GRANT_VERSION, record);
}

/** @throws StoreCorrupt */
export function decodeGrant(entry: Entry): StoredGrant {
  const { v: _, ...grant } = decodeValue(entry.value, grantRecord);
  const [, , account = '', region = ''] = entry.key.split('/');
  assert(isAccount(account) && isRegion(region), 'a grant path has an account and a region');
  const path = KEYSPACE.kmsGrant(account, region, grant.key, grant.id);
  assert(path === entry.key, 'a grant path matches its record');
  const { modRevision } = entry;
  return {
    ...grant,
    kind: 'grant',
    account,
    region,
    path,
    modRevision,
    keyArn: keyArn(region, account, grant.key),
  };
}

/**
 * Hashes the name and terms, which are equal for repeated requests. Undefined for a grant without a
 * name.
 */
export function digestGrantTerms(terms: GrantTerms): string | undefined {
  if (terms.name === undefined) return undefined;
  const { equals, subset, sourceArn } = terms.constraints;
  const sorted = (given: typeof equals): typeof equals =>
    given?.toSorted(([a], [b]) => (a < b ? -1 : 1));
  const same = [
    terms.name,
    terms.grantee ?? null,
    terms.granteeService ?? null,
    terms.retiring ?? null,
    terms.retiringService ?? null,
    terms.operations,
    sorted(equals) ?? null,
    sorted(subset) ?? null,
    sourceArn ?? null,
  ];
  return createHash('sha256').update(JSON.stringify(same)).digest('hex');
}

/** The location of a grant's key. */
interface KeyOfGrant {
  readonly account: string;
  readonly region: string;
}

/**
 * The part of a commit that creates a grant. It also stores the name's hash, so that only one of
 * several identical concurrent requests succeeds, on any daemon.
 */
export function addGrant(at: KeyOfGrant, grant: GrantRecord): CommitPart {
  const path = KEYSPACE.kmsGrant(at.account, at.region, grant.key, grant.id);
  const part: CommitPart = {
    compares: [{ key: path, modRevision: null }],
    writes: [{ op: 'put', key: path, value: encodeGrant(grant) }],
  };
  const name = namePath(at, grant);
  if (name === undefined) return part;
  const value = encodeValue(NAME_VERSION, { grant: grant.id });
  return {
    compares: [...part.compares, { key: name, modRevision: null }],
    writes: [...part.writes, { op: 'put', key: name, value }],
  };
}

/**
 * The part of a commit that creates a grant with the same name and terms as an older one, which
 * stays. Writing the older one again lets only one of several concurrent requests succeed.
 */
export function addSuccessor(older: StoredGrant, grant: GrantRecord): CommitPart {
  const path = KEYSPACE.kmsGrant(older.account, older.region, grant.key, grant.id);
  return {
    compares: [
      { key: path, modRevision: null },
      { key: older.path, modRevision: older.modRevision },
    ],
    writes: [
      { op: 'put', key: path, value: encodeGrant(grant) },
      { op: 'put', key: older.path, value: encodeGrant(older) },
    ],
  };
}

/** The part of a commit that binds a grant to other unique ids. */
export function bindGrant(grant: StoredGrant, principalIds: PrincipalIds): CommitPart {
  return {
    compares: [{ key: grant.path, modRevision: grant.modRevision }],
    writes: [{ op: 'put', key: grant.path, value: encodeGrant({ ...grant, principalIds }) }],
  };
}

/** The part of a commit that deletes a grant: one compare, at most two writes. */
export function removeGrant(grant: StoredGrant): CommitPart {
  return {
    compares: [{ key: grant.path, modRevision: grant.modRevision }],
    writes: [{ op: 'delete', key: grant.path }, ...releaseName(grant)],
  };
}

/**
 * The part of a commit that marks a grant as revoked or retired, when eventual consistency is
 * simulated.
 */
export function endGrant(grant: StoredGrant, endedAt: number): CommitPart {
  return {
    compares: [{ key: grant.path, modRevision: grant.modRevision }],
    writes: [
      { op: 'put', key: grant.path, value: encodeGrant({ ...grant, endedAt }) },
      ...releaseName(grant),
    ],
  };
}

/**
 * A revoked or retired grant has already released its name, which another grant may now be using.
 */
function releaseName(grant: StoredGrant): CommitPart['writes'] {
  const name = grant.endedAt === undefined ? namePath(grant, grant) : undefined;
  return name === undefined ? [] : [{ op: 'delete', key: name }];
}

function namePath(at: KeyOfGrant, grant: GrantRecord): string | undefined {
  const digest = digestGrantTerms(grant);
  if (digest === undefined) return undefined;
  return KEYSPACE.kmsGrantName(at.account, at.region, grant.key, digest);
}
