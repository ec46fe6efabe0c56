import { formatBase64 } from '../../../core/bytes.js';
import { LIMITS } from '../../../core/limits.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { currentRevision } from '../../../store/revision.js';
import type { Watch } from '../../../store/store.js';
import type { RecordStore } from '../records/record-store.js';
import type { EncryptionContext, KmsCalls, KmsCiphertext } from './kms-calls.js';
import type { SecretKey } from './secret-key.js';

interface BucketKey extends KmsCiphertext {
  readonly key: SecretKey;
}

/** The records on which KMS's answer depends. */
const WATCHED = [KEYSPACE.kms, KEYSPACE.iam];

/**
 * S3 Bucket Keys: keys from KMS that encrypt the data keys of many objects, so that most requests
 * need no call to KMS. Each caller has its own. Unlike on AWS, all are forgotten when anything
 * changes in KMS or IAM, so that a revocation applies to the very next request.
 */
export class BucketKeys implements AsyncDisposable {
  readonly #store: RecordStore;
  readonly #simulated: () => number;
  /** oldest first */
  readonly #cached = new Map<string, BucketKey & { readonly at: number }>();
  /** counts how often the keys were forgotten */
  #generation = 0;
  #watches: Promise<Watch[]> | undefined;

  constructor(store: RecordStore, simulated: () => number) {
    this.#store = store;
    this.#simulated = simulated;
  }

  /** The key for new objects. The caller disposes of it. */
  current(kms: KmsCalls, keyId: string, context: EncryptionContext): Promise<BucketKey> {
    return this.#get(kms, ['generate', keyId, context], () => kms.generate(keyId, context));
  }

  /** The key of an existing object. The caller disposes of it. */
  async open(kms: KmsCalls, stored: KmsCiphertext, context: EncryptionContext): Promise<SecretKey> {
    const { keyArn, ciphertext } = stored;
    const decrypt = async (): Promise<BucketKey> => {
      return { keyArn, ciphertext, key: await kms.decrypt(ciphertext, context) };
    };
    return (await this.#get(kms, ['decrypt', formatBase64(ciphertext), context], decrypt)).key;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const watches = this.#watches;
    this.#watches = undefined;
    this.forgetAll();
    for (const watch of (await watches?.catch(() => [])) ?? []) await watch[Symbol.asyncDispose]();
  }

  async #get(kms: KmsCalls, request: unknown[], ask: () => Promise<BucketKey>): Promise<BucketKey> {
    await this.#watch();
    const { principal, credentials, origin } = kms.caller;
    const id = JSON.stringify([principal.arn, credentials?.accessKeyId, origin, request]);
    const known = this.#cached.get(id);
    const age = known ? Math.abs(this.#simulated() - known.at) : Infinity;
    if (known && age < LIMITS.s3_bucket_key_ttl_ms) return { ...known, key: known.key.copy() };
    const generation = this.#generation;
    const answer = await ask();
    if (generation === this.#generation) this.#remember(id, answer);
    return answer;
  }

  #remember(id: string, answer: BucketKey): void {
    this.#forget(id);
    this.#cached.set(id, { ...answer, key: answer.key.copy(), at: this.#simulated() });
    const [oldest = ''] = this.#cached.keys();
    if (this.#cached.size > LIMITS.s3_bucket_keys_max) this.#forget(oldest);
  }

  #forget(id: string): void {
    this.#cached.get(id)?.key[Symbol.dispose]();
    this.#cached.delete(id);
  }

  forgetAll(): void {
    this.#generation += 1;
    for (const id of this.#cached.keys()) this.#forget(id);
  }

  async #watch(): Promise<void> {
    try {
      await (this.#watches ??= this.#openWatches());
    } catch (error) {
      this.#watches = undefined;
      throw error;
    }
  }

  async #openWatches(): Promise<Watch[]> {
    const revision = await currentRevision(this.#store);
    const watches = await Promise.all(WATCHED.map((one) => this.#store.watch(one, revision)));
    // after a failure, the next request opens new watches
    for (const watch of watches) this.#follow(watch).catch(() => this[Symbol.asyncDispose]());
    return watches;
  }

  async #follow(watch: Watch): Promise<void> {
    for await (const { events, isComplete } of watch) {
      if (events.length > 0 || isComplete) this.forgetAll();
    }
  }
}
