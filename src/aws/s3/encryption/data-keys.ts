import { createHmac, randomBytes } from 'node:crypto';
import { equalConstantTime } from '../../../core/bytes.js';
import type { Sealer } from '../../../store/sealed.js';
import { invalidArgument, invalidRequest, S3Error } from '../errors.js';
import { bucketArn, objectArn } from '../records/buckets.js';
import type { Encryption, KmsEncryption } from '../records/schemas.js';
import type { Target } from '../records/versions.js';
import type { ResponseHeaders, S3Caller } from '../request.js';
import type { BucketKeys } from './bucket-keys.js';
import { CUSTOMER_KEYS_MUST, type CustomerKey } from './customer-key.js';
import {
  ARN_CONTEXT_KEY,
  CONTEXT,
  type EncryptionChoice,
  type KmsChoice,
} from './encryption-headers.js';
import { asKmsCaller, KmsCalls, type CallKms, type EncryptionContext } from './kms-calls.js';
import { SecretKey } from './secret-key.js';

/** An object, and the caller for whom its data key is used. */
export interface KeyUse extends Target {
  readonly caller: S3Caller;
}

/** A data key for a new object. The caller disposes of it. */
export interface NewDataKey {
  readonly dataKey: SecretKey;
  readonly encryption: Encryption;
}

const SALT_BYTES = 16;
/** Every wrapped data key is bound to its object, so that a record cannot be moved to another. */
const toArn = ({ bucket, key }: Target): string => objectArn(bucket.name, key);

/** The encryption context of an object: the caller's pairs, and the ARN that S3 adds. */
export function buildContext(
  target: Target,
  { context, bucketKey }: { context: KmsEncryption['context']; bucketKey: boolean },
): EncryptionContext {
  const arn = bucketKey ? bucketArn(target.bucket.name) : toArn(target);
  return { ...Object.fromEntries(context), [ARN_CONTEXT_KEY]: arn };
}

/** The header with an object's whole encryption context, if its writer has given one. */
export function describeContext(target: Target, stored: Encryption): ResponseHeaders {
  if (stored.type !== 'SSE-KMS' || stored.context.length === 0) return {};
  const context = buildContext(target, { ...stored, bucketKey: stored.wrapped !== undefined });
  return { [CONTEXT]: Buffer.from(JSON.stringify(context)).toString('base64') };
}

/** Creates, encrypts and decrypts the data keys of objects (src/aws/s3/DESIGN.md, "Keys"). */
export class DataKeys {
  readonly #kms: CallKms;
  readonly #sealer: Sealer;
  readonly #bucketKeys: BucketKeys;

  constructor(parts: { kms: CallKms; sealer: Sealer; bucketKeys: BucketKeys }) {
    this.#kms = parts.kms;
    this.#sealer = parts.sealer;
    this.#bucketKeys = parts.bucketKeys;
  }

