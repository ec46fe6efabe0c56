// Applies the clauses about correctness to each answer of the load. One wrong answer fails them.
import { equalConstantTime, formatBase64 } from '../../core/bytes.js';
import { writeXksBody } from '../../protocol/xks/body.js';
import { XksFailure } from '../../protocol/xks/failure.js';
import { requireIntegrity, requireSameLength } from '../../protocol/xks/kms-requests.js';
import { writeXksPath } from '../../protocol/xks/operations.js';
import type { Exchange as ClientExchange } from '../../protocol/xks/proxy-client.js';
import { count } from '../analysis/record-text.js';
import { CAUSES } from './advice/causes.js';
import type { Exchange } from './exchange.js';
import { findSample, toSample } from './kms-calls.js';
import { Violation, type Advice } from './outcomes.js';
import type { ProxyPlan } from './plan.js';
import type { Probe, Sample } from './probe.js';
import { fingerprint } from './saved-run.js';

type LoadClause = 'encrypt' | 'decrypt' | 'integrity-value' | 'unique-iv' | 'earlier-ivs';

/** The clauses that the load can still fail after they have passed. */
export const LOAD_CLAUSES: ReadonlySet<string> = new Set<LoadClause>([
  'encrypt',
  'decrypt',
  'integrity-value',
  'unique-iv',
  'earlier-ivs',
]);

const DOUBTED_MAX = 100;

interface Mistake {
  readonly reason: string;
  readonly expected: string;
  readonly advice?: Advice;
}

/** The client does not tell a request's headers. */
export function toExchange({ access, keyId }: ProxyPlan, ended: ClientExchange): Exchange {
  const { operation, response, ms } = ended;
  const target = writeXksPath({ uriPath: access.uriPath, operation, keyId });
  const body = Buffer.from(writeXksBody(ended.request));
  const request = { method: 'POST', target, headers: {}, body };
  return { operation, request, changes: [], response: response && { ...response, ms } };
}

/** Keeps the IVs, the ciphertexts that await decryption, and each clause's first wrong answer. */
export class LoadAnswers {
  /** the ciphertexts that no Decrypt has been sent for */
  readonly #waiting: Sample[] = [];
  /** the ciphertexts that got an error, which may be transient or may mean that they are damaged */
  readonly #doubted = new Map<Sample, ClientExchange>();
  /** the ciphertexts that are not known to be right or wrong */
  readonly #unchecked = new Set<Sample>();
  readonly #probe: Probe;
  readonly #ivs: Set<string>;
  readonly #earlierIvs: ReadonlySet<string>;
  readonly #mistakes = new Map<string, Mistake & { exchange: Exchange; times: number }>();
  /** the load's first ciphertext */
  #first: Sample | undefined;
  /** the latest ciphertext that was decrypted correctly during the load */
  #verified: Sample | undefined;

