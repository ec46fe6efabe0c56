import { describe, expect, test } from 'vitest';
import type { IamIdentity } from '../../../../src/auth/policies/identities.js';
import { parsePolicy } from '../../../../src/auth/policies/policy-document.js';
import {
  ACCOUNT,
  ALICE,
  allow,
  inRegion,
  KmsFixture,
  makePolicy,
  REGION,
  ROOT,
  text,
} from '../../../support/kms/kms-fixture.js';

const DAY_MS = 86_400_000;
const [OHIO, TOKYO] = ['us-east-2', 'ap-northeast-1'] as const;
const [IN_OHIO, IN_TOKYO] = [inRegion(ROOT, OHIO), inRegion(ROOT, TOKYO)];
const arnIn = (region: string, id: string): string => `arn:aws:kms:${region}:${ACCOUNT}:key/${id}`;
const named = (region: string, id: string): object => ({ Arn: arnIn(region, id), Region: region });
const Plaintext = (): Buffer => Buffer.from('secret');

/**
 * Creates a multi-Region key with replicas.
 * @returns its id
 */
async function replicated(at: KmsFixture, ...regions: string[]): Promise<string> {
  const { KeyId } = await at.createKey({ MultiRegion: true });
  for (const ReplicaRegion of regions) await at.call('ReplicateKey', { KeyId, ReplicaRegion });
  return KeyId;
}

