// Compares events with the examples in the KMS guide ("Examples of AWS KMS log entries").
import { expect, test } from 'vitest';
import { eventually } from '../../../support/daemon/daemon-fixture.js';
import { ALICE, KmsFixture } from '../../../support/kms/kms-fixture.js';
import { SoftwareKeyStores } from '../../../support/kms/software-key-stores.js';

const CLUSTER = 'cluster-abcdefg2345';
const RESTORED_CLUSTER = 'cluster-hijklmn2345';

/** The values that Keyspan chooses. The events are compared with these names in their place. */
const STORE = 'STORE-ID';
const KEY = 'KEY-ARN';
const BACKING_KEY = 'BACKING-KEY-ID';
const RETIRED_GRANT = 'RETIRED-GRANT-ID';
const REVOKED_GRANT = 'REVOKED-GRANT-ID';

async function createConnectedStore(at: KmsFixture): Promise<string> {
  const { CustomKeyStoreId } = await at.call('CreateCustomKeyStore', {
    CustomKeyStoreName: 'letters',
    CloudHsmClusterId: CLUSTER,
    KeyStorePassword: 'kmsPswd1',
    TrustAnchorCertificate: 'x',
  });
  await at.call('ConnectCustomKeyStore', { CustomKeyStoreId });
  await eventually(async () => {
    const { CustomKeyStores } = await at.call('DescribeCustomKeyStores', { CustomKeyStoreId });
    return CustomKeyStores[0]?.ConnectionState === 'CONNECTED' ? true : undefined;
  }, 'the store is connected');
  return CustomKeyStoreId;
}

async function useGrants(at: KmsFixture, KeyId: string) {
  const terms = {
    KeyId,
    GranteePrincipal: ALICE.principal.arn,
    Operations: ['Encrypt', 'RetireGrant'],
    Constraints: { EncryptionContextSubset: { Team: 'a' } },
  };
  const retired = await at.call('CreateGrant', terms);
  const revoked = await at.call('CreateGrant', terms);
  await at.call('ListGrants', { KeyId, Limit: 10 });
  await at.call('RetireGrant', { GrantToken: retired.GrantToken }, ALICE);
  await at.call('RevokeGrant', { KeyId, GrantId: revoked.GrantId });
  return { [RETIRED_GRANT]: retired.GrantId, [REVOKED_GRANT]: revoked.GrantId };
}

/** Takes a key store, a key and two grants from creation to deletion. */
async function recordEvents(): Promise<Record<string, unknown>[]> {
  const peers = new SoftwareKeyStores();
  const keyStores = { connectors: { AWS_CLOUDHSM: peers }, timeScale: 0 };
  await using at = await KmsFixture.open(undefined, undefined, { keyStores });
  const CustomKeyStoreId = await createConnectedStore(at);
  const { Arn: KeyId } = await at.createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId });
  const [backingKey = ''] = peers.vaults.get(CustomKeyStoreId)?.keys.keys() ?? [];
  const { CiphertextBlob } = await at.call('GenerateDataKey', { KeyId, KeySpec: 'AES_256' });
  await at.call('Decrypt', { KeyId, CiphertextBlob });
  const grants = await useGrants(at, KeyId);
  await at.refused('ScheduleKeyDeletion', { KeyId }, ALICE);
  await at.refused('DisconnectCustomKeyStore', { CustomKeyStoreId }, ALICE);
  await at.call('ScheduleKeyDeletion', { KeyId });
  at.time.simulated += 31 * 86_400_000;
  await at.kms.jobs.run();
  await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId });
  await at.call('UpdateCustomKeyStore', {
    CustomKeyStoreId,
    NewCustomKeyStoreName: 'parcels',
    CloudHsmClusterId: RESTORED_CLUSTER,
  });
  await at.call('DeleteCustomKeyStore', { CustomKeyStoreId });

  const chosen = { [STORE]: CustomKeyStoreId, [KEY]: KeyId, [BACKING_KEY]: backingKey, ...grants };
  let text = JSON.stringify(await at.auditLines());
  for (const [name, value] of Object.entries(chosen)) text = text.replaceAll(value, name);
  return JSON.parse(text) as Record<string, unknown>[];
}

const FIRST_SETTINGS = { customKeyStoreName: 'letters', clusterId: CLUSTER };
const NEW_SETTINGS = { customKeyStoreName: 'parcels', clusterId: RESTORED_CLUSTER };
const USED_KEY = { customKeyStoreId: STORE, backingKeyId: BACKING_KEY };
const DELETED_KEY = {
  customKeyStoreId: STORE,
  clusterId: CLUSTER,
  backingKeys: `[{"backingKeyId":"${BACKING_KEY}"}]`,
};

