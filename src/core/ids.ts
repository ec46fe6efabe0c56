import { randomBytes, randomUUID } from 'node:crypto';
import { BoundedMap } from './memo.js';

declare const brand: unique symbol;
type Branded<Name extends string> = string & { readonly [brand]: Name };

/** `cluster-` and 11 characters of [2-7a-z] (CloudHSM V2 API, ClusterId) */
export type ClusterId = Branded<'ClusterId'>;
/** `hsm-` and 11 characters of [2-7a-z] (CloudHSM V2 API, HsmId) */
export type HsmId = Branded<'HsmId'>;
/**
 * 32 hex digits. It identifies one attempt to create a key, is the same on every HSM, and is never
 * reused.
 */
export type HsmKeyId = Branded<'HsmKeyId'>;
/**
 * A UUID, the last part of a KMS key's ARN (`mrk-` and 32 hex digits for multi-Region keys). A key
 * from a seed of local-kms may have a free id: one that is not in AWS's form.
 */
export type KmsKeyId = Branded<'KmsKeyId'>;
/** 64 hex digits (KMS API, BackingKeyIdType) */
export type MaterialId = Branded<'MaterialId'>;
/** 64 hex digits (KMS API, GrantIdType) */
export type GrantId = Branded<'GrantId'>;
/** `cks-` and 17 hex digits (KMS API, CustomKeyStoreId) */
export type KeyStoreId = Branded<'KeyStoreId'>;
/** 32 hex digits, random at each start of an HSM process */
export type BootId = Branded<'BootId'>;
/** `backup-` and 11 characters of [2-7a-z] (CloudHSM V2 API, BackupId) */
export type BackupId = Branded<'BackupId'>;
/**
 * 32 hex digits. It identifies the three masking keys that a cluster shares with the clusters
 * restored from its backups.
 */
export type MaskingKeyId = Branded<'MaskingKeyId'>;

const BASE32 = 'abcdefghijklmnopqrstuvwxyz234567';

/** `length` random characters of [a-z2-7] */
function base32(length: number): string {
  return Array.from(randomBytes(length), (byte) => BASE32[byte & 31]).join('');
}