describe('ReplicateKey', () => {
  test("returns a replica that is being created, without the primary key's region-specific properties", async () => {
    await using at = await KmsFixture.open();
    const primary = await at.createKey({
      MultiRegion: true,
      Description: 'mine',
      Tags: [{ TagKey: 'a', TagValue: 'b' }],
      Policy: makePolicy(allow(ROOT.principal.arn)),
    });
    const { KeyId } = primary;
    expect(KeyId).toMatch(/^mrk-[0-9a-f]{32}$/);
    expect(primary).toMatchObject({
      MultiRegion: true,
      MultiRegionConfiguration: {
        MultiRegionKeyType: 'PRIMARY',
        PrimaryKey: named(REGION, KeyId),
        ReplicaKeys: [],
      },
    });
    const untagged = await at.call('ReplicateKey', { KeyId, ReplicaRegion: OHIO });
    expect(untagged).not.toHaveProperty('ReplicaTags');
    at.time.simulated += 5_000;
    const Tags = [{ TagKey: 'c', TagValue: 'd' }];
    const made = await at.call('ReplicateKey', { KeyId, ReplicaRegion: TOKYO, Tags });
    const { ReplicaKeyMetadata: replica, ...own } = made;
    const MultiRegionConfiguration = {
      MultiRegionKeyType: 'REPLICA',
      PrimaryKey: named(REGION, KeyId),
      ReplicaKeys: [named(TOKYO, KeyId), named(OHIO, KeyId)],
    };
    const { CurrentKeyMaterialId, ...shared } = primary;
    expect(replica).toEqual({
      ...shared,
      Arn: arnIn(TOKYO, KeyId),
      CreationDate: 1_800_000_005.123,
      Description: '',
      Enabled: false,
      KeyState: 'Creating',
      MultiRegionConfiguration,
    });
    expect(own.ReplicaTags).toEqual(Tags);
    const { Policy } = await at.call('GetKeyPolicy', { KeyId }, IN_TOKYO);
    expect(own.ReplicaPolicy).toBe(Policy);
    expect(JSON.parse(Policy)).toMatchObject({ Id: 'key-default-1' });
    expect((await at.call('DescribeKey', { KeyId }, IN_TOKYO)).KeyMetadata).toEqual({
      ...replica,
      Enabled: true,
      KeyState: 'Enabled',
      CurrentKeyMaterialId,
    });
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId }, IN_OHIO);
    expect(KeyMetadata.MultiRegionConfiguration).toEqual(MultiRegionConfiguration);
  });

  test('creates a key that decrypts ciphertexts from other regions, with one HSM key for all', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey({ MultiRegion: true });
    const EncryptionContext = new Map([['to', 'bob']]);
    const seal = async (caller = ROOT): Promise<Uint8Array> =>
      (await at.call('Encrypt', { KeyId, Plaintext: Plaintext(), EncryptionContext }, caller))
        .CiphertextBlob;
    const early = await seal();
    await at.call('RotateKeyOnDemand', { KeyId });
    for (const ReplicaRegion of [OHIO, TOKYO]) {
      await at.call('ReplicateKey', { KeyId, ReplicaRegion });
    }
    const blobs = [early, await seal(), await seal(IN_OHIO), await seal(IN_TOKYO)];
    for (const caller of [ROOT, IN_OHIO, IN_TOKYO]) {
      for (const CiphertextBlob of blobs) {
        const opened = await at.call('Decrypt', { CiphertextBlob, EncryptionContext }, caller);
        expect(text(opened.Plaintext)).toBe('secret');
        expect(opened.KeyId).toBe(arnIn(caller.region, KeyId));
      }
    }
    const elsewhere = inRegion(ROOT, 'us-west-2');
    const foreign = { CiphertextBlob: early, EncryptionContext };
    expect(await at.refused('Decrypt', foreign, elsewhere)).toMatch(/^AccessDeniedException: /);
    expect(at.vault.states()).toEqual(['live', 'live']);
  });

  test('leaves each region its own state, aliases, tags, grants and description', async () => {
    await using at = await KmsFixture.open();
    const KeyId = await replicated(at, OHIO);
    await at.call('DisableKey', { KeyId }, IN_OHIO);
    await at.call('UpdateKeyDescription', { KeyId, Description: 'there' }, IN_OHIO);
    await at.call('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId }, IN_OHIO);
    const Tags = [{ TagKey: 'a', TagValue: 'b' }];
    await at.call('TagResource', { KeyId, Tags }, IN_OHIO);
    const GranteePrincipal = ALICE.principal.arn;
    await at.call('CreateGrant', { KeyId, GranteePrincipal, Operations: ['Encrypt'] });
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId });
    expect(KeyMetadata).toMatchObject({ KeyState: 'Enabled', Description: '' });
    expect((await at.call('ListAliases', { KeyId })).Aliases).toEqual([]);
    expect((await at.call('ListResourceTags', { KeyId })).Tags).toEqual([]);
    expect((await at.call('ListGrants', { KeyId })).Grants).toHaveLength(1);
    expect((await at.call('ListGrants', { KeyId }, IN_OHIO)).Grants).toEqual([]);
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    expect(await at.refused('Encrypt', { KeyId, Plaintext: Plaintext() }, IN_OHIO)).toBe(
      `DisabledException: ${arnIn(OHIO, KeyId)} is disabled.`,
    );
  });

  test("refuses invalid requests with AWS's messages", async () => {
    await using at = await KmsFixture.open();
    const KeyId = await replicated(at, OHIO);
    const single = await at.createKey();
    const again = { KeyId, ReplicaRegion: OHIO };
    const exists =
      'AlreadyExistsException: You can create only one replica of each primary key in each AWS ' +
      'Region.';
    expect(await at.refused('ReplicateKey', again)).toBe(exists);
    const onward = { KeyId, ReplicaRegion: TOKYO };
    expect(await at.refused('ReplicateKey', onward, IN_OHIO)).toBe(
      `UnsupportedOperationException: ${arnIn(OHIO, KeyId)} is not a multi-region primary key.`,
    );
    expect(await at.refused('ReplicateKey', { ...onward, KeyId: single.KeyId })).toBe(
      `UnsupportedOperationException: ${single.Arn} is not a multi-region key.`,
    );
    await at.call('DisableKey', { KeyId });
    expect(await at.refused('ReplicateKey', onward)).toBe(
      `DisabledException: ${arnIn(REGION, KeyId)} is disabled.`,
    );
    expect(await at.refused('ReplicateKey', { KeyId, ReplicaRegion: 'Ohio' })).toMatch(
      /^ValidationException: .*'replicaRegion' failed to satisfy constraint/,
    );
  });

  test('handles concurrent requests, and creates one replica per region', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey({ MultiRegion: true });
    const regions = [OHIO, TOKYO, OHIO, 'us-west-2', TOKYO];
    const outcomes = await Promise.allSettled(
      regions.map((ReplicaRegion) => at.call('ReplicateKey', { KeyId, ReplicaRegion })),
    );
    expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(3);
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId });
    expect(KeyMetadata.MultiRegionConfiguration.ReplicaKeys).toEqual(
      [TOKYO, OHIO, 'us-west-2'].map((region) => named(region, KeyId)),
    );
  });
});

