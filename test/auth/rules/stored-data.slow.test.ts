// The rules about contexts and RSA keys: one home that first accepts them, and then enforces them.
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { execFileSync } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { expect, test } from 'vitest';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';
import { wrapMaterial } from '../../support/kms/wrapped-material.js';
import { step } from '../../support/step.js';

type Context = Record<string, string>;
type Requests = Record<string, () => Promise<unknown>>;

const EMPTY: Context = { app: 'a', tenant: '' };
const FULL: Context = { app: 'a', tenant: ' ' };
const Plaintext = Buffer.from('secret');
const Bucket = 'letters';

function generateRsa(primes: number): Buffer {
  const args = ['genrsa', '-primes', String(primes), '2048'];
  const pem = execFileSync('openssl', args, { stdio: 'pipe' });
  return createPrivateKey(pem).export({ format: 'der', type: 'pkcs8' });
}

async function importRsa(kms: KMS, material: Buffer, existing?: string): Promise<string> {
  const kind = { Origin: 'EXTERNAL', KeySpec: 'RSA_2048', KeyUsage: 'SIGN_VERIFY' } as const;
  const KeyId = existing ?? (await kms.createKey(kind)).KeyMetadata?.Arn ?? '';
  const WrappingAlgorithm = 'RSA_AES_KEY_WRAP_SHA_256';
  const { PublicKey = Buffer.of(), ImportToken } = await kms.getParametersForImport({
    KeyId,
    WrappingAlgorithm,
    WrappingKeySpec: 'RSA_2048',
  });
  const EncryptedKeyMaterial = wrapMaterial(PublicKey, WrappingAlgorithm, material);
  const ExpirationModel = 'KEY_MATERIAL_DOES_NOT_EXPIRE';
  await kms.importKeyMaterial({ KeyId, ImportToken, EncryptedKeyMaterial, ExpirationModel });
  return KeyId;
}

const encryptedObject = (Key: string, SSEKMSKeyId: string, context: Context) =>
  ({
    Bucket,
    Key,
    ServerSideEncryption: 'aws:kms',
    SSEKMSKeyId,
    SSEKMSEncryptionContext: btoa(JSON.stringify(context)),
  }) as const;

/** Every request that encrypts something new under a context. */
function listWrites({ kms, s3 }: { kms: KMS; s3: S3 }, KeyId: string, context: Context): Requests {
  const common = { KeyId, EncryptionContext: context };
  const secret = { ...common, KeySpec: 'AES_256' } as const;
  const pair = { ...common, KeyPairSpec: 'ECC_NIST_P256' } as const;
  const object = encryptedObject('new', KeyId, context);
  return {
    Encrypt: () => kms.encrypt({ ...common, Plaintext }),
    GenerateDataKey: () => kms.generateDataKey(secret),
    GenerateDataKeyWithoutPlaintext: () => kms.generateDataKeyWithoutPlaintext(secret),
    GenerateDataKeyPair: () => kms.generateDataKeyPair(pair),
    GenerateDataKeyPairWithoutPlaintext: () => kms.generateDataKeyPairWithoutPlaintext(pair),
    ReEncrypt: async () => {
      const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext });
      const destination = { DestinationKeyId: KeyId, DestinationEncryptionContext: context };
      await kms.reEncrypt({ CiphertextBlob, ...destination });
    },
    PutObject: () => s3.putObject({ ...object, Body: 'a' }),
    'PutObject with a bucket key': () =>
      s3.putObject({ ...object, Body: 'a', BucketKeyEnabled: true }),
    'PutObject with that bucket key again': () =>
      s3.putObject({ ...object, Body: 'b', BucketKeyEnabled: true }),
    CopyObject: () => s3.copyObject({ ...object, CopySource: `${Bucket}/old` }),
    CreateMultipartUpload: () => s3.createMultipartUpload(object),
  };
}

