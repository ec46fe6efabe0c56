import { callOperator, callLongRunning } from '../../../src/installation/operator-client.js';
import { CKA, CKM } from '../../../src/core/pkcs11.js';
import { template } from '../pkcs11/p11-fixture.js';
import { ALLOW_ALL, DATA, OTHER_REGION, PASSWORD, type RaceScene } from './race-scene.js';
import type { QueryParams } from '../aws/query-client.js';

/** A request that succeeds in the first state of a `RaceScene`. */
export type RacingAction = readonly [name: string, run: (scene: RaceScene) => Promise<unknown>];

type Params<T = object> = T | ((scene: RaceScene) => T);
const resolve = <T extends object>(params: Params<T>, scene: RaceScene): T =>
  typeof params === 'function' ? params(scene) : params;

const kms = (action: string, params: Params = {}): RacingAction => [
  action,
  (scene) => scene.kms(action, resolve(params, scene)),
];

const onKey = (
  key: 'plain' | 'imported' | 'primary',
  action: string,
  params: Params = {},
  region?: string,
): RacingAction => [
  `${action} of the ${region ? 'replica' : key} key`,
  (scene) => scene.kms(action, { KeyId: scene.kmsKeys[key], ...resolve(params, scene) }, region),
];

const hsm = (user: 'admin' | 'alice' | 'bob', action: string, params: Params): RacingAction => [
  `${action} by ${user}`,
  (scene) => scene.hsm(user, action, resolve(params, scene)),
];

const onAes = (action: string, params: object = {}): RacingAction =>
  hsm('alice', action, ({ hsmKeys }) => ({ key: hsmKeys.aes, ...params }));

const p11 = (name: string, run: (p11: RaceScene['p11']) => Promise<unknown>): RacingAction => [
  name,
  (scene) => run(scene.p11),
];

const iam = (action: string, params: Params<QueryParams>): RacingAction => [
  action,
  (scene) => scene.iam(action, resolve(params, scene)),
];

const cloudhsm = (action: string, params: Params): RacingAction => [
  `CloudHSM ${action}`,
  (scene) => scene.cloudhsm(action, resolve(params, scene)),
];

const SNAPSHOT: RacingAction = [
  'take a snapshot',
  async ({ daemon: { home } }) => {
    const { id } = await callLongRunning(home, 'SnapshotTake', {});
    await callOperator(home, 'SnapshotDelete', { id });
  },
];

const SOON = { PendingWindowInDays: 7 };
const PLAINTEXT = { Plaintext: DATA };

const WAIT: RacingAction = [
  'advance the clock by 8 days',
  ({ daemon }) => callOperator(daemon.home, 'ClockAdvance', { byMs: 8 * 86_400_000, force: true }),
];

/** A restore removes such a key, and not only its changes. */
const newKeyLife = (params: { readonly MultiRegion: boolean }): RacingAction => [
  'create, rotate and use a key',
  async (scene) => {
    const { KeyId } = (await scene.kms('CreateKey', params))['KeyMetadata'] as { KeyId: string };
    if (params.MultiRegion) await scene.kms('ReplicateKey', { KeyId, ReplicaRegion: OTHER_REGION });
    await scene.kms('RotateKeyOnDemand', { KeyId });
    await scene.kms('Encrypt', { KeyId, ...PLAINTEXT });
  },
];

const KMS_KEYS = [
  SNAPSHOT,
  WAIT,
  kms('CreateKey'),
  newKeyLife({ MultiRegion: false }),
  kms('ListAliases'),
  kms('CreateAlias', ({ kmsKeys }) => ({ AliasName: 'alias/new', TargetKeyId: kmsKeys.plain })),
  kms('UpdateAlias', ({ kmsKeys }) => ({ AliasName: 'alias/old', TargetKeyId: kmsKeys.primary })),
  kms('DeleteAlias', { AliasName: 'alias/old' }),
  kms('GenerateDataKey', { KeyId: 'alias/old', KeySpec: 'AES_256' }),
  kms('DescribeKey', { KeyId: 'alias/aws/s3' }),
  kms('Decrypt', ({ kmsKeys }) => ({ CiphertextBlob: kmsKeys.ciphertext })),
  onKey('plain', 'Encrypt', PLAINTEXT),
  onKey('plain', 'RotateKeyOnDemand'),
  onKey('plain', 'EnableKeyRotation'),
  onKey('plain', 'DisableKey'),
  onKey('plain', 'ScheduleKeyDeletion', SOON),
  onKey('plain', 'TagResource', { Tags: [{ TagKey: 'a', TagValue: 'b' }] }),
  onKey('plain', 'RevokeGrant', ({ kmsKeys }) => ({ GrantId: kmsKeys.grant })),
  onKey('plain', 'CreateGrant', (scene) => ({
    GranteePrincipal: scene.arn('root'),
    Operations: ['Decrypt'],
  })),
];

const KMS_MATERIALS = [
  SNAPSHOT,
  WAIT,
  newKeyLife({ MultiRegion: true }),
  kms('ImportKeyMaterial', ({ importParams }) => importParams),
  onKey('imported', 'DeleteImportedKeyMaterial'),
  onKey('imported', 'Encrypt', PLAINTEXT),
  onKey('imported', 'ScheduleKeyDeletion', SOON),
  onKey('primary', 'RotateKeyOnDemand'),
  onKey('primary', 'ListKeyRotations'),
  onKey('primary', 'ReplicateKey', { ReplicaRegion: 'eu-west-2' }),
  onKey('primary', 'UpdatePrimaryRegion', { PrimaryRegion: OTHER_REGION }),
  onKey('primary', 'ScheduleKeyDeletion', SOON),
  onKey('primary', 'ScheduleKeyDeletion', SOON, OTHER_REGION),
  onKey('primary', 'Encrypt', PLAINTEXT, OTHER_REGION),
];