describe('permissions', () => {
  const policy = (...statements: object[]): Partial<IamIdentity> => ({
    policies: [parsePolicy(makePolicy(...statements), 'identity')],
  });
  const own = (Action: string | string[], Condition?: object): object => ({
    Effect: 'Allow',
    Action,
    Resource: '*',
    ...(Condition && { Condition }),
  });

  test('ReplicateKey needs kms:CreateKey in the region of the replica', async () => {
    const there = { StringEquals: { 'aws:RequestedRegion': OHIO } };
    const types = { 'kms:MultiRegionKeyType': 'REPLICA', 'kms:KeySpec': 'SYMMETRIC_DEFAULT' };
    await using at = await KmsFixture.withIdentities({
      [ALICE.principal.arn]: policy(
        own('kms:ReplicateKey', { StringEquals: { 'kms:ReplicaRegion': [OHIO, TOKYO] } }),
        own('kms:CreateKey', { StringEquals: { ...there.StringEquals, ...types } }),
      ),
    });
    const { KeyId } = await at.createKey({ MultiRegion: true });
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: OHIO }, ALICE);
    expect(await at.refused('ReplicateKey', { KeyId, ReplicaRegion: TOKYO }, ALICE)).toMatch(
      /^AccessDeniedException: .* not authorized to perform: kms:CreateKey/,
    );
    expect(await at.refused('ReplicateKey', { KeyId, ReplicaRegion: 'sa-east-1' }, ALICE)).toMatch(
      /^AccessDeniedException: .* not authorized to perform: kms:ReplicateKey/,
    );
    const tagged = { KeyId, ReplicaRegion: OHIO, Tags: [{ TagKey: 'a', TagValue: 'b' }] };
    const other = await at.createKey({ MultiRegion: true });
    expect(await at.refused('ReplicateKey', { ...tagged, KeyId: other.KeyId }, ALICE)).toMatch(
      /^AccessDeniedException: .* not authorized to perform: kms:TagResource/,
    );
    // the permission to create replicas does not cover a primary key
    const inOhio = inRegion(ALICE, OHIO);
    expect(await at.refused('CreateKey', { MultiRegion: true }, inOhio)).toMatch(/^AccessDenied/);
  });

  test('UpdatePrimaryRegion needs the permission on both keys', async () => {
    const toOhio = { StringEquals: { 'kms:PrimaryRegion': OHIO } };
    await using at = await KmsFixture.open();
    const Policy = makePolicy(allow(ROOT.principal.arn), {
      ...allow(ALICE.principal.arn, 'kms:UpdatePrimaryRegion'),
      Condition: toOhio,
    });
    const { KeyId } = await at.createKey({ MultiRegion: true, Policy });
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: OHIO });
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: TOKYO, Policy });
    for (const PrimaryRegion of [OHIO, TOKYO]) {
      expect(await at.refused('UpdatePrimaryRegion', { KeyId, PrimaryRegion }, ALICE)).toMatch(
        /^AccessDeniedException: .*kms:UpdatePrimaryRegion/,
      );
    }
    await at.call('PutKeyPolicy', { KeyId, Policy }, IN_OHIO);
    await at.call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: OHIO }, ALICE);
  });
});