test.for([undefined, true])(
  'new empty values and primes are refused, and stored ones open (enforce: %s)',
  async (mode) => {
    await using daemon = DaemonFixture.prepare();
    const start = async (enforce: boolean | undefined): Promise<{ kms: KMS; s3: S3 }> => {
      const { endpoints } = await daemon.up({ hsms: 1, port: 0, enforce });
      const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
      const config = { endpoint: endpoints.aws ?? '', region: 'us-east-1', credentials };
      return { kms: new KMS(config), s3: new S3({ ...config, forcePathStyle: true }) };
    };
    const judge = async (request: () => Promise<unknown>): Promise<string[]> => {
      await startCheck(daemon.home);
      await request();
      return (await readCheck(daemon.home)).findings.map(({ rule, count }) => `${count} ${rule}`);
    };
    let clients = await start(false);
    let { kms, s3 } = clients;
    const KeyId = (await kms.createKey()).KeyMetadata?.Arn ?? '';
    const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext, EncryptionContext: EMPTY });
    await s3.createBucket({ Bucket });
    await s3.putObject({ ...encryptedObject('old', KeyId, EMPTY), Body: 'letter' });
    const [twoPrimes, threePrimes] = [generateRsa(2), generateRsa(3)];
    const rsaKey = await importRsa(kms, threePrimes);

    await step('--no-enforce accepts each request, and reports it once', async () => {
      for (const [name, write] of Object.entries(listWrites(clients, KeyId, EMPTY))) {
        expect(await judge(write), name).toEqual(['1 empty-context-value']);
      }
      expect(await judge(() => importRsa(kms, threePrimes))).toEqual(['1 multi-prime-key']);
    });

    await daemon.down();
    clients = await start(mode);
    ({ kms, s3 } = clients);

    await step('they are refused, and still reported', async () => {
      for (const [name, write] of Object.entries(listWrites(clients, KeyId, EMPTY))) {
        const refused = () =>
          expect(write(), name).rejects.toMatchObject({
            name: expect.stringMatching(/^(?:KMS\.)?ValidationException$/) as string,
            message: 'Invalid EncryptionContext',
          });
        expect(await judge(refused), name).toEqual(['1 empty-context-value']);
      }
      const invalid = { name: 'InvalidCiphertextException' };
      const refused = () => expect(importRsa(kms, threePrimes)).rejects.toMatchObject(invalid);
      expect(await judge(refused)).toEqual(['1 multi-prime-key']);
    });

    await step('correct requests, and a grant with an empty value, are no findings', async () => {
      const writes = Object.values(listWrites(clients, KeyId, FULL));
      const findings = await judge(async () => {
        for (const write of writes) await write();
        await importRsa(kms, twoPrimes);
        const GranteePrincipal = 'arn:aws:iam::123456789012:root';
        const Constraints = { EncryptionContextSubset: EMPTY };
        await kms.createGrant({ KeyId, GranteePrincipal, Operations: ['Decrypt'], Constraints });
      });
      expect(findings).toEqual([]);
      const note = { rule: 'empty-context-value', outcome: 'uncertain' };
      expect((await readCheck(daemon.home)).notes).toContainEqual(expect.objectContaining(note));
    });

    await step('an old ciphertext still opens, and is reported', async () => {
      const move = (DestinationEncryptionContext: Context) => () =>
        kms.reEncrypt({
          CiphertextBlob,
          SourceEncryptionContext: EMPTY,
          DestinationKeyId: KeyId,
          DestinationEncryptionContext,
        });
      const decrypt = () => kms.decrypt({ CiphertextBlob, EncryptionContext: EMPTY });
      for (const request of [decrypt, move(EMPTY), move(FULL)]) {
        expect(await judge(request)).toEqual(['1 empty-context-value']);
      }
      const invalid = { name: 'ValidationException' };
      await expect(move({ ...EMPTY, app: '' })()).rejects.toMatchObject(invalid);
    });

    await step('an old object is still read and re-encrypted', async () => {
      const KMSKeyArn = (await kms.createKey()).KeyMetadata?.Arn;
      for (const BucketKeyEnabled of [false, true, false]) {
        const ObjectEncryption = { SSEKMS: { KMSKeyArn, BucketKeyEnabled } };
        await s3.updateObjectEncryption({ Bucket, Key: 'old', ObjectEncryption });
        const { Body } = await s3.getObject({ Bucket, Key: 'old' });
        expect(await Body?.transformToString()).toBe('letter');
      }
    });

    await step('a key gets its own material back', async () => {
      await kms.deleteImportedKeyMaterial({ KeyId: rsaKey });
      expect(await judge(() => importRsa(kms, threePrimes, rsaKey))).toEqual(['1 multi-prime-key']);
      const SigningAlgorithm = 'RSASSA_PSS_SHA_256';
      await kms.sign({ KeyId: rsaKey, Message: Plaintext, SigningAlgorithm });
    });
  },
);
