import { constants, publicEncrypt } from 'node:crypto';
import { DAY_MS } from '../../../../src/core/clock.js';
import { request, type AccountOperation, type AccountScene } from '../account-scene.js';
import type { Answer } from '../endpoints.js';
import { change, valueOrCode, type Table } from '../operations.js';
import { RESTORE } from '../saved-states.js';

const PLAINTEXT = { Plaintext: Buffer.from('dear bob').toString('base64') };
const OTHER_REGION = 'eu-west-1';
const HOUR_MS = 3_600_000;

const call = ({ endpoints, ids }: AccountScene, action: string, params = {}): Promise<Answer> =>
  endpoints.kms(action, { KeyId: ids.KeyId, ...params });

const onKey = (action: string, params: object = {}): AccountOperation =>
  request('kms', action, ({ KeyId }) => ({ KeyId, ...params }));

async function describeKey(scene: AccountScene): Promise<object> {
  const { KeyState, Description } = (await call(scene, 'DescribeKey')).KeyMetadata;
  const read = (action: string, field: string): Promise<unknown> =>
    valueOrCode(call(scene, action).then((answer) => answer[field]));
  const count = (action: string, field: string): Promise<unknown> =>
    valueOrCode(call(scene, action).then((answer) => answer[field].length));
  return {
    KeyState,
    Description,
    rotations: await count('ListKeyRotations', 'Rotations'),
    grants: await count('ListGrants', 'Grants'),
    rotates: await read('GetKeyRotationStatus', 'KeyRotationEnabled'),
    tags: await read('ListResourceTags', 'Tags'),
    policy: await read('GetKeyPolicy', 'Policy'),
    encrypts: await valueOrCode(call(scene, 'Encrypt', PLAINTEXT).then(() => true)),
  };
}

async function observe(scene: AccountScene): Promise<object> {
  const { endpoints, ids } = scene;
  const { Aliases } = await endpoints.kms('ListAliases');
  return {
    key: await valueOrCode(describeKey(scene)),
    aliases: Aliases.map((alias: Answer) => [alias.AliasName, alias.TargetKeyId === ids.KeyId]),
    keysInOtherRegion: (await endpoints.kms('ListKeys', {}, OTHER_REGION)).Keys.length,
    ...(await endpoints.describeTokens()),
  };
}

const run = (scene: AccountScene, { steps }: AccountOperation): Promise<unknown> =>
  steps[0](scene, 0);

const describeGrant = ({ endpoints }: AccountScene): object => {
  const root = `arn:aws:iam::${endpoints.account}:root`;
  return { GranteePrincipal: root, RetiringPrincipal: root, Operations: ['Decrypt'] };
};

const ROTATE = onKey('RotateKeyOnDemand');
const SCHEDULE_DELETION = onKey('ScheduleKeyDeletion', { PendingWindowInDays: 7 });
const ENCRYPT: AccountOperation = { ...onKey('Encrypt', PLAINTEXT), isReadOnly: true };
const CREATE_ALIAS = request('kms', 'CreateAlias', ({ KeyId }) => ({
  AliasName: 'alias/new',
  TargetKeyId: KeyId,
}));
const CREATE_GRANT: AccountOperation = change(
  'CreateGrant',
  (scene) => call(scene, 'CreateGrant', describeGrant(scene)),
  { actions: ['kms:CreateGrant'] },
);

const KEY: Table<AccountScene> = {
  name: 'a KMS key',
  observe,
  operations: [ENCRYPT, ROTATE, onKey('DisableKey'), SCHEDULE_DELETION, CREATE_ALIAS, CREATE_GRANT],
};

const POLICY = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: { AWS: '*' }, Action: 'kms:*', Resource: '*' }],
});
const onGrant = (action: string): AccountOperation =>
  request('kms', action, ({ KeyArn, GrantId }) => ({ KeyId: KeyArn, GrantId }));

const SETTINGS: Table<AccountScene> = {
  name: "a KMS key's settings",
  async prepare(scene) {
    await run(scene, CREATE_ALIAS);
    await scene.createKey({ Tags: [{ TagKey: 'old', TagValue: 'a' }] });
    scene.ids.GrantId = (await call(scene, 'CreateGrant', describeGrant(scene))).GrantId;
  },
  observe,
  operations: [SCHEDULE_DELETION],
  against: [
    onKey('EnableKey'),
    onKey('EnableKeyRotation'),
    onKey('PutKeyPolicy', { Policy: POLICY }),
    onKey('TagResource', { Tags: [{ TagKey: 'new', TagValue: 'a' }] }),
    onKey('UntagResource', { TagKeys: ['old'] }),
    onKey('UpdateKeyDescription', { Description: 'new' }),
    onGrant('RevokeGrant'),
    onGrant('RetireGrant'),
  ],
};