describe('UpdatePrimaryRegion', () => {
  test('makes a replica the primary key, as seen from every region', async () => {
    await using at = await KmsFixture.open();
    const KeyId = await replicated(at, OHIO, TOKYO);
    expect(await at.call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: TOKYO })).toEqual({});
    for (const caller of [ROOT, IN_OHIO, IN_TOKYO]) {
      const { KeyMetadata } = await at.call('DescribeKey', { KeyId }, caller);
      expect(KeyMetadata).toMatchObject({
        KeyState: 'Enabled',
        MultiRegionConfiguration: {
          MultiRegionKeyType: caller === IN_TOKYO ? 'PRIMARY' : 'REPLICA',
          PrimaryKey: named(TOKYO, KeyId),
          ReplicaKeys: [named(REGION, KeyId), named(OHIO, KeyId)],
        },
      });
    }
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: 'us-west-2' }, IN_TOKYO);
    expect(await at.refused('ReplicateKey', { KeyId, ReplicaRegion: 'us-west-1' })).toMatch(
      /is not a multi-region primary key\.$/,
    );
  });

  test("refuses invalid requests with AWS's messages", async () => {
    await using at = await KmsFixture.open();
    const KeyId = await replicated(at, OHIO);
    expect(await at.refused('UpdatePrimaryRegion', { KeyId, PrimaryRegion: TOKYO })).toBe(
      `ValidationException: ${KeyId} does not have a replica key in the specified Region.`,
    );
    const home = { KeyId, PrimaryRegion: REGION };
    expect(await at.refused('UpdatePrimaryRegion', home, IN_OHIO)).toMatch(
      /^KMSInvalidStateException: .* is not a multi-region primary key\.$/,
    );
    await at.call('DisableKey', { KeyId }, IN_OHIO);
    expect(await at.refused('UpdatePrimaryRegion', { KeyId, PrimaryRegion: OHIO })).toBe(
      `DisabledException: ${arnIn(OHIO, KeyId)} is disabled.`,
    );
  });
});

describe('rotation', () => {
  const materials = async (at: KmsFixture, KeyId: string): Promise<string[]> => {
    const callers = [ROOT, IN_OHIO, IN_TOKYO];
    const found = callers.map((caller) => at.call('DescribeKey', { KeyId }, caller));
    return (await Promise.all(found)).map(({ KeyMetadata }) => KeyMetadata.CurrentKeyMaterialId);
  };

  test('on demand is requested on the primary key, and applies to its replicas', async () => {
    await using at = await KmsFixture.open();
    const KeyId = await replicated(at, OHIO, TOKYO);
    const [before] = await materials(at, KeyId);
    await at.call('RotateKeyOnDemand', { KeyId });
    const after = await materials(at, KeyId);
    expect(new Set(after).size).toBe(1);
    expect(after).not.toContain(before);
    const { Rotations } = await at.call('ListKeyRotations', { KeyId }, IN_TOKYO);
    expect(Rotations).toMatchObject([
      { KeyId: arnIn(TOKYO, KeyId), KeyMaterialId: after[0], KeyMaterialState: 'CURRENT' },
    ]);
    for (const action of ['RotateKeyOnDemand', 'EnableKeyRotation', 'DisableKeyRotation']) {
      expect(await at.refused(action, { KeyId }, IN_OHIO)).toBe(
        `UnsupportedOperationException: ${arnIn(OHIO, KeyId)} is a multi-region replica key ` +
          `which is not valid for ${action}.`,
      );
    }
  });

  test("that is automatic happens once for all regions, on the primary key's schedule", async () => {
    await using at = await KmsFixture.open();
    const KeyId = await replicated(at, OHIO);
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: TOKYO });
    const status = { KeyRotationEnabled: true, RotationPeriodInDays: 90 };
    expect(await at.call('GetKeyRotationStatus', { KeyId }, IN_OHIO)).toMatchObject(status);
    expect(await at.call('GetKeyRotationStatus', { KeyId }, IN_TOKYO)).toMatchObject(status);
    await at.call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: OHIO });
    const [before] = await materials(at, KeyId);
    at.time.simulated += 90 * DAY_MS;
    await at.kms.jobs.run();
    const after = await materials(at, KeyId);
    expect(new Set(after).size).toBe(1);
    expect(after).not.toContain(before);
    expect(at.vault.states()).toEqual(['live', 'live']);
    const events = await at.serviceEvents('RotateKey');
    expect(events).toMatchObject([{ awsRegion: OHIO }]);
  });
});

