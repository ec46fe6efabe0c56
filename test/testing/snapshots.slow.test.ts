import {
  CreateAliasCommand,
  CreateGrantCommand,
  CreateKeyCommand,
  DecryptCommand,
  DeleteImportedKeyMaterialCommand,
  DescribeKeyCommand,
  EncryptCommand,
  GetKeyPolicyCommand,
  GetParametersForImportCommand,
  GetPublicKeyCommand,
  ImportKeyMaterialCommand,
  KMSClient,
  ListAliasesCommand,
  ListGrantsCommand,
  ListKeysCommand,
  ListResourceTagsCommand,
  PutKeyPolicyCommand,
  RotateKeyOnDemandCommand,
  ScheduleKeyDeletionCommand,
  SignCommand,
  TagResourceCommand,
  UpdateAliasCommand,
  type CreateKeyCommandInput,
} from '@aws-sdk/client-kms';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { findHome } from '../../src/home/find-home.js';
import { LIMITS } from '../../src/core/limits.js';
import {
  startKeyspan,
  type InstallationSnapshot,
  type Keyspan,
} from '../../src/testing/testing.js';
import { query } from '../support/aws/query-client.js';
import { wrapMaterial } from '../support/kms/wrapped-material.js';

const SEEDED = '1234abcd-12ab-34cd-56ef-1234567890ab';
const ALICE = 'AKIAALICEALICEALICE1';
const Plaintext = Buffer.from('letter');

let keyspan: Keyspan;
let kms: KMSClient;
let snapshot: InstallationSnapshot;
/** created before the snapshot */
let key = '';
let letter: Uint8Array;

const create = async (input: CreateKeyCommandInput = {}): Promise<string> =>
  (await kms.send(new CreateKeyCommand(input))).KeyMetadata?.KeyId ?? '';
const encrypt = async (KeyId: string): Promise<Uint8Array> =>
  (await kms.send(new EncryptCommand({ KeyId, Plaintext }))).CiphertextBlob ?? new Uint8Array();
const decrypt = async (CiphertextBlob: Uint8Array): Promise<string> =>
  Buffer.from((await kms.send(new DecryptCommand({ CiphertextBlob }))).Plaintext ?? []).toString();
const keys = async (): Promise<string[]> =>
  ((await kms.send(new ListKeysCommand())).Keys ?? []).map(({ KeyId }) => KeyId ?? '').sort();

/** Schedules the keys for deletion, and advances the clock past the waiting period. */
async function destroy(...ids: readonly string[]): Promise<void> {
  for (const KeyId of ids) {
    await kms.send(new ScheduleKeyDeletionCommand({ KeyId, PendingWindowInDays: 7 }));
  }
  await keyspan.clock.advance('8d');
}

/** Waits until the copies of deleted keys are gone and no HSM has a surplus or missing copy. */
const isClean = (): Promise<void> =>
  expect
    .poll(() => callOperator(findHome(keyspan.home), 'ClusterCheck', { repair: false }), {
      timeout: 20_000,
    })
    .toMatchObject({ clean: true, intents: 0, destroyed: 0 });

beforeAll(async () => {
  const seed = {
    accounts: {
      '000000000000': {
        groups: [{ name: 'readers', attached: ['arn:aws:iam::aws:policy/IAMReadOnlyAccess'] }],
        users: [
          {
            name: 'alice',
            groups: ['readers'],
            accessKeys: [{ id: ALICE, secret: 'secret-of-alice' }],
          },
        ],
      },
    },
    keys: [{ id: SEEDED, aliases: ['alias/letters'], tags: { team: 'post' } }],
  };
  keyspan = await startKeyspan({ hsms: 2 });
  const [accounts] = Object.values(seed.accounts);
  await keyspan.seed({ ...seed, accounts: { [keyspan.accountId]: accounts } });
  kms = new KMSClient(keyspan.aws);
  key = await create();
  letter = await encrypt(key);
  snapshot = await keyspan.snapshot();
});
beforeEach(() => keyspan.restore(snapshot));
afterAll(async () => {
  kms.destroy();
  await keyspan.stop();
});