const UPDATE_ALIAS = request('kms', 'UpdateAlias', ({ KeyId }) => ({
  AliasName: 'alias/new',
  TargetKeyId: KeyId,
}));

const ALIAS: Table<AccountScene> = {
  name: 'an alias',
  async prepare(scene) {
    await run(scene, CREATE_ALIAS);
    await scene.createKey();
  },
  observe,
  operations: [UPDATE_ALIAS, request('kms', 'DeleteAlias', { AliasName: 'alias/new' })],
  against: [SCHEDULE_DELETION],
};

const NEWER_KEY: Table<AccountScene> = {
  name: 'a key that a restore removes',
  prepare: (scene) => scene.createKey({ MultiRegion: true }),
  observe,
  operations: [CREATE_ALIAS, CREATE_GRANT, onKey('ReplicateKey', { ReplicaRegion: OTHER_REGION })],
  against: [RESTORE],
  regressions: [[RESTORE, CREATE_ALIAS, 'call of store commit user-table #1']],
};

const NEWER_REPLICAS: Table<AccountScene> = {
  name: 'a multi-Region key that a restore removes',
  async prepare(scene) {
    await scene.createKey({ MultiRegion: true });
    await call(scene, 'ReplicateKey', { ReplicaRegion: OTHER_REGION });
  },
  observe,
  operations: [ROTATE, onKey('UpdatePrimaryRegion', { PrimaryRegion: OTHER_REGION }), RESTORE],
  regressions: [[ROTATE, RESTORE, 'answer to HSM generate #1']],
};

/** Moves the clock to an hour before something is due. */
const approach = ({ endpoints }: AccountScene, dueInMs: number): Promise<unknown> =>
  endpoints.operate('ClockAdvance', { byMs: dueInMs - HOUR_MS, force: true });

/** The request is answered once KMS's jobs have run. */
const BECOME_DUE = request(
  'operator',
  'ClockAdvance',
  { byMs: 2 * HOUR_MS, force: true },
  {
    actions: ['operator:ClockAdvance', 'job:aws/kms/jobs/key-jobs.ts', 'clean-up:aws/kms/jobs'],
  },
);

const DUE_DELETION: Table<AccountScene> = {
  name: 'a key whose deletion becomes due',
  async prepare(scene) {
    await run(scene, SCHEDULE_DELETION);
    await approach(scene, 7 * DAY_MS);
  },
  observe,
  operations: [BECOME_DUE, onKey('CancelKeyDeletion')],
};

const DUE_ROTATION: Table<AccountScene> = {
  name: 'a key whose rotation becomes due',
  async prepare(scene) {
    await call(scene, 'EnableKeyRotation', { RotationPeriodInDays: 90 });
    await approach(scene, 90 * DAY_MS);
  },
  observe,
  operations: [
    onKey('DisableKeyRotation'),
    // as on AWS, while an automatic rotation is in progress
    { ...ROTATE, conflicts: ['ConflictException'] },
  ],
  against: [BECOME_DUE],
};

const describeImport = ({ KeyId, ImportToken, EncryptedKeyMaterial }: Answer): Answer => ({
  KeyId,
  ImportToken,
  EncryptedKeyMaterial,
});

const REIMPORT = request('kms', 'ImportKeyMaterial', (ids) => ({
  ...describeImport(ids),
  ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
}));

const IMPORTED_MATERIAL: Table<AccountScene> = {
  name: 'imported material that expires',
  async prepare(scene) {
    await scene.createKey({ Origin: 'EXTERNAL' });
    const { PublicKey, ImportToken } = await call(scene, 'GetParametersForImport', {
      WrappingAlgorithm: 'RSAES_OAEP_SHA_1',
      WrappingKeySpec: 'RSA_2048',
    });
    const key = { key: PublicKey, encoding: 'base64', format: 'der', type: 'spki' } as const;
    const padding = constants.RSA_PKCS1_OAEP_PADDING;
    const wrapped = publicEncrypt({ ...key, padding }, Buffer.alloc(32, 1));
    Object.assign(scene.ids, { ImportToken, EncryptedKeyMaterial: wrapped.toString('base64') });
    const ValidTo = (Date.now() + HOUR_MS) / 1_000;
    await call(scene, 'ImportKeyMaterial', { ...describeImport(scene.ids), ValidTo });
  },
  observe,
  operations: [REIMPORT],
  against: [BECOME_DUE, onKey('DeleteImportedKeyMaterial')],
};

export const KMS_TABLES = [
  KEY,
  SETTINGS,
  ALIAS,
  NEWER_KEY,
  NEWER_REPLICAS,
  DUE_DELETION,
  DUE_ROTATION,
  IMPORTED_MATERIAL,
];