describe('deletion', () => {
  const pending = (at: KmsFixture, KeyId: string, caller = ROOT): Promise<object> =>
    at.call('DescribeKey', { KeyId }, caller).then(({ KeyMetadata }) => KeyMetadata);

  test('deleting a replica keeps the material that the other keys share', async () => {
    await using at = await KmsFixture.open();
    const KeyId = await replicated(at, OHIO, TOKYO);
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    // the material was created in the region whose key is deleted
    await at.call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: TOKYO });
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    at.time.simulated += 7 * DAY_MS;
    expect(await pending(at, KeyId, IN_OHIO)).toMatchObject({
      MultiRegionConfiguration: { ReplicaKeys: [named(OHIO, KeyId)] },
    });
    await at.kms.jobs.run();
    expect(await at.refused('DescribeKey', { KeyId })).toMatch(/^NotFoundException/);
    const opened = await at.call('Decrypt', { CiphertextBlob }, IN_OHIO);
    expect(text(opened.Plaintext)).toBe('secret');
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: REGION }, IN_TOKYO);
    expect(text((await at.call('Decrypt', { CiphertextBlob })).Plaintext)).toBe('secret');
  });

  test('a primary key waits until its replicas are deleted, and then for the requested period', async () => {
    await using at = await KmsFixture.open();
    const KeyId = await replicated(at, OHIO, TOKYO);
    const Arn = arnIn(REGION, KeyId);
    const start = at.time.simulated / 1_000;
    expect(await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 10 })).toEqual({
      KeyId: Arn,
      KeyState: 'PendingReplicaDeletion',
      PendingWindowInDays: 10,
    });
    const waits = await pending(at, KeyId);
    expect(waits).toMatchObject({
      KeyState: 'PendingReplicaDeletion',
      PendingDeletionWindowInDays: 10,
    });
    expect(waits).not.toHaveProperty('DeletionDate');
    for (const action of ['EnableKey', 'ScheduleKeyDeletion', 'RotateKeyOnDemand']) {
      expect(await at.refused(action, { KeyId })).toBe(
        `KMSInvalidStateException: ${Arn} is pending replica deletion.`,
      );
    }
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, IN_OHIO);
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 20 }, IN_OHIO);
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 }, IN_TOKYO);
    // both deletion dates pass while no job runs
    at.time.simulated += 25 * DAY_MS;
    await at.kms.jobs.run();
    const goes = await pending(at, KeyId);
    expect(goes).toMatchObject({ KeyState: 'PendingDeletion' });
    expect(goes).not.toHaveProperty('PendingDeletionWindowInDays');
    const { DeletionDate } = goes as { DeletionDate: number };
    expect(DeletionDate).toBeCloseTo(start + 30 * 86_400, 2);
    expect(at.vault.states()).toEqual(['live']);
    const { entries } = await at.store.range('kms/material/');
    expect(entries).toHaveLength(1);
    at.time.simulated += 5 * DAY_MS;
    await at.kms.jobs.run();
    for (const prefix of ['kms/', 'kms-due/', 'ledger/']) {
      expect((await at.store.range(prefix)).entries).toEqual([]);
    }
  });

  test('a primary key whose deletion is cancelled is disabled', async () => {
    await using at = await KmsFixture.open();
    const KeyId = await replicated(at, OHIO);
    await at.call('ScheduleKeyDeletion', { KeyId });
    await at.call('CancelKeyDeletion', { KeyId });
    const cancelled = await pending(at, KeyId);
    expect(cancelled).toMatchObject({ KeyState: 'Disabled' });
    expect(cancelled).not.toHaveProperty('PendingDeletionWindowInDays');
    await at.call('EnableKey', { KeyId });
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
  });

  test('a former primary key that became a replica can be deleted before the others', async () => {
    await using at = await KmsFixture.open();
    const KeyId = await replicated(at, OHIO);
    await at.call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: OHIO });
    expect(await at.call('ScheduleKeyDeletion', { KeyId })).toMatchObject({
      KeyState: 'PendingDeletion',
    });
  });
});