  async create(use: KeyUse, choice: EncryptionChoice): Promise<NewDataKey> {
    if (choice.type === 'SSE-KMS') requireOwnArn(use, choice);
    if (choice.type === 'SSE-KMS' && !choice.bucketKey) {
      const { type, keyId, context } = choice;
      const { key, ...stored } = await this.#as(use).generate(keyId, buildContext(use, choice));
      return { dataKey: key, encryption: { type, context, ...stored } };
    }
    const dataKey = new SecretKey();
    return { dataKey, encryption: await this.#wrap(use, choice, dataKey) };
  }

  /**
   * The caller disposes of the key.
   * @param customerKey must have passed `requireCustomerKey`
   */
  async open(use: KeyUse, stored: Encryption, customerKey?: CustomerKey): Promise<SecretKey> {
    const arn = toArn(use);
    if (stored.type === 'SSE-S3') return new SecretKey(this.#sealer.open(stored.wrapped, arn));
    if (stored.type === 'SSE-C') {
      if (!customerKey) throw invalidRequest(KEY_MISSING);
      return new SecretKey(new SecretKey(customerKey.bytes).open(arn, stored.wrapped));
    }
    const { wrapped } = stored;
    const context = buildContext(use, { ...stored, bucketKey: wrapped !== undefined });
    if (!wrapped) return await this.#as(use).decrypt(stored.ciphertext, context);
    using bucketKey = await this.#bucketKeys.open(this.#as(use), stored, context);
    return new SecretKey(bucketKey.open(arn, wrapped));
  }

  /** Encrypts an object's data key under another KMS key. */
  async rewrap(use: KeyUse, stored: Encryption, choice: KmsChoice): Promise<Encryption> {
    if (stored.type === 'SSE-KMS' && !stored.wrapped && !choice.bucketKey) {
      const context = buildContext(use, choice);
      const rewrapped = await this.#as(use).reEncrypt(choice.keyId, stored.ciphertext, context);
      return { ...stored, ...rewrapped };
    }
    using dataKey = await this.open(use, stored);
    return await this.#wrap(use, choice, dataKey);
  }

  async #wrap(use: KeyUse, choice: EncryptionChoice, dataKey: SecretKey): Promise<Encryption> {
    const arn = toArn(use);
    if (choice.type === 'SSE-S3') {
      return { type: choice.type, wrapped: this.#sealer.seal(dataKey.bytes, arn) };
    }
    if (choice.type === 'SSE-C') {
      const salt = randomBytes(SALT_BYTES);
      const wrapped = new SecretKey(choice.key.bytes).seal(arn, dataKey.bytes);
      return { type: choice.type, salt, keyHmac: hashCustomerKey(salt, choice.key), wrapped };
    }
    const { type, keyId, context } = choice;
    const [kms, whole] = [this.#as(use), buildContext(use, choice)];
    if (!choice.bucketKey) return { type, context, ...(await kms.encrypt(keyId, dataKey, whole)) };
    const { key, keyArn, ciphertext } = await this.#bucketKeys.current(kms, keyId, whole);
    using bucketKey = key;
    return { type, context, keyArn, ciphertext, wrapped: bucketKey.seal(arn, dataKey.bytes) };
  }

  #as({ caller, bucket }: KeyUse): KmsCalls {
    return new KmsCalls(this.#kms, asKmsCaller(caller, bucket.region));
  }
}

/** Key policies trust the ARN in the context, so a caller must not choose another. */
function requireOwnArn(target: Target, choice: KmsChoice): void {
  const own = buildContext(target, choice)[ARN_CONTEXT_KEY];
  if (choice.context.every(([name, value]) => name !== ARN_CONTEXT_KEY || value === own)) return;
  const message = `The value of ${ARN_CONTEXT_KEY} in the encryption context must be ${own}.`;
  throw invalidArgument(CONTEXT, message);
}

const hashCustomerKey = (salt: Uint8Array, { bytes }: CustomerKey): Buffer =>
  createHmac('sha256', salt).update(bytes).digest();

const KEY_MISSING =
  'The object was stored using a form of Server Side Encryption. The correct parameters must be ' +
  'provided to retrieve the object.';
const PART_MISMATCH =
  'The multipart upload initiate requested encryption. Subsequent part requests must include the ' +
  'appropriate encryption parameters.';

/** Checks that a request has the key of an SSE-C object or upload, and no key for any other. */
export function requireCustomerKey(
  stored: Encryption,
  key: CustomerKey | undefined,
  of: 'object' | 'copy source' | 'upload',
): void {
  if (stored.type !== 'SSE-C' && !key) return;
  if (stored.type !== 'SSE-C' || !key) {
    if (of === 'upload') throw invalidRequest(PART_MISMATCH);
    const needless = 'The encryption parameters are not applicable to this object.';
    throw invalidRequest(key ? needless : KEY_MISSING);
  }
  if (equalConstantTime(hashCustomerKey(stored.salt, key), stored.keyHmac)) return;
  throw of === 'object'
    ? new S3Error('AccessDenied', `${CUSTOMER_KEYS_MUST} provide the correct secret key.`)
    : invalidRequest('The provided encryption parameters did not match the ones used originally.');
}
