import { authorizeAccount, authorizeKey, findAuthorized } from '../access/authorize.js';
import { withKeyStore, toKeyMetadata } from '../keys/key-metadata.js';
import { requireState } from '../keys/key.js';
import { changeKey, requireReplaced } from '../keys/key-change.js';
import { findKey, findKeyById } from '../keys/key-lookup.js';
import { pageByName, paginate, readMarker } from '../keys/pagination.js';
import { listReplicaRegions } from '../keys/related-keys.js';
import { createKey, createdKey } from './key-creation.js';
import type { KeyRecord } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext } from '../requests/request.js';
import type { KmsRequest } from '../requests/request.js';

export const KEY_ACTIONS = {
  CreateKey: {
    scope: 'account',
    states: 'any',
    quota: 5,
    logs: ['CustomerMasterKeySpec', 'KeyMetadata', 'KeyUsage', 'MultiRegion', 'Origin', 'XksKeyId'],
    defaults: {
      Description: '',
      Origin: 'AWS_KMS',
      BypassPolicyLockoutSafetyCheck: false,
      KeySpec: 'SYMMETRIC_DEFAULT',
      KeyUsage: 'ENCRYPT_DECRYPT',
    },
    secondNames: { KeySpec: 'customerMasterKeySpec' },
    replay: createdKey,
    run: createKey,
  },
  DescribeKey: { scope: 'any key', states: 'any', quota: 2_000, run: describeKey },
  GetKeyLastUsage: {
    scope: 'own key',
    states: 'any',
    quota: 5,
    needsLeader: true,
    run: getKeyLastUsage,
  },
  ListKeys: {
    scope: 'account',
    states: 'any',
    quota: 500,
    logs: ['ResourceOwners'],
    run: listKeys,
  },
  EnableKey: {
    scope: 'own key',
    states: 'switch',
    quota: 5,
    run: (kms, request) => switchState(kms, request, 'Enabled'),
  },
  DisableKey: {
    scope: 'own key',
    states: 'switch',
    quota: 5,
    run: (kms, request) => switchState(kms, request, 'Disabled'),
  },
  UpdateKeyDescription: { scope: 'own key', states: 'attach', quota: 5, run: updateKeyDescription },
} satisfies KmsActions;

const LIST_LIMIT = 100;

async function describeKey(
  kms: KmsContext,
  request: KmsRequest<'DescribeKey'>,
): Promise<KmsResponse> {
  const { key, alias } = findKey(kms.records, request, request.params.KeyId);
  authorizeKey(kms, request, key, { alias });
  const shown = kms.visibility.show(request.action, key);
  const metadata = toKeyMetadata(shown, listReplicaRegions(kms.records, key));
  return { KeyMetadata: withKeyStore(kms, key, metadata) };
}

/** Returns the key's id, not its ARN, as in the developer guide's examples. */
async function getKeyLastUsage(
  kms: KmsContext,
  request: KmsRequest<'GetKeyLastUsage'>,
): Promise<KmsResponse> {
  const key = findAuthorized(kms, request);
  const last = await kms.usage.lastUse(key);
  return {
    KeyId: key.id,
    KeyLastUsage: last
      ? {
          Operation: last.action,
          Timestamp: last.at,
          CloudTrailEventId: last.eventId,
          KmsRequestId: last.requestId,
        }
      : {},
    TrackingStartDate: kms.usage.trackedSince(key),
    KeyCreationDate: key.createdAt,
  };
}

const nameByCreation = ({ createdAt, id }: KeyRecord): string =>
  `${createdAt.toFixed(3).padStart(16, '0')} ${id}`;
const byCreation = (a: KeyRecord, b: KeyRecord): number =>
  nameByCreation(a) < nameByCreation(b) ? -1 : 1;

/** Lists the caller's own keys. AWS RAM, which shares keys of other accounts, is not supported. */
async function listKeys(kms: KmsContext, request: KmsRequest<'ListKeys'>): Promise<KmsResponse> {
  const { principal, region } = request.caller;
  const { Limit = LIST_LIMIT, Marker, ResourceOwners = ['SELF'] } = request.params;
  authorizeAccount(kms, request);
  const list = (page: { after: string | undefined; limit: number }) =>
    ResourceOwners.includes('SELF') ? kms.records.keys(principal.account, region, page) : [];
  // LocalStack's hooks find their keys by their places in the list
  const { items, fields } = kms.isStandIn
    ? pageByName(
        list({ after: undefined, limit: Infinity }).sort(byCreation),
        { Limit, Marker },
        nameByCreation,
      )
    : paginate(list({ after: readMarker(Marker), limit: Limit + 1 }), Limit, (key) => key.id);
  return { Keys: items.map((key) => ({ KeyId: key.id, KeyArn: key.arn })), ...fields };
}

async function switchState(
  kms: KmsContext,
  request: KmsRequest<'EnableKey' | 'DisableKey'>,
  state: KeyRecord['state'],
): Promise<KmsResponse> {
  const key = findKeyById(kms.records, request, request.params.KeyId);
  const idle = state === 'Disabled' ? [await kms.usage.idleTime(key)] : [];
  authorizeKey(kms, request, key, { keys: () => idle });
  requireState(key, request.rules);
  if (key.state !== state) await changeKey(kms, request, key, { state });
  return {};
}

async function updateKeyDescription(
  kms: KmsContext,
  request: KmsRequest<'UpdateKeyDescription'>,
): Promise<KmsResponse> {
  const { Description } = request.params;
  const key = findAuthorized(kms, request);
  requireState(key, request.rules);
  requireReplaced(request, key, 'description');
  if (key.description !== Description) {
    await changeKey(kms, request, key, { description: Description });
  }
  return {};
}
