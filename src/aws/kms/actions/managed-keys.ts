// AWS managed keys. Each belongs to an account and a service, and is created on first use through
// that service. Its policy cannot be changed, and does not allow any other change to the key.
import { aliasArn, keyArn, parseArn } from '../../../core/arn.js';
import { joinParts } from '../../../core/commit.js';
import { newKmsKeyId } from '../../../core/ids.js';
import { evaluate } from '../../../auth/policies/evaluate.js';
import { cachedPolicy } from '../../../auth/policies/policy-document.js';
import { retryOnConflict } from '../../../store/change.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { policiesOn, toAccessRequest } from '../access/authorize.js';
import type { PageRequest } from '../cache/record-cache.js';
import {
  formatManagedPolicy,
  MANAGED_SERVICES,
  type ManagedService,
} from '../formats/managed-policies.js';
import { addMaterial } from '../keys/materials.js';
import { createKeyPart } from '../records/due-keys.js';
import {
  simulatedSeconds,
  encodeAlias,
  type StoredAlias,
  type KeyRecord,
} from '../records/records.js';
import type { KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { enabledAt } from '../keys/rotation-schedule.js';

const PREFIX = 'alias/aws/';
/** AWS uses a fixed period (developer guide, rotating AWS managed keys) */
const ROTATION_DAYS = 365;
const BY_ALIAS = new Map(MANAGED_SERVICES.map((service) => [PREFIX + service.name, service]));

/**
 * An alias for ListAliases. Without `record`, its key has not been created yet, so it has no
 * TargetKeyId.
 */
export interface ListedAlias extends Pick<StoredAlias, 'name' | 'arn'> {
  readonly record?: StoredAlias;
}

/**
 * One page of an account's aliases, including those of AWS managed keys that were not created yet.
 */
export function listedAliases(
  kms: KmsContext,
  place: { readonly account: string; readonly region: string },
  page: PageRequest,
): ListedAlias[] {
  const { account, region } = place;
  const own = kms.records.aliases(account, region, page);
  const listed = own.map((record): ListedAlias => ({ name: record.name, arn: record.arn, record }));
  const last = own.length < page.limit ? undefined : own.at(-1)?.name;
  for (const name of BY_ALIAS.keys()) {
    const isBefore = page.after !== undefined && name <= page.after;
    const isAfter = last !== undefined && name > last;
    if (isBefore || isAfter || kms.records.alias(account, region, name)) continue;
    listed.push({ name, arn: aliasArn(region, account, name) });
  }
  return listed.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, page.limit);
}

/** Whether a request may create AWS managed keys. */
export const mayNeedManagedKey = ({ action, caller }: KmsRequest): boolean =>
  action === 'DescribeKey' || caller.origin?.viaService !== undefined;

/**
 * Creates any missing AWS managed keys that the request names, if the request comes through their
 * service or is DescribeKey (API reference, DescribeKey).
 * @throws the vault's errors
 */
export async function createManagedKeys(kms: KmsContext, request: KmsRequest): Promise<void> {
  const params: KmsResponse = request.params;
  for (const field of ['KeyId', 'SourceKeyId', 'DestinationKeyId']) {
    const given = params[field];
    if (typeof given !== 'string' || !given.includes(PREFIX)) continue;
    const name = parseAliasName(request, given);
    const service = name === undefined ? undefined : BY_ALIAS.get(name);
    if (!service || !isForService(request, service)) continue;
    if (mayUse(kms, request, service)) await createManagedKey(kms, request, service);
  }
}

/** Extracts the alias name from a key reference in the caller's account and region. */
function parseAliasName({ caller }: KmsRequest, given: string): string | undefined {
  if (given.startsWith(PREFIX)) return given;
  const arn = parseArn(given);
  const { account } = caller.principal;
  const isOwn = arn?.service === 'kms' && arn.region === caller.region && arn.account === account;
  return isOwn ? arn.resource : undefined;
}

function isForService({ action, caller }: KmsRequest, service: ManagedService): boolean {
  if (action === 'DescribeKey') return true;
  const { via = [service.name] } = service;
  return via.some((name) => caller.origin?.viaService === `${name}.${caller.region}.amazonaws.com`);
}

/**
 * Whether the key's policy would allow the request, so that unauthorized requests create no keys.
 * Services are trusted to act only for authorized callers.
 */
function mayUse(kms: KmsContext, { action, caller }: KmsRequest, service: ManagedService): boolean {
  if (action !== 'DescribeKey') return true;
  const { account } = caller.principal;
  const { region } = caller;
  const document = cachedPolicy(formatManagedPolicy(service, { account, region }), 'key');
  const permission = 'kms:DescribeKey';
  const access = { kms, caller, action: permission, key: undefined, details: {} };
  const request = toAccessRequest(access, keyArn(region, account, newKmsKeyId()));
  return evaluate(request, { ...policiesOn(access), resource: { document, account } }).allowed;
}

/** Creates the key once, even with concurrent requests. */
async function createManagedKey(
  kms: KmsContext,
  request: KmsRequest,
  service: ManagedService,
): Promise<void> {
  const { principal, region } = request.caller;
  const create = async (): Promise<void> => {
    if (kms.records.alias(principal.account, region, PREFIX + service.name)) return;
    await commitKey(kms, request, service);
  };
  await retryOnConflict(create, () => kms.records.catchUp(request.call.deadline));
}

async function commitKey(
  kms: KmsContext,
  request: KmsRequest,
  service: ManagedService,
): Promise<void> {
  const { caller } = request;
  const key = buildKeyRecord(kms, {
    account: caller.principal.account,
    region: caller.region,
    service,
  });
  const { account, region, createdAt } = key;
  const name = PREFIX + service.name;
  const aliasPath = KEYSPACE.kmsAlias(account, region, name);
  const alias = encodeAlias({ name, target: key.id, createdAt, updatedAt: createdAt });
  await addMaterial(kms, request, key, (material) => ({
    part: joinParts(createKeyPart({ ...key, currentMaterial: material.id }), {
      compares: [{ key: aliasPath, modRevision: null }],
      writes: [{ op: 'put', key: aliasPath, value: alias }],
    }),
  }));
}

function buildKeyRecord(
  kms: KmsContext,
  place: {
    readonly account: string;
    readonly region: string;
    readonly service: ManagedService;
  },
): KeyRecord {
  const { account, region, service } = place;
  const createdAt = simulatedSeconds(kms.clock);
  return {
    id: newKmsKeyId(),
    account,
    region,
    description:
      `Default key that protects my ${service.title} ${service.contents ?? 'data'} ` +
      'when no other key is defined',
    spec: 'SYMMETRIC_DEFAULT',
    usage: 'ENCRYPT_DECRYPT',
    origin: 'AWS_KMS',
    state: 'Enabled',
    createdAt,
    policy: formatManagedPolicy(service, place),
    multiRegion: false,
    onDemandRotations: 0,
    tags: [],
    manager: 'AWS',
    rotation: enabledAt(createdAt, ROTATION_DAYS),
  };
}
