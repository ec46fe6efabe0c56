import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { isKmsAction } from '../../../protocol/aws/kms.js';
import { isInChina } from '../formats/key-spec.js';
import { THROTTLED } from './vault-errors.js';

/** Requests per second by action: true for AWS's quotas, or numbers that override them. */
export type QuotaSettings = boolean | Readonly<Record<string, number>>;

/**
 * An action's quota (developer guide, request quotas): its own requests per second, or a quota that
 * it shares with other cryptographic operations.
 */
export type Quota = number | 'symmetric' | 'asymmetric' | 'key pairs';

const SYMMETRIC_RATE = 10_000;
/** The regions that allow more symmetric operations. */
const REGION_RATES: ReadonlyMap<string, number> = new Map([
  ['eu-west-1', 100_000],
  ['us-east-1', 100_000],
  ['us-west-2', 100_000],
  ['ap-northeast-1', 20_000],
  ['ap-southeast-1', 20_000],
  ['ap-southeast-2', 20_000],
  ['eu-central-1', 20_000],
  ['eu-west-2', 20_000],
  ['us-east-2', 20_000],
]);
const KEY_STORE_RATE = 1_800;
const FAMILY_RATE = 1_000;
/** for a request that needs an asymmetric algorithm and names none */
const NO_FAMILY_RATE = 5;

/** Asymmetric keys share one quota per family. The request's algorithm determines the family. */
const FAMILIES: readonly (readonly [RegExp, string])[] = [
  [/^RSA/, 'cryptographic operations (RSA)'],
  [/^(?:ECD|ED25519|SM2)/, 'cryptographic operations (ECC)'],
  [/^ML_DSA/, 'cryptographic operations (ML-DSA)'],
  [/^ML_KEM$/, 'cryptographic operations (ML-KEM)'],
];
const ALGORITHMS = [
  'SigningAlgorithm',
  'EncryptionAlgorithm',
  'SourceEncryptionAlgorithm',
  'KeyAgreementAlgorithm',
  'EncapsulationAlgorithm',
] as const;
/** Quotas for data key pairs, by spec. */
const PAIR_QUOTAS: ReadonlyMap<unknown, number> = new Map([
  ['ECC_NIST_EDWARDS25519', 100],
  ['ECC_NIST_P256', 100],
  ['ECC_NIST_P384', 100],
  ['ECC_NIST_P521', 100],
  ['ECC_SECG_P256K1', 100],
  ['RSA_2048', 20],
  ['RSA_3072', 4],
  ['RSA_4096', 1],
]);
/** The quotas that are lower in China. */
const CHINA_PAIR_QUOTAS: ReadonlyMap<unknown, number> = new Map([
  ['RSA_2048', 1],
  ['RSA_3072', 0.5],
  ['RSA_4096', 0.1],
]);
const OTHER_PAIRS = { name: 'data key pairs', rate: 25 };

interface Place {
  readonly account: string;
  readonly region: string;
}

interface Bucket {
  /** requests that are allowed now */
  tokens: number;
  /** monotonic milliseconds */
  at: number;
}

/**
 * AWS's request quotas: a token bucket for each account, region and action, which holds one
 * second's worth of requests.
 */
export class RequestQuotas {
  readonly #overrides: Readonly<Record<string, number>>;
  readonly #monotonic: () => number;
  readonly #buckets = new BoundedMap<Bucket>(LIMITS.kms_request_buckets_max);

  constructor(settings: Exclude<QuotaSettings, false>, monotonic: () => number) {
    this.#overrides = settings === true ? {} : settings;
    this.#monotonic = monotonic;
  }

  /**
   * Counts one request.
   * @param params the unvalidated parameters
   * @throws ThrottlingException with AWS's message
   */
  take(place: Place, action: string, quota: Quota, params?: unknown): void {
    const given = (params ?? {}) as Record<string, unknown>;
    const { name, rate } = this.#findQuota(action, quota, given, place.region);
    this.#take(`${place.account}/${place.region}/${name}`, rate);
  }

  /** A replica counts as two CreateKey requests in its own region. */
  takeForReplica({ account, region }: Place, createKey: Quota): void {
    const { name, rate } = this.#findQuota('CreateKey', createKey, {}, region);
    this.#take(`${account}/${region}/${name}`, rate, 2);
  }

  /** Counts a cryptographic operation in a custom key store, which has a quota of its own. */
  takeForKeyStore(id: string, action: string): void {
    if (this.#overrides[action] === undefined) this.#take(id, KEY_STORE_RATE);
  }

  /** The bucket may go into debt, so that a request that counts twice passes at any rate. */
  #take(name: string, rate: number, count = 1): void {
    const capacity = Math.max(1, rate);
    const now = this.#monotonic();
    const bucket = this.#bucket(name, { capacity, now });
    const gained = ((now - bucket.at) / 1_000) * rate;
    bucket.tokens = Math.min(capacity, bucket.tokens + gained);
    bucket.at = now;
    if (bucket.tokens < 1) throw new KeyspanError('ThrottlingException', THROTTLED);
    bucket.tokens -= count;
  }

  #findQuota(
    action: string,
    quota: Quota,
    params: Readonly<Record<string, unknown>>,
    region: string,
  ): { readonly name: string; readonly rate: number } {
    const own = this.#overrides[action];
    if (own !== undefined) return { name: action, rate: own };
    if (quota === 'key pairs') {
      const spec = params['KeyPairSpec'];
      const regional = isInChina({ region }) ? CHINA_PAIR_QUOTAS.get(spec) : undefined;
      const rate = regional ?? PAIR_QUOTAS.get(spec);
      return rate === undefined ? OTHER_PAIRS : { name: `data key pairs ${String(spec)}`, rate };
    }
    const algorithm = ALGORITHMS.map((name) => params[name]).find((one) => typeof one === 'string');
    const family = algorithm && FAMILIES.find(([pattern]) => pattern.test(algorithm));
    if (family) return { name: family[1], rate: FAMILY_RATE };
    if (quota === 'symmetric') {
      return { name: 'cryptographic operations', rate: REGION_RATES.get(region) ?? SYMMETRIC_RATE };
    }
    return { name: action, rate: quota === 'asymmetric' ? NO_FAMILY_RATE : quota };
  }

  /**
   * Finds or creates a bucket. At the limit it evicts the least recently used one, which would have
   * refilled by now.
   */
  #bucket(name: string, fresh: { readonly capacity: number; readonly now: number }): Bucket {
    const bucket = this.#buckets.get(name) ?? { tokens: fresh.capacity, at: fresh.now };
    this.#buckets.delete(name);
    this.#buckets.set(name, bucket);
    return bucket;
  }
}

/** Whether settings contain only KMS actions, each with a positive number. */
export const areValidQuotas = (given: Readonly<Record<string, number>>): boolean =>
  Object.entries(given).every(([action, rate]) => isKmsAction(action) && rate > 0);