/** `cloudHsmClusterId` in a request is not in AWS's examples, but earlier releases log it. */
const EXPECTED_FIELDS = {
  CreateCustomKeyStore: {
    requestParameters: { ...FIRST_SETTINGS, cloudHsmClusterId: CLUSTER },
    responseElements: { customKeyStoreId: STORE },
  },
  ConnectCustomKeyStore: {
    requestParameters: { customKeyStoreId: STORE },
    responseElements: null,
    additionalEventData: FIRST_SETTINGS,
  },
  DescribeCustomKeyStores: {
    requestParameters: { customKeyStoreId: STORE },
    responseElements: null,
  },
  DisconnectCustomKeyStore: {
    requestParameters: { customKeyStoreId: STORE },
    responseElements: null,
    additionalEventData: FIRST_SETTINGS,
  },
  UpdateCustomKeyStore: {
    requestParameters: {
      customKeyStoreId: STORE,
      clusterId: RESTORED_CLUSTER,
      cloudHsmClusterId: RESTORED_CLUSTER,
    },
    responseElements: null,
    additionalEventData: NEW_SETTINGS,
  },
  DeleteCustomKeyStore: {
    requestParameters: { customKeyStoreId: STORE },
    responseElements: null,
    additionalEventData: NEW_SETTINGS,
  },
  CreateKey: {
    requestParameters: {
      bypassPolicyLockoutSafetyCheck: false,
      customKeyStoreId: STORE,
      customerMasterKeySpec: 'SYMMETRIC_DEFAULT',
      description: '',
      keySpec: 'SYMMETRIC_DEFAULT',
      keyUsage: 'ENCRYPT_DECRYPT',
      origin: 'AWS_CLOUDHSM',
    },
    responseElements: {
      keyMetadata: { arn: KEY, customKeyStoreId: STORE, cloudHsmClusterId: CLUSTER },
    },
    additionalEventData: { backingKey: `{"backingKeyId":"${BACKING_KEY}"}` },
  },
  GenerateDataKey: { additionalEventData: USED_KEY },
  Decrypt: {
    requestParameters: { keyId: KEY, encryptionAlgorithm: 'SYMMETRIC_DEFAULT' },
    additionalEventData: USED_KEY,
  },
  ScheduleKeyDeletion: {
    requestParameters: { keyId: KEY, pendingWindowInDays: 30 },
    responseElements: {
      keyId: KEY,
      deletionDate: '2027-02-14T08:00:00Z',
      keyState: 'PendingDeletion',
      pendingWindowInDays: 30,
    },
    additionalEventData: DELETED_KEY,
  },
  DeleteKey: {
    responseElements: { keyId: KEY },
    additionalEventData: {
      ...DELETED_KEY,
      backingKeysDeletionStatus: `[{"backingKeyId":"${BACKING_KEY}","deletionStatus":"SUCCESS"}]`,
    },
  },
  CreateGrant: {
    requestParameters: {
      keyId: KEY,
      constraints: { encryptionContextSubset: { Team: 'a' } },
      operations: ['Encrypt', 'RetireGrant'],
      granteePrincipal: ALICE.principal.arn,
    },
    responseElements: { keyId: KEY, grantId: RETIRED_GRANT },
    resources: [{ ARN: KEY }],
  },
  ListGrants: { requestParameters: { keyId: KEY, limit: 10 }, resources: [{ ARN: KEY }] },
  RetireGrant: {
    requestParameters: null,
    additionalEventData: { grantId: RETIRED_GRANT },
    resources: [{ ARN: KEY }],
  },
  RevokeGrant: {
    requestParameters: { keyId: KEY, grantId: REVOKED_GRANT },
    resources: [{ ARN: KEY }],
  },
};

test("each event has the fields of AWS's example", async () => {
  const events = await recordEvents();
  for (const [name, fields] of Object.entries(EXPECTED_FIELDS)) {
    const event = events.find(({ eventName, errorCode }) => eventName === name && !errorCode);
    expect.soft(event, name).toMatchObject(fields);
  }
});

test('the event of a denied request does not name the cluster', async () => {
  const events = await recordEvents();
  const denied = events.filter(({ errorCode }) => errorCode === 'AccessDenied');
  expect(denied).toHaveLength(2);
  expect(JSON.stringify(denied)).not.toContain(CLUSTER);
});