describe('a restore', () => {
  test('removes new keys, and moves the clock back', async () => {
    const before = await keys();
    const late = await create();
    await keyspan.clock.advance('30d');
    await keyspan.restore(snapshot);
    expect(await keys()).toEqual(before);
    await expect(encrypt(late)).rejects.toThrow('does not exist');
    expect(Math.abs((await keyspan.clock.now()).getTime() - Date.now())).toBeLessThan(60_000);
    await isClean();
  });

  test('brings back destroyed keys, repeatedly', async () => {
    for (let round = 0; round < 2; round += 1) {
      await destroy(key, SEEDED);
      await expect(decrypt(letter)).rejects.toMatchObject({ name: 'AccessDeniedException' });
      await keyspan.restore(snapshot);
      expect(await decrypt(letter)).toBe('letter');
      expect(await decrypt(await encrypt('alias/letters'))).toBe('letter');
    }
    await isClean();
  });

  test('undoes changes to aliases, tags and grants, and a policy that locked everyone out', async () => {
    await kms.send(new UpdateAliasCommand({ AliasName: 'alias/letters', TargetKeyId: key }));
    await kms.send(new CreateAliasCommand({ AliasName: 'alias/late', TargetKeyId: key }));
    await kms.send(
      new TagResourceCommand({ KeyId: SEEDED, Tags: [{ TagKey: 'team', TagValue: 'other' }] }),
    );
    const GranteePrincipal = `arn:aws:iam::${keyspan.accountId}:user/alice`;
    await kms.send(
      new CreateGrantCommand({ KeyId: key, GranteePrincipal, Operations: ['Decrypt'] }),
    );
    const Policy = JSON.stringify({
      Version: '2012-10-17',
      Statement: [
        {
          Effect: 'Allow',
          Principal: { AWS: GranteePrincipal },
          Action: 'kms:Sign',
          Resource: '*',
        },
      ],
    });
    const locked = { KeyId: key, Policy, BypassPolicyLockoutSafetyCheck: true };
    await kms.send(new PutKeyPolicyCommand(locked));
    await expect(decrypt(letter)).rejects.toThrow('not authorized');
    await keyspan.restore(snapshot);
    expect(await decrypt(letter)).toBe('letter');
    expect((await kms.send(new GetKeyPolicyCommand({ KeyId: key }))).Policy).toContain(':root');
    expect((await kms.send(new ListGrantsCommand({ KeyId: key }))).Grants).toEqual([]);
    const { Tags } = await kms.send(new ListResourceTagsCommand({ KeyId: SEEDED }));
    expect(Tags).toEqual([{ TagKey: 'team', TagValue: 'post' }]);
    const { Aliases } = await kms.send(new ListAliasesCommand());
    const own = (Aliases ?? []).filter(({ AliasName }) => !AliasName?.startsWith('alias/aws/'));
    expect(own).toMatchObject([{ AliasName: 'alias/letters', TargetKeyId: SEEDED }]);
  });

  test('undoes a rotation', async () => {
    await kms.send(new RotateKeyOnDemandCommand({ KeyId: key }));
    const late = await encrypt(key);
    await keyspan.restore(snapshot);
    await expect(decrypt(late)).rejects.toMatchObject({ name: 'InvalidCiphertextException' });
    expect(await decrypt(letter)).toBe('letter');
  });

  test('undoes changes to groups and their members', async () => {
    const { endpoint, credentials: root } = keyspan.aws;
    const alice = { accessKeyId: ALICE, secretAccessKey: 'secret-of-alice' };
    const member = { GroupName: 'readers', UserName: 'alice' };
    await query(endpoint, 'iam', 'RemoveUserFromGroup', member, root);
    await query(endpoint, 'iam', 'UpdateGroup', { ...member, NewGroupName: 'late' }, root);
    await expect(query(endpoint, 'iam', 'ListGroups', {}, alice)).rejects.toThrow('not authorized');
    await keyspan.restore(snapshot);
    const groups = await query(endpoint, 'iam', 'ListGroups', {}, alice);
    expect(groups.all('GroupName')).toEqual(['readers']);
  });

  test('undoes changes to users and access keys', async () => {
    const { endpoint, credentials: root } = keyspan.aws;
    const alice = { accessKeyId: ALICE, secretAccessKey: 'secret-of-alice' };
    await query(endpoint, 'iam', 'CreateUser', { UserName: 'bob' }, root);
    const doomed = { UserName: 'alice', AccessKeyId: ALICE };
    await query(endpoint, 'iam', 'DeleteAccessKey', doomed, root);
    await expect(query(endpoint, 'sts', 'GetCallerIdentity', {}, alice)).rejects.toThrow(
      expect.objectContaining({ code: 'InvalidClientTokenId' }),
    );
    await keyspan.restore(snapshot);
    const caller = await query(endpoint, 'sts', 'GetCallerIdentity', {}, alice);
    expect(caller.one('Arn')).toMatch(/user\/alice$/);
    expect((await query(endpoint, 'iam', 'ListUsers', {}, root)).all('UserName')).toEqual([
      'alice',
    ]);
  });
});