  constructor(probe: Probe) {
    this.#probe = probe;
    this.#ivs = new Set(probe.samples.flatMap(fingerprint));
    this.#earlierIvs = new Set(probe.plan.earlier?.ivs);
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  /** how many different IVs the check has seen */
  get ivs(): number {
    return this.#ivs.size;
  }

  /** a ciphertext that the proxy has decrypted correctly, during the load or before it */
  get verified(): Sample {
    return this.#verified ?? findSample(this.#probe);
  }

  /**
   * If Encrypt lags behind, a ciphertext is decrypted again, so that the rate stays steady. The
   * load's own come first, because losing an older one is a fault that other clauses explain.
   */
  takeSample(): Sample {
    return this.#waiting.shift() ?? this.#verified ?? this.#first ?? this.verified;
  }

  get doubted(): number {
    return this.#doubted.size;
  }

  /** Lets the doubted ciphertexts wait for another Decrypt. */
  repeatDoubted(): void {
    this.#waiting.push(...this.#doubted.keys());
    this.#doubted.clear();
  }

  /** Call it if they have failed every repetition, although the proxy decrypts others. */
  blameDoubted(): void {
    for (const [sample, ended] of this.#doubted) this.#noteWrongDecrypt(ended, sample);
  }

  describeUnchecked(): string | undefined {
    const { size } = this.#unchecked;
    if (size === 0) return undefined;
    const subject = `${count(size, 'ciphertext')} of the load`;
    return `${subject} could not be checked, because Decrypt was throttled or failed.`;
  }

  /** @returns why the answer is unreadable, if it claims success */
  judgeEncrypt(ended: ClientExchange<'Encrypt'>): string | undefined {
    const { request, response, answer, failure } = ended;
    if (failure && response?.status === 200) {
      this.#note('encrypt', ended, { reason: failure.message, expected: 'a valid answer' });
      return failure.message;
    }
    const length = `a ciphertext of ${request.plaintext.length} bytes`;
    if (answer && this.#meets('encrypt', ended, length, () => requireSameLength(request, answer))) {
      const integrity = 'the correct ciphertextDataIntegrityValue';
      this.#meets('integrity-value', ended, integrity, () => requireIntegrity(request, answer));
      const sample = toSample(request, answer);
      this.#first ??= sample;
      this.#waiting.push(sample);
      this.#unchecked.add(sample);
      for (const iv of fingerprint(sample)) this.#judgeIv(ended, iv);
    }
    return undefined;
  }

  /** @returns why the answer is wrong, unless it is right or is an error that may be transient */
  judgeDecrypt(ended: ClientExchange<'Decrypt'>, sample: Sample): string | undefined {
    const { response, answer, failure } = ended;
    if (answer && equalConstantTime(answer.plaintext, sample.plaintext)) {
      this.#verified = sample;
      this.#unchecked.delete(sample);
      return undefined;
    }
    if (failure?.fault === 'InvalidCiphertextException' || response?.status === 200)
      return this.#noteWrongDecrypt(ended, sample);
    const isRefused = response !== undefined && failure?.fault !== 'ThrottlingException';
    if (isRefused && this.#unchecked.has(sample) && this.#doubted.size < DOUBTED_MAX)
      this.#doubted.set(sample, ended);
    return undefined;
  }

  /** @returns the violations by the id of their clause */
  listViolations(): Map<string, Violation> {
    const violations = new Map<string, Violation>();
    for (const [id, mistake] of this.#mistakes) {
      const { reason, times, exchange, expected, advice = CAUSES.sharedState } = mistake;
      const verb = times === 1 ? 'was wrong,' : 'were wrong, the first';
      const message = `${count(times, 'answer')} under load ${verb} because ${reason}`;
      violations.set(id, new Violation(message, { exchange, expected, advice }));
    }
    return violations;
  }

  /** @returns the reason */
  #noteWrongDecrypt(ended: ClientExchange, sample: Sample): string {
    const reason = ended.failure?.message ?? 'Decrypt returns a different plaintext';
    const expected = `{"plaintext":"${formatBase64(sample.plaintext)}"}, as given to Encrypt`;
    this.#unchecked.delete(sample);
    this.#note('decrypt', ended, { reason, expected });
    return reason;
  }

  #judgeIv(ended: ClientExchange, iv: string): void {
    const repeat = { expected: 'a new initializationVector', advice: CAUSES.rareRepeatedIv };
    if (this.#ivs.has(iv))
      this.#note('unique-iv', ended, { ...repeat, reason: 'its IV was used before' });
    if (this.#earlierIvs.has(iv))
      this.#note('earlier-ivs', ended, { ...repeat, reason: 'its IV is in the file of --verify' });
    this.#ivs.add(iv);
  }

  #meets(id: LoadClause, ended: ClientExchange, expected: string, demand: () => void): boolean {
    try {
      demand();
      return true;
    } catch (error) {
      if (!(error instanceof XksFailure)) throw error;
      this.#note(id, ended, { reason: error.message, expected });
      return false;
    }
  }

  #note(id: LoadClause, ended: ClientExchange, mistake: Mistake): void {
    const first = this.#mistakes.get(id);
    if (first) first.times += 1;
    else {
      const exchange = toExchange(this.#probe.plan, ended);
      this.#mistakes.set(id, { ...mistake, exchange, times: 1 });
    }
  }
}