test('with a consistency delay, keys stay in Creating and Updating for that long', async () => {
  await using at = await KmsFixture.open(undefined, undefined, { consistencyDelayMs: 60_000 });
  const getState = async (KeyId: string, caller = ROOT): Promise<string> =>
    (await at.call('DescribeKey', { KeyId }, caller)).KeyMetadata.KeyState;
  const KeyId = await replicated(at, OHIO, TOKYO);
  expect(await getState(KeyId, IN_OHIO)).toBe('Creating');
  expect(await at.refused('Encrypt', { KeyId, Plaintext: Plaintext() }, IN_OHIO)).toBe(
    `KMSInvalidStateException: ${arnIn(OHIO, KeyId)} is creating.`,
  );
  at.time.ahead += 60_000;
  expect(await getState(KeyId, IN_OHIO)).toBe('Enabled');
  await at.call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: OHIO });
  expect(await getState(KeyId)).toBe('Updating');
  expect(await getState(KeyId, IN_OHIO)).toBe('Updating');
  expect(await getState(KeyId, IN_TOKYO)).toBe('Enabled');
  await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, IN_OHIO);
  expect(await at.refused('DisableKey', { KeyId })).toBe(
    `KMSInvalidStateException: ${arnIn(REGION, KeyId)} is updating.`,
  );
  // a change in the meantime keeps the stored state
  await at.call('UpdateKeyDescription', { KeyId, Description: 'x' });
  at.time.ahead += 60_001;
  expect(await getState(KeyId)).toBe('Enabled');
});

test('both regions have an audit record', async () => {
  await using at = await KmsFixture.open();
  const KeyId = await replicated(at, OHIO);
  await at.call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: OHIO });
  const lines = (await at.auditLines()).slice(1);
  const [replication, creation, old, next] = lines;
  const common = { requestID: replication?.['requestID'], recipientAccountId: ACCOUNT };
  expect(replication).toMatchObject({
    ...common,
    eventName: 'ReplicateKey',
    awsRegion: REGION,
    requestParameters: { keyId: KeyId, replicaRegion: OHIO, description: '' },
    responseElements: { replicaKeyMetadata: { arn: arnIn(OHIO, KeyId), keyState: 'Creating' } },
    resources: [{ ARN: arnIn(REGION, KeyId) }],
  });
  expect(creation).toMatchObject({
    ...common,
    eventName: 'CreateKey',
    awsRegion: OHIO,
    userIdentity: { arn: ROOT.principal.arn, invokedBy: 'kms.amazonaws.com' },
    responseElements: { keyMetadata: { arn: arnIn(OHIO, KeyId) } },
    resources: [{ ARN: arnIn(OHIO, KeyId) }],
  });
  const change = { eventName: 'UpdatePrimaryRegion', requestID: old?.['requestID'] };
  expect(old).toMatchObject({ ...change, awsRegion: REGION });
  expect(next).toMatchObject({
    ...change,
    awsRegion: OHIO,
    requestParameters: { keyId: arnIn(OHIO, KeyId), primaryRegion: OHIO },
  });
  expect(lines).toHaveLength(4);
});

test('an explanation takes the region from its conditions', async () => {
  await using at = await KmsFixture.open();
  const limited = (Action: string, name: string): object => ({
    ...allow(ALICE.principal.arn, Action),
    Condition: { StringEquals: { [name]: OHIO } },
  });
  const Policy = makePolicy(
    allow(ROOT.principal.arn),
    limited('kms:ReplicateKey', 'kms:ReplicaRegion'),
    limited('kms:UpdatePrimaryRegion', 'kms:PrimaryRegion'),
  );
  const { KeyId: key } = await at.createKey({ MultiRegion: true, Policy });
  const explained = async (
    action: string,
    conditions: Record<string, string[]>,
  ): Promise<boolean> => {
    const { arn: principal } = ALICE.principal;
    const question = { principal, action, key, encryptionContext: {}, conditions };
    const { allowed, policies } = await at.kms.explain(question, ALICE);
    expect(JSON.stringify(policies)).not.toContain('[null]');
    return allowed;
  };
  for (const [action, name] of [
    ['kms:ReplicateKey', 'kms:ReplicaRegion'],
    ['kms:UpdatePrimaryRegion', 'kms:PrimaryRegion'],
  ] as const) {
    expect(await explained(action, { [name]: [OHIO] })).toBe(true);
    expect(await explained(action, { [name]: [TOKYO] })).toBe(false);
    expect(await explained(action, {})).toBe(false);
  }
});
