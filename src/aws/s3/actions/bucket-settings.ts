import { action, BODY_PARTS, type S3Actions } from '../action.js';
import { blocked } from '../access/authorize.js';
import { bindBucketPolicy, normalizePolicy, parseBucketPolicy } from '../access/bucket-policy.js';
import { isPublic } from '../access/public-policy.js';
import type { Operation, S3Context } from '../context.js';
import { invalidArgument, s3Error, unsupported } from '../errors.js';
import { readSmallBody, readXmlBody } from '../formats/stated-checksums.js';
import { malformedXml, type XmlElement } from '../formats/xml-reader.js';
import { formatResult } from '../formats/xml-writer.js';
import { bucketArn, DEFAULT_ENCRYPTION, type Bucket } from '../records/buckets.js';
import type { BucketRecord } from '../records/schemas.js';
import { NO_CONTENT, type S3Request } from '../request.js';
import { noteOrphans, showPolicy } from '../../../auth/rules/recreated-principals.js';
import { accessBucket } from './lookup.js';

/** The operation that resets a setting. */
export const resetting =
  (action: string, fields: Partial<BucketRecord>): Operation =>
  async (s3, request) => {
    await s3.buckets.update(await accessBucket(s3, request, action), () => fields);
    return NO_CONTENT;
  };

/** The operation that sets a setting from an XML document. */
export const setting =
  (action: string, root: string, read: (root: XmlElement) => Partial<BucketRecord>): Operation =>
  async (s3, request) => {
    const bucket = await accessBucket(s3, request, action);
    const fields = read(await readXmlBody(request, root));
    await s3.buckets.update(bucket, () => fields);
    return {};
  };

const ENCRYPTION = 'ServerSideEncryptionConfiguration';

/** As on AWS, the key is not looked up until an object is written. */
function readDefault(usual: XmlElement): Pick<BucketRecord['encryption'], 'algorithm' | 'keyId'> {
  const element = usual.only('SSEAlgorithm', 'KMSMasterKeyID').require('SSEAlgorithm');
  if (element.text === 'aws:kms:dsse') throw unsupported('DSSE-KMS (aws:kms:dsse)');
  const algorithm = element.choice('AES256', 'aws:kms');
  const keyId = usual.find('KMSMasterKeyID')?.text || undefined;
  if (keyId !== undefined && keyId.length > KEY_ID_MAX_CHARS) {
    throw malformedXml('KMSMasterKeyID is too long');
  }
  if (keyId === undefined || algorithm === 'aws:kms') return { algorithm, keyId };
  throw invalidArgument(
    'ApplyServerSideEncryptionByDefault',
    'a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or ' +
      'aws:kms:dsse',
  );
}
/** KMS API reference, KeyId */
const KEY_ID_MAX_CHARS = 2_048;

const VERSIONING = 'VersioningConfiguration';

/** Other accounts never manage a bucket's policy, even if it allows them to. */
async function accessPolicy(s3: S3Context, request: S3Request, action: string): Promise<Bucket> {
  const bucket = await accessBucket(s3, request, action);
  if (bucket.account === request.caller.principal.account) return bucket;
  throw s3Error('MethodNotAllowed', { Method: request.method, ResourceType: 'BUCKETPOLICY' });
}

