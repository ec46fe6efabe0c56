import { createHash, type Hash } from 'node:crypto';
import type { Call } from '../../../core/call.js';
import { LIMITS } from '../../../core/limits.js';
import { HASHES } from '../../../core/cryptography/hashes.js';
import { muHash } from '../../../core/cryptography/post-quantum.js';
import { findPreHash, PRE_HASHES } from '../../../core/cryptography/pre-hashes.js';
import { extractPublicKeyBits } from '../../../core/cryptography/spki.js';
import { fail } from '../failure.js';
import { HsmStream, inChunks, type InputBudget } from './hsm-stream.js';
import type { KnownObject } from '../../../cluster/objects/known-object.js';
import type { MechanismInfo } from '../../../protocol/p11/mechanism-table.js';
import type { FrameMechanism } from '../../../protocol/p11/hsm-mechanism.js';
import type { TokenView } from '../token-view.js';

/** A digest in progress, which an HSM computes. */
export class DigestOperation {
  readonly #view: TokenView;
  readonly #type: number;
  readonly #stream: HsmStream;
  /** length of the digest in bytes */
  readonly length: number;
  isMultiPart = false;

  constructor(view: TokenView, info: MechanismInfo, budget: InputBudget) {
    this.#view = view;
    this.#type = info.type;
    this.length = info.hash === undefined ? 0 : HASHES[info.hash].bytes;
    const open = { purpose: 'digest', mechanism: { type: info.type } } as const;
    this.#stream = new HsmStream(view, open, budget);
  }

  async update(data: Uint8Array, call: Call): Promise<void> {
    this.isMultiPart = true;
    await this.#stream.push(data, call);
  }

  /** Finishes the digest, with `data` as the last part. */
  async final(call: Call, data?: Uint8Array): Promise<Uint8Array> {
    if (data) for (const chunk of inChunks([data])) await this.#stream.push(chunk, call);
    const whole = this.#stream.whole();
    if (whole && whole.length <= LIMITS.p11_chunk_max_bytes) {
      const fields = { type: this.#type, data: whole };
      const { digest } = await this.#view.runner.run('digest', fields, call);
      this.#stream.close();
      return digest;
    }
    const { value } = await this.#stream.finish(call);
    return value as Uint8Array;
  }

  close(): void {
    this.#stream.close();
  }
}

/**
 * The message representative μ, which HSMs sign and verify with ML-DSA. It is computed here because
 * it needs only public data, and a hash function that the tokens lack.
 */
export class MessageRepresentative {
  readonly #mu: Hash;
  /** for mechanisms that hash the message first */
  readonly #digest: Hash | undefined;

  constructor({ info }: KnownObject, { type }: MechanismInfo, mechanism: FrameMechanism) {
    const { public: spki } = info.object;
    if (!spki) throw fail('KEY_TYPE_INCONSISTENT', 'the ML-DSA key has no public part');
    const hash = PRE_HASHES.find((one) => one.type === type);
    const named = hash ?? findPreHash(mechanism.hash);
    this.#mu = muHash(extractPublicKeyBits(spki), { context: mechanism.context, hash: named });
    this.#digest = hash && createHash(hash.name, { outputLength: hash.bytes });
  }

  update(data: Uint8Array): void {
    (this.#digest ?? this.#mu).update(data);
  }

  final(): Uint8Array {
    if (this.#digest) this.#mu.update(this.#digest.digest());
    return this.#mu.digest();
  }
}
