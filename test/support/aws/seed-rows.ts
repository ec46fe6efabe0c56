// A seed that has every field, and the ways in which a user can change what it gives.
import { ACCOUNT, allow, makePolicy } from '../kms/kms-fixture.js';
import { policy, trusting } from './principals-fixture.js';
import { editSeed, type SeededHome } from './seeded-home.js';

export const KeyId = 'mrk-1234abcd12ab34cd56ef1234567890ab';
export const arn = (resource: string): string => `arn:aws:iam::${ACCOUNT}:${resource}`;
export const material = (byte: number): string => Buffer.alloc(32, byte).toString('base64');
const keyPolicy = (Sid: string): string => makePolicy({ ...allow(arn('root')), Sid });
const bucketPolicy = (AWS: string): string =>
  makePolicy({ ...allow(AWS, 's3:GetObject'), Resource: 'arn:aws:s3:::letters/*' });
export const ADMIN = 'arn:aws:iam::aws:policy/AdministratorAccess';

const GROUP = { path: '/first/', policies: { own: policy('kms:Sign') }, attached: [ADMIN] };
const PRINCIPAL = { ...GROUP, tags: { team: 'first' }, boundary: ADMIN };
const GRANT = { grantee: arn('user/carol'), operations: ['Decrypt'] };

export const SEED = {
  accounts: {
    [ACCOUNT]: {
      organization: 'o-a1b2c3d4e5',
      accessKeys: [{ id: 'AKIDROOT', secret: 'first' }],
      policies: [
        { name: 'managed', path: '/first/', tags: { team: 'first' }, policy: policy('kms:Sign') },
      ],
      groups: [{ name: 'staff', ...GROUP }, { name: 'first' }, { name: 'second' }],
      users: [
        {
          name: 'alice',
          ...PRINCIPAL,
          groups: ['first'],
          accessKeys: [{ id: 'AKIDALICE', secret: 'first' }],
        },
      ],
      roles: [
        {
          name: 'app',
          ...PRINCIPAL,
          trust: trusting(ACCOUNT),
          description: 'first',
          maxSessionSeconds: 4_000,
        },
      ],
    },
  },
  keys: [
    {
      id: KeyId,
      replicas: ['eu-west-1'],
      material: material(1),
      materials: [material(2)],
      description: 'first',
      enabled: true,
      rotation: 100,
      policy: keyPolicy('First'),
      tags: { team: 'first', gone: '' },
      aliases: ['first'],
      grants: [
        {
          ...GRANT,
          name: 'first',
          retiring: arn('root'),
          encryptionContextSubset: { to: 'first' },
        },
        { ...GRANT, encryptionContextEquals: { to: 'first' } },
      ],
    },
  ],
  buckets: [
    {
      name: 'letters',
      kmsKey: 'first',
      bucketKey: true,
      allowSseC: true,
      versioning: true,
      policy: bucketPolicy('*'),
      tags: { team: 'first', gone: '' },
    },
  ],
};

export interface Row {
  /** the value of the edited file */
  readonly next: unknown;
  /** changes of `SEED` that the row starts from */
  readonly given?: Readonly<Record<string, unknown>>;
  /** where to edit, if not at the field's own path */
  readonly at?: string;
  readonly isRequired?: true;
}

export type UserChange = (home: SeededHome) => Promise<unknown>;

export const callKms =
  (action: Parameters<SeededHome['kms']['call']>[0], params: object = {}): UserChange =>
  (home) =>
    home.kms.call(action, { KeyId, ...params });
export const changeBucket =
  (change: Parameters<SeededHome['changeBucket']>[1]): UserChange =>
  (home) =>
    home.changeBucket('letters', change);
const changeEncryption = (fields: object): UserChange =>
  changeBucket(({ encryption }) => ({ encryption: { ...encryption, ...fields } }));

export const A = `accounts.${ACCOUNT}`;
const OWN_TAG = { key: 'own', value: '' };
const addGrant = callKms('CreateGrant', {
  GranteePrincipal: GRANT.grantee,
  Operations: ['Decrypt'],
});
const addAccessKey: UserChange = ({ iam }) => iam.call('CreateAccessKey', { UserName: 'alice' });

/** An edit takes effect, and what the user has done stays. */
export const FOLLOWING: Record<string, Row & { readonly byUser: UserChange }> = {
  'keys.0.description': {
    next: 'second',
    byUser: callKms('UpdateKeyDescription', { Description: 'own' }),
  },
  'keys.0.enabled': {
    given: { 'keys.0.enabled': false },
    next: true,
    byUser: callKms('EnableKey'),
  },
  'keys.0.rotation': {
    next: 200,
    byUser: callKms('EnableKeyRotation', { RotationPeriodInDays: 300 }),
  },
  'keys.0.policy': {
    next: keyPolicy('Second'),
    byUser: callKms('PutKeyPolicy', { Policy: keyPolicy('Own') }),
  },
  'keys.0.tags': {
    next: { team: 'second', added: '' },
    byUser: callKms('TagResource', { Tags: [{ TagKey: 'team', TagValue: 'own' }] }),
  },
  'keys.0.aliases': {
    next: ['second'],
    byUser: ({ kms }) => kms.call('CreateAlias', { AliasName: 'alias/own', TargetKeyId: KeyId }),
  },
  'keys.0.grants': { next: [GRANT], byUser: addGrant },
  'keys.0.grants.0.name': { next: 'second', byUser: addGrant },
  'keys.0.grants.0.grantee': { next: arn('root'), isRequired: true, byUser: addGrant },
  'keys.0.grants.0.retiring': { next: GRANT.grantee, byUser: addGrant },
  'keys.0.grants.0.operations': { next: ['Encrypt'], isRequired: true, byUser: addGrant },
  'keys.0.grants.0.encryptionContextSubset': { next: { to: 'second' }, byUser: addGrant },
  'keys.0.grants.0.encryptionContextEquals': {
    at: 'keys.0.grants.1.encryptionContextEquals',
    next: { to: 'second' },
    byUser: addGrant,
  },
  'buckets.0.kmsKey': {
    next: 'second',
    byUser: changeEncryption({ algorithm: 'aws:kms', keyId: 'alias/own' }),
  },
  'buckets.0.bucketKey': { next: false, byUser: changeEncryption({ bucketKey: false }) },
  'buckets.0.allowSseC': { next: false, byUser: changeEncryption({ blocksCustomerKeys: true }) },
  'buckets.0.versioning': {
    next: false,
    byUser: changeBucket(() => ({ versioning: 'Suspended' })),
  },
  'buckets.0.policy': {
    next: bucketPolicy(arn('root')),
    byUser: changeBucket(() => ({
      policy: bucketPolicy('*').replace('Get', 'Put'),
      publicAccessBlock: undefined,
    })),
  },
  'buckets.0.tags': {
    next: { team: 'second', added: '' },
    byUser: changeBucket(({ tags }) => ({ tags: [...tags, OWN_TAG] })),
  },
  [`${A}.users.0.accessKeys`]: {
    next: [{ id: 'AKIDSECOND', secret: 'second' }],
    byUser: addAccessKey,
  },
  [`${A}.users.0.accessKeys.0.id`]: { next: 'AKIDSECOND', isRequired: true, byUser: addAccessKey },
  [`${A}.users.0.accessKeys.0.secret`]: { next: 'second', isRequired: true, byUser: addAccessKey },
};

export const buildFirst = (given: Row['given'] = {}): object =>
  Object.entries(given).reduce<object>((seed, edit) => editSeed(seed, ...edit), SEED);