export const SETTING_ACTIONS: S3Actions = {
  PutBucketEncryption: action(
    'PUT bucket?encryption',
    BODY_PARTS,
    setting('PutEncryptionConfiguration', ENCRYPTION, (root) => {
      const rule = root.only('Rule').require('Rule');
      rule.only('ApplyServerSideEncryptionByDefault', 'BucketKeyEnabled', 'BlockedEncryptionTypes');
      const usual = rule.find('ApplyServerSideEncryptionByDefault');
      const blocked = rule.find('BlockedEncryptionTypes')?.only('EncryptionType').children;
      const [type, another] = blocked?.map((one) => one.choice('NONE', 'SSE-C')) ?? ['SSE-C'];
      if (!type || another) {
        const message = 'BlockedEncryptionTypes must have exactly one EncryptionType.';
        throw invalidArgument('BlockedEncryptionTypes', message);
      }
      const bucketKey = rule.find('BucketKeyEnabled')?.flag ?? false;
      const chosen = usual ? readDefault(usual) : { algorithm: DEFAULT_ENCRYPTION.algorithm };
      const encryption = { ...chosen, bucketKey, blocksCustomerKeys: type === 'SSE-C' };
      return { encryption, isEncryptionSet: true };
    }),
  ),
  GetBucketEncryption: action('GET bucket?encryption', [], async (s3, request) => {
    const { encryption } = await accessBucket(s3, request, 'GetEncryptionConfiguration');
    const { algorithm, keyId, bucketKey, blocksCustomerKeys } = encryption;
    const Rule = {
      ApplyServerSideEncryptionByDefault: { SSEAlgorithm: algorithm, KMSMasterKeyID: keyId },
      BucketKeyEnabled: bucketKey,
      BlockedEncryptionTypes: { EncryptionType: blocksCustomerKeys ? 'SSE-C' : 'NONE' },
    };
    return { body: formatResult(ENCRYPTION, { Rule }) };
  }),
  DeleteBucketEncryption: action(
    'DELETE bucket?encryption',
    [],
    resetting('PutEncryptionConfiguration', {
      encryption: DEFAULT_ENCRYPTION,
      isEncryptionSet: undefined,
    }),
  ),
  PutBucketPolicy: action(
    'PUT bucket?policy',
    ['x-amz-confirm-remove-self-bucket-access', ...BODY_PARTS],
    async (s3, request) => {
      const bucket = await accessPolicy(s3, request, 'PutBucketPolicy');
      const text = (await readSmallBody(request)).toString('utf8');
      const document = parseBucketPolicy(text, bucket.name);
      const principalIds = bindBucketPolicy(s3.identities, request, document);
      await s3.buckets.update(bucket, ({ publicAccessBlock }) => {
        if (!publicAccessBlock?.BlockPublicPolicy || !isPublic(document)) {
          return { policy: normalizePolicy(text), principalIds };
        }
        const why =
          'public policies are blocked by the BlockPublicPolicy block public access setting.';
        throw blocked(request, 'PutBucketPolicy', bucketArn(bucket.name), why);
      });
      return NO_CONTENT;
    },
  ),
  GetBucketPolicy: action('GET bucket?policy', [], async (s3, request) => {
    const { name, policy, principalIds } = await accessPolicy(s3, request, 'GetBucketPolicy');
    if (policy === undefined) throw s3Error('NoSuchBucketPolicy', { BucketName: name });
    noteOrphans(s3.identities, request, principalIds);
    const body = showPolicy(s3.identities, principalIds, policy);
    return { headers: { 'Content-Type': 'application/json' }, body };
  }),
  DeleteBucketPolicy: action('DELETE bucket?policy', [], async (s3, request) => {
    const bucket = await accessPolicy(s3, request, 'DeleteBucketPolicy');
    await s3.buckets.update(bucket, () => ({ policy: undefined, principalIds: undefined }));
    return NO_CONTENT;
  }),
  PutBucketVersioning: action(
    'PUT bucket?versioning',
    BODY_PARTS,
    setting('PutBucketVersioning', VERSIONING, (root) => {
      const mfa = root.only('Status', 'MfaDelete').find('MfaDelete')?.choice('Enabled', 'Disabled');
      if (mfa === 'Enabled') throw unsupported('MFA delete');
      return { versioning: root.require('Status').choice('Enabled', 'Suspended') };
    }),
  ),
  GetBucketVersioning: action('GET bucket?versioning', [], async (s3, request) => {
    const { versioning } = await accessBucket(s3, request, 'GetBucketVersioning');
    return { body: formatResult(VERSIONING, { Status: versioning }) };
  }),
};