test('keys of every kind are restored, including those with imported material', async () => {
  const sign = await create({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
  const edwards = await create({ KeySpec: 'ECC_NIST_EDWARDS25519', KeyUsage: 'SIGN_VERIFY' });
  const regional = await create({ MultiRegion: true });
  const imported = '1234abcd-12ab-34cd-56ef-1234567890ac';
  const material = Buffer.alloc(32, 7).toString('base64');
  await keyspan.seed({ keys: [{ id: imported, material }] });
  const sealed = await Promise.all([regional, imported].map(encrypt));
  const fetchPublicKey = async (KeyId: string): Promise<Buffer> =>
    Buffer.from((await kms.send(new GetPublicKeyCommand({ KeyId }))).PublicKey ?? []);
  const publicKeys = await Promise.all([sign, edwards].map(fetchPublicKey));
  await using later = await keyspan.snapshot();
  await destroy(sign, edwards, regional, imported);
  expect((await keys()).includes(sign)).toBe(false);
  await keyspan.restore(later);
  expect(await Promise.all(sealed.map(decrypt))).toEqual(['letter', 'letter']);
  expect(await Promise.all([sign, edwards].map(fetchPublicKey))).toEqual(publicKeys);
  const SigningAlgorithm = 'ECDSA_SHA_256';
  await kms.send(new SignCommand({ KeyId: sign, Message: Plaintext, SigningAlgorithm }));
  // restore the earlier snapshot, and then the later one again
  await keyspan.restore(snapshot);
  await expect(kms.send(new DescribeKeyCommand({ KeyId: sign }))).rejects.toThrow('not exist');
  await keyspan.restore(later);
  await kms.send(new SignCommand({ KeyId: sign, Message: Plaintext, SigningAlgorithm }));
  await isClean();
});

test('deleted imported material is restored, and its import token is valid again', async () => {
  const KeyId = await create({ Origin: 'EXTERNAL' });
  const wanted = { WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' } as const;
  const request = new GetParametersForImportCommand({ KeyId, ...wanted });
  const { PublicKey = new Uint8Array(), ImportToken } = await kms.send(request);
  const EncryptedKeyMaterial = wrapMaterial(
    PublicKey,
    wanted.WrappingAlgorithm,
    Buffer.alloc(32, 7),
  );
  const ExpirationModel = 'KEY_MATERIAL_DOES_NOT_EXPIRE';
  const material = { KeyId, ImportToken, EncryptedKeyMaterial, ExpirationModel } as const;
  await kms.send(new ImportKeyMaterialCommand(material));
  const sealed = await encrypt(KeyId);
  await using later = await keyspan.snapshot();
  await kms.send(new DeleteImportedKeyMaterialCommand({ KeyId }));
  await expect(decrypt(sealed)).rejects.toThrow('pending import');
  await keyspan.clock.advance('5d');
  await expect(kms.send(new ImportKeyMaterialCommand(material))).rejects.toMatchObject({
    name: 'ExpiredImportTokenException',
  });
  await keyspan.restore(later);
  expect(await decrypt(sealed)).toBe('letter');
  await kms.send(new DeleteImportedKeyMaterialCommand({ KeyId }));
  await kms.send(new ImportKeyMaterialCommand(material));
  expect(await decrypt(sealed)).toBe('letter');
});

describe('a restore with failing HSMs', () => {
  test.each(['before', 'after'] as const)(
    'succeeds when an HSM dies %s it gets a key back',
    async (when) => {
      await destroy(key);
      await keyspan.fault({ hsm: 'a', operation: 'insert', when, crash: true });
      await keyspan.restore(snapshot);
      expect(await decrypt(letter)).toBe('letter');
      await keyspan.clearFaults();
      await keyspan.hsm('a').start();
      await isClean();
    },
  );

  test('succeeds when an HSM is down from before the deletion until after the restore', async () => {
    await keyspan.hsm('a').kill();
    await destroy(key);
    await keyspan.restore(snapshot);
    await keyspan.hsm('a').start();
    await keyspan.hsm('b').kill();
    expect(await decrypt(letter)).toBe('letter');
    await keyspan.hsm('b').start();
    await isClean();
  });

  test('succeeds when an HSM is paused, and leaves it paused', async () => {
    await destroy(key);
    await keyspan.hsm('a').pause();
    await keyspan.restore(snapshot);
    expect(await decrypt(letter)).toBe('letter');
    expect((await keyspan.hsm('a').status()).state).toBe('PAUSED');
    await keyspan.hsm('a').start();
    await isClean();
  });

  test('fails and changes nothing when all HSMs are down', async () => {
    const late = await create();
    for (const name of ['a', 'b']) await keyspan.hsm(name).kill();
    for (const work of [() => keyspan.restore(snapshot), () => keyspan.snapshot()]) {
      await expect(work()).rejects.toThrow(
        /^No HSM of cluster-\w+ is active, but snapshots include/,
      );
    }
    expect(await keys()).toContain(late);
    for (const name of ['a', 'b']) await keyspan.hsm(name).start();
  });
});

test('requests keep working during restores', async () => {
  const ending = new AbortController();
  const using = (async () => {
    let count = 0;
    for (; !ending.signal.aborted; count += 1) expect(await decrypt(letter)).toBe('letter');
    return count;
  })();
  const making = (async () => {
    while (!ending.signal.aborted) await create();
  })();
  for (let round = 0; round < 10; round += 1) await keyspan.restore(snapshot);
  ending.abort();
  await making;
  expect(await using).toBeGreaterThan(0);
  await keyspan.restore(snapshot);
  expect(await keys()).toEqual([key, SEEDED].sort());
  await isClean();
});

test('an unknown snapshot, or too many snapshots, are refused with a clear message', async () => {
  await expect(keyspan.restore({ id: 'snapshot-0' })).rejects.toThrow(
    'There is no snapshot snapshot-0. Snapshots are lost when the daemon stops.',
  );
  const taken: InstallationSnapshot[] = [];
  const taking = (async () => {
    for (;;) taken.push(await keyspan.snapshot());
  })();
  await expect(taking).rejects.toThrow('The limit of 100 snapshots has been reached.');
  expect(taken).toHaveLength(LIMITS.snapshots_max - 1);
  await Promise.all(taken.map((one) => one.delete()));
  await expect(keyspan.restore(taken[0] ?? snapshot)).rejects.toMatchObject({
    code: 'KeyspanUsage',
  });
});