const AES = { spec: { type: 'aes', length: 32 }, key: { label: 'new' } };
const WRAP = { mechanism: { name: 'aes-no-pad' } };
const ECB = { type: CKM.AES_ECB, parameter: undefined };
const NEW_OBJECT = template({ [CKA.LABEL]: 'new', [CKA.TOKEN]: true });

const HSM_KEYS = [
  SNAPSHOT,
  onAes('KeyDelete'),
  onAes('KeySetAttribute', { name: 'label', value: 'changed' }),
  onAes('KeySetAttribute', { name: 'encrypt', value: false }),
  onAes('KeyUnshare', { username: 'bob' }),
  onAes('KeyShare', { username: 'dave' }),
  hsm('alice', 'KeyGenerate', AES),
  hsm('alice', 'KeyFind', { verbose: true }),
  hsm('alice', 'KeyWrap', ({ hsmKeys: { aes, wrapping } }) => ({
    ...WRAP,
    payload: aes,
    wrapping,
  })),
  hsm('alice', 'KeyUnwrap', ({ hsmKeys: { wrapping, wrapped } }) => ({
    ...WRAP,
    wrapping,
    data: wrapped,
    kind: 'aes',
    key: AES.key,
  })),
  hsm('alice', 'KeyDelete', ({ hsmKeys }) => ({ key: hsmKeys.wrapping })),
  p11('C_FindObjects', ({ client, session }) => client.find(session, [])),
  p11('C_Encrypt', ({ client, session, key }) =>
    client.encrypt(session, ECB, key, Buffer.alloc(16)),
  ),
  p11('C_CopyObject', ({ client, session, key }) => client.copy(session, key, NEW_OBJECT)),
  p11('C_SetAttributeValue', ({ client, session, key }) =>
    client.setAttributes(session, key, template({ [CKA.LABEL]: 'other' })),
  ),
];

const BOB = { username: 'bob', role: 'crypto-user' };

const HSM_USERS: RacingAction[] = [
  SNAPSHOT,
  ['UserLogin by bob', (scene) => scene.logIn('bob')],
  hsm('bob', 'UserLogout', {}),
  hsm('admin', 'UserCreate', { ...BOB, username: 'carol', password: PASSWORD }),
  hsm('admin', 'UserDelete', BOB),
  hsm('admin', 'UserChangePassword', { ...BOB, password: 'from-the-admin' }),
  hsm('bob', 'UserChangePassword', { ...BOB, password: 'of-his-own' }),
  hsm('admin', 'UserList', {}),
  hsm('bob', 'KeyGenerate', AES),
  hsm('bob', 'KeyGenerate', { ...AES, sessionKey: true }),
  hsm('bob', 'KeyFind', { verbose: true }),
  hsm('alice', 'KeyGenerate', { ...AES, share: ['bob'] }),
  onAes('KeyUnshare', { username: 'bob' }),
];

const policy = (scene: RaceScene): QueryParams => ({ PolicyArn: scene.arn('policy/old') });
const INLINE = { PolicyName: 'inline', PolicyDocument: ALLOW_ALL };

const IAM: RacingAction[] = [
  iam('CreateUser', { UserName: 'new' }),
  iam('DeleteUser', { UserName: 'old' }),
  iam('CreateAccessKey', { UserName: 'old' }),
  iam('DeleteAccessKey', ({ accessKey }) => ({ UserName: 'keyed', AccessKeyId: accessKey })),
  iam('PutUserPolicy', { UserName: 'old', ...INLINE }),
  iam('AttachUserPolicy', (scene) => ({ UserName: 'old', ...policy(scene) })),
  iam('AttachRolePolicy', (scene) => ({ RoleName: 'old', ...policy(scene) })),
  iam('CreatePolicyVersion', (scene) => ({ PolicyDocument: ALLOW_ALL, ...policy(scene) })),
  iam('DeletePolicy', policy),
  iam('DeleteRole', { RoleName: 'old' }),
  iam('GetRole', { RoleName: 'old' }),
];

const CLOUDHSM = [
  cloudhsm('DescribeClusters', {}),
  cloudhsm('DescribeBackups', {}),
  cloudhsm('TagResource', ({ cluster }) => ({
    ResourceId: cluster,
    TagList: [{ Key: 'a', Value: 'b' }],
  })),
  cloudhsm('UntagResource', ({ cluster }) => ({ ResourceId: cluster, TagKeyList: ['a'] })),
  cloudhsm('ModifyCluster', ({ cluster }) => ({
    ClusterId: cluster,
    BackupRetentionPolicy: { Type: 'DAYS', Value: '30' },
  })),
];

/** Actions that compete for the same things. */
export const ACTION_GROUPS: Readonly<Record<string, readonly RacingAction[]>> = {
  'KMS keys': KMS_KEYS,
  'imported and multi-Region keys': KMS_MATERIALS,
  'keys of HSM users': HSM_KEYS,
  'HSM users': HSM_USERS,
  'IAM and the CloudHSM API': [...IAM, ...CLOUDHSM],
};