const CLUSTER_ID = /^cluster-[2-7a-zA-Z]{11,16}$/;
const HSM_ID = /^hsm-[2-7a-zA-Z]{11,16}$/;
const BACKUP_ID = /^backup-[2-7a-zA-Z]{11,16}$/;
const KEY_STORE_ID = /^cks-[0-9a-f]{17}$/;
const HEX_32 = /^[0-9a-f]{32}$/;
const HEX_64 = /^[0-9a-f]{64}$/;
const MULTI_REGION = 'mrk-';
const KMS_KEY_ID = /^(mrk-[0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$/;
const STORED_KEY_ID = /^\w[\w.-]{0,63}$/;

/** A finding about an older one keeps that id, and needs a pattern in a baseline. */
const CHOSEN_MAX = 10_000;
const chosen = new BoundedMap<true>(CHOSEN_MAX);

/** Remembers a random id that a program may put into an ARN or a policy. */
export function noteChosenId(id: string): string {
  chosen.set(id, true);
  return id;
}

/** Replaces the ids that this process has chosen, and which differ in every run, with `<id>`. */
export const maskChosenIds = (text: string): string =>
  text.replaceAll(/[\w-]+/g, (word) => (chosen.has(word) ? '<id>' : word));

export const newClusterId = (): ClusterId => noteChosenId(`cluster-${base32(11)}`) as ClusterId;
export const newHsmId = (): HsmId => noteChosenId(`hsm-${base32(11)}`) as HsmId;
export const newBackupId = (): BackupId => noteChosenId(`backup-${base32(11)}`) as BackupId;
export const newHsmKeyId = (): HsmKeyId => randomBytes(16).toString('hex') as HsmKeyId;
export const newKmsKeyId = (): KmsKeyId => noteChosenId(randomUUID()) as KmsKeyId;
/** `mrk-` and the 32 hex digits of a UUID, as on AWS */
export const newMultiRegionKeyId = (): KmsKeyId =>
  noteChosenId(`${MULTI_REGION}${randomUUID().replaceAll('-', '')}`) as KmsKeyId;
export const newMaterialId = (): MaterialId => randomBytes(32).toString('hex') as MaterialId;
export const newGrantId = (): GrantId => randomBytes(32).toString('hex') as GrantId;
export const newKeyStoreId = (): KeyStoreId =>
  noteChosenId(`cks-${randomBytes(9).toString('hex').slice(0, 17)}`) as KeyStoreId;
export const newBootId = (): BootId => randomBytes(16).toString('hex') as BootId;
export const newMaskingKeyId = (): MaskingKeyId => randomBytes(16).toString('hex') as MaskingKeyId;
/** `eni-` and 17 hex digits, as in EC2 */
export const newEniId = (): string => `eni-${randomBytes(9).toString('hex').slice(0, 17)}`;
/** An IAM id: a prefix of four letters for its type, then [A-Z2-7] */
const iamId = (kind: string, length: number): string => kind + base32(length).toUpperCase();
export const newUserId = (): string => noteChosenId(iamId('AIDA', 17));
export const newGroupId = (): string => iamId('AGPA', 17);
export const newRoleId = (): string => noteChosenId(iamId('AROA', 17));
export const newPolicyId = (): string => iamId('ANPA', 17);
export const newInstanceProfileId = (): string => iamId('AIPA', 17);
/** the access key id of a user */
export const newAccessKeyId = (): string => iamId('AKIA', 16);
/** It tells the key of a test's own account from those that a user's seed gives to a root. */
const TEST_ACCOUNT_KEY_PREFIX = 'AKIAKSPN';
export const newTestAccountKeyId = (): string => iamId(TEST_ACCOUNT_KEY_PREFIX, 12);
export const isTestAccountKeyId = (id: string): boolean => id.startsWith(TEST_ACCOUNT_KEY_PREFIX);
/** It tells STS's keys from made-up ones and AWS's, even without their tokens. */
const SESSION_KEY_PREFIX = 'ASIAKSPN';
/** the access key id of a session */
export const newSessionKeyId = (): string => iamId(SESSION_KEY_PREFIX, 12);
export const isSessionKeyId = (id: string): boolean => id.startsWith(SESSION_KEY_PREFIX);
/** Whether an id has the form of those that differ in every run. AWS's examples have it too. */
export const isGeneratedKeyId = (id: string): boolean =>
  /^A[KS]IA(?:[A-Z2-7]{16}|KEYSPAN\w+)$/.test(id) && !id.endsWith('EXAMPLE');
/** The access key id of an external key store: 20 to 30 characters of [A-Z2-7]. */
export const newXksAccessKeyId = (): string => base32(26).toUpperCase();
/** 40 base64 characters, like AWS's secret access keys */
export const newSecretAccessKey = (): string => randomBytes(30).toString('base64');
/** The UUID of one request, as in AWS's `x-amzn-RequestId` */
export const newRequestId = (): string => randomUUID();

export const isClusterId = (text: string): text is ClusterId => CLUSTER_ID.test(text);
export const isHsmId = (text: string): text is HsmId => HSM_ID.test(text);
export const isBackupId = (text: string): text is BackupId => BACKUP_ID.test(text);
export const isHsmKeyId = (text: string): text is HsmKeyId => HEX_32.test(text);
export const isKmsKeyId = (text: string): text is KmsKeyId => KMS_KEY_ID.test(text);
/** Whether a key can have this id, which may be a free one. */
export const isStoredKeyId = (text: string): text is KmsKeyId => STORED_KEY_ID.test(text);
/** Whether several regions can have a key with this id. */
export const isMultiRegionKeyId = (id: KmsKeyId): boolean =>
  id.startsWith(MULTI_REGION) && isKmsKeyId(id);
export const isMaterialId = (text: string): text is MaterialId => HEX_64.test(text);
export const isGrantId = (text: string): text is GrantId => HEX_64.test(text);
export const isKeyStoreId = (text: string): text is KeyStoreId => KEY_STORE_ID.test(text);
export const isBootId = (text: string): text is BootId => HEX_32.test(text);
export const isMaskingKeyId = (text: string): text is MaskingKeyId => HEX_32.test(text);

export const isAccessKeyId = (text: string): boolean => /^\w{3,128}$/.test(text);
export const isSecretAccessKey = (text: string): boolean => /^[!-~]{1,128}$/.test(text);

/** The name of the token or the crypto user that a kit creates for one test. */
export const newTestName = (): string => `test_${randomBytes(6).toString('hex')}`;
export const isTestName = (name: string): boolean => /^test_[0-9a-f]{12}$/.test(name);

/** Whether a customer's key can have this alias, which includes the prefix `alias/`. */
export const isCustomerAlias = (name: string): boolean =>
  /^alias\/(?!aws\/)[a-zA-Z0-9:/_-]{1,250}$/.test(name);

/** Whether a seed can give this path to a user, role, group or policy. */
export const isSeedPath = (path: string): boolean =>
  path.length <= 512 && /^\/(?:[!-.0-~]+\/)*$/.test(path);

/** The beginning of the session tokens of `--as`. */
export const ROLE_TOKEN_PREFIX = 'KeyspanRole';
export const isRoleToken = (token = ''): boolean => token.startsWith(ROLE_TOKEN_PREFIX);
