// Small programs whose permissions the tests learn: node applications.cjs NAME
const { randomUUID } = require('node:crypto');

const text = Buffer.from('Come at eight.');
const kmsClient = (config) => new (require('@aws-sdk/client-kms').KMS)(config);
const s3Client = (config) => new (require('@aws-sdk/client-s3').S3)(config);

const APPLICATIONS = {
  async envelope(config) {
    const kms = kmsClient(config);
    const EncryptionContext = { to: 'carol' };
    const key = { KeyId: 'alias/app', KeySpec: 'AES_256', EncryptionContext };
    const { CiphertextBlob } = await kms.generateDataKey(key);
    await kms.decrypt({ CiphertextBlob, EncryptionContext });
  },

  async signing(config) {
    const kms = kmsClient(config);
    const signed = { KeyId: 'alias/release', Message: text, SigningAlgorithm: 'ECDSA_SHA_256' };
    const { Signature } = await kms.sign(signed);
    await kms.verify({ ...signed, Signature });
    await kms.getPublicKey({ KeyId: signed.KeyId });
  },

  async reEncryption(config) {
    const kms = kmsClient(config);
    const Tags = [
      { TagKey: 'team', TagValue: 'post' },
      { TagKey: 'run', TagValue: randomUUID() },
    ];
    const { KeyId } = (await kms.createKey({ Tags })).KeyMetadata;
    await kms.createAlias({ AliasName: `alias/next-${randomUUID()}`, TargetKeyId: KeyId });
    const { CiphertextBlob } = await kms.encrypt({ KeyId: 'alias/app', Plaintext: text });
    await kms.reEncrypt({ CiphertextBlob, DestinationKeyId: KeyId });
  },

  async upload(config) {
    const s3 = s3Client(config);
    const object = { Bucket: 'letters', Key: `reports/${randomUUID()}` };
    const { UploadId } = await s3.createMultipartUpload(object);
    const { ETag } = await s3.uploadPart({ ...object, UploadId, PartNumber: 1, Body: text });
    const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
    await s3.completeMultipartUpload({ ...object, UploadId, MultipartUpload });
  },

  /** S3 caches its key, and must not spare a later run the calls to KMS. */
  async bucketKey(config) {
    const s3 = s3Client(config);
    const object = { Bucket: 'cached', Key: '*${aws:username}' };
    await s3.listBuckets({});
    await s3.putObject({ ...object, Body: text });
    const missing = await s3.getObject({ ...object, Key: 'none' }).catch((error) => error);
    if (missing.name !== 'NoSuchKey') throw missing;
  },

  /** The other account's key policy allows only grants, and this grant leaves the rest to IAM. */
  async grant(config) {
    const kms = kmsClient(config);
    const KeyId = 'arn:aws:kms:us-east-1:444455556666:key/1234abcd-12ab-34cd-56ef-1234567890ab';
    const terms = { GranteePrincipal: 'arn:aws:iam::123456789012:root', Operations: ['Encrypt'] };
    const { GrantToken } = await kms.createGrant({ KeyId, ...terms });
    await kms.encrypt({ KeyId, Plaintext: text, GrantTokens: [GrantToken] });
    await kms.retireGrant({ GrantToken });
  },

  async otherAccount(config) {
    const kms = kmsClient(config);
    const KeyId = 'arn:aws:kms:us-east-1:444455556666:alias/shared';
    const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: text });
    await kms.decrypt({ CiphertextBlob });
  },

  async replica(config) {
    const kms = kmsClient(config);
    const { KeyId } = (await kms.createKey({ MultiRegion: true })).KeyMetadata;
    await kms.replicateKey({ KeyId, ReplicaRegion: 'eu-west-1' });
  },
};

module.exports = APPLICATIONS;
if (require.main === module) void APPLICATIONS[process.argv[2]]({});
