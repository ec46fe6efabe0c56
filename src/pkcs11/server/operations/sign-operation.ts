import type { Call } from '../../../core/call.js';
import { LIMITS } from '../../../core/limits.js';
import { CKM } from '../../../core/pkcs11.js';
import { digestInfo, HASHES } from '../../../core/cryptography/hashes.js';
import { isMlDsa, signatureBytes } from '../../../core/cryptography/post-quantum.js';
import { findPreHash } from '../../../core/cryptography/pre-hashes.js';
import { nameMechanism } from '../../../protocol/p11/names.js';
import { DigestOperation, MessageRepresentative } from './digest-operation.js';
import { fail } from '../failure.js';
import type { KnownObject } from '../../../cluster/objects/known-object.js';
import { HsmStream, inChunks, type InputBudget } from './hsm-stream.js';
import { keyBytes } from './key-use.js';
import {
  MECHANISMS,
  type KeyFamily,
  type MechanismInfo,
} from '../../../protocol/p11/mechanism-table.js';
import { macBytes, type FrameMechanism } from '../../../protocol/p11/hsm-mechanism.js';
import type { TokenView } from '../token-view.js';

interface SignOptions {
  readonly view: TokenView;
  readonly key: KnownObject;
  readonly info: MechanismInfo;
  readonly mechanism: FrameMechanism;
  readonly purpose: 'sign' | 'verify';
  readonly budget: InputBudget;
  /** the most data that one operation may process, in bytes */
  readonly dataMax?: number | undefined;
}

/** The key families that compute MACs. */
const MACS: ReadonlySet<KeyFamily> = new Set<KeyFamily>(['aes', 'des3', 'generic-secret']);

const EMPTY = new Uint8Array(0);

/** A signing or verification in progress, for a signature or a MAC. */
export class SignOperation {
  readonly #options: SignOptions;
  /** the running hash of long or multi-part data */
  #digest: DigestOperation | undefined;
  /** multi-part data for a MAC or for pure EdDSA, which an HSM must see itself */
  #stream: HsmStream | undefined;
  /** the message representative that ML-DSA signs */
  #mu: MessageRepresentative | undefined;
  #taken = 0;
  isMultiPart = false;
  /** set if C_VerifySignatureInit began the operation */
  signature: Uint8Array | undefined;

  constructor(options: SignOptions) {
    this.#options = options;
  }

  get info(): MechanismInfo {
    return this.#options.info;
  }

  /** length of the signature in bytes */
  get length(): number {
    const { info, key, mechanism } = this.#options;
    const { parameterSet: set } = key.info.object;
    if (isMlDsa(set)) return signatureBytes(set);
    if (info.family === 'rsa') return keyBytes(key);
    if (info.family === 'ec' || info.family === 'edwards') return 2 * keyBytes(key);
    return mechanism.macLength ?? macBytes(info);
  }

  /** @throws P11Failure FUNCTION_NOT_SUPPORTED for a single-part mechanism */
  async update(data: Uint8Array, call: Call): Promise<void> {
    const { info } = this.#options;
    if (info.pieces === 'never')
      throw fail('FUNCTION_NOT_SUPPORTED', `${nameMechanism(info.type)} is single-part only`);
    this.isMultiPart = true;
    this.#count(data);
    if (MACS.has(info.family) || info.pieces === 'gathered') {
      return await this.#getStream().push(data, call);
    }
    if (info.family === 'ml-dsa') return this.#getMu().update(data);
    await this.#getDigest().update(data, call);
  }

  /** Signs `data` or, without it, the input of the earlier updates. */
  async final(call: Call, data?: Uint8Array): Promise<Uint8Array> {
    const { view, key } = this.#options;
    if (data) this.#count(data);
    else if (!this.isMultiPart) await this.update(EMPTY, call);
    if (data && this.#needsUpdates(data)) await this.#updateAll(data, call);
    else if (data) return (await this.#run('sign', data, call)).signature;
    if (this.#stream) {
      const whole = this.#short(this.#stream);
      if (whole) return (await this.#run('sign', whole, call)).signature;
      return (await this.#stream.finish(call)).value as Uint8Array;
    }
    const { mechanism, data: digest } = await this.#digested(call);
    const fields = { keyId: key.id, mechanism, data: digest };
    return (await view.runner.run('sign', fields, call, key.id)).signature;
  }

  /** Verifies the signature over `data` or, without it, over the input of the earlier updates. */
  async verify(call: Call, signature: Uint8Array, data?: Uint8Array): Promise<boolean> {
    const { view, key } = this.#options;
    if (data) this.#count(data);
    else if (!this.isMultiPart) await this.update(EMPTY, call);
    if (data && this.#needsUpdates(data)) await this.#updateAll(data, call);
    else if (data) return (await this.#run('verify', data, call, signature)).valid;
    if (this.#stream) {
      const whole = this.#short(this.#stream);
      if (whole) return (await this.#run('verify', whole, call, signature)).valid;
      return (await this.#stream.finish(call, signature)).valid === true;
    }
    const { mechanism, data: digest } = await this.#digested(call);
    const fields = { keyId: key.id, mechanism, data: digest, signature };
    return (await view.runner.run('verify', fields, call, key.id)).valid;
  }

  close(): void {
    this.#digest?.close();
    this.#stream?.close();
  }

  /** @throws P11Failure DATA_LEN_RANGE if the total input exceeds the limit */
  #count({ length }: Uint8Array): void {
    // gathered input must fit into one frame
    const frameMax = this.info.pieces === 'gathered' ? LIMITS.p11_chunk_max_bytes : undefined;
    const { dataMax = frameMax } = this.#options;
    if (dataMax === undefined) return;
    this.#taken += length;
    if (this.#taken > dataMax)
      throw fail('DATA_LEN_RANGE', `the input has ${this.#taken} bytes; the limit is ${dataMax}`);
  }

  /** Whether the data must go through updates because it cannot be sent to an HSM as it is. */
  #needsUpdates({ length }: Uint8Array): boolean {
    const { family, type } = this.#options.info;
    const needsMu = family === 'ml-dsa' && type !== CKM.CLOUDHSM_EXT_MU_ML_DSA;
    return length > LIMITS.p11_chunk_max_bytes || needsMu;
  }

  async #updateAll(data: Uint8Array, call: Call): Promise<void> {
    const { info, mechanism } = this.#options;
    if (info.type === CKM.HASH_ML_DSA) {
      if (data.length !== findPreHash(mechanism.hash)?.bytes)
        throw fail('DATA_LEN_RANGE', "the input must be as long as the parameter's hash");
      return this.#getMu().update(data);
    }
    if (info.pieces !== 'hashed')
      throw fail(
        'DATA_LEN_RANGE',
        `the input has ${data.length} bytes; the limit is ${LIMITS.p11_chunk_max_bytes}`,
      );
    for (const chunk of inChunks([data])) await this.update(chunk, call);
  }

  #short(stream: HsmStream): Uint8Array | undefined {
    const whole = stream.whole();
    if (!whole || whole.length > LIMITS.p11_chunk_max_bytes) return undefined;
    stream.close();
    return whole;
  }

  #run(
    operation: 'sign',
    data: Uint8Array,
    call: Call,
  ): Promise<{ readonly signature: Uint8Array }>;
  #run(
    operation: 'verify',
    data: Uint8Array,
    call: Call,
    signature: Uint8Array,
  ): Promise<{ readonly valid: boolean }>;
  #run(
    operation: 'sign' | 'verify',
    data: Uint8Array,
    call: Call,
    signature: Uint8Array = new Uint8Array(0),
  ): Promise<unknown> {
    const { view, key, mechanism } = this.#options;
    const { runner: line } = view;
    if (operation === 'sign') {
      return line.run(operation, { keyId: key.id, mechanism, data }, call, key.id);
    }
    return line.run(operation, { keyId: key.id, mechanism, data, signature }, call, key.id);
  }

  #getStream(): HsmStream {
    const { view, key, mechanism, purpose, budget } = this.#options;
    const open = { purpose, mechanism, keyId: key.id };
    return (this.#stream ??= new HsmStream(view, open, budget));
  }

  #getMu(): MessageRepresentative {
    const { key, info, mechanism } = this.#options;
    return (this.#mu ??= new MessageRepresentative(key, info, mechanism));
  }

  #getDigest(): DigestOperation {
    const { view, info, budget } = this.#options;
    const { digest: type } = HASHES[info.hash ?? 'sha256'];
    const digest = MECHANISMS.get(type) as MechanismInfo;
    return (this.#digest ??= new DigestOperation(view, digest, budget));
  }

  /** Returns the digest, and the mechanism that signs a precomputed digest. */
  async #digested(call: Call): Promise<{ mechanism: FrameMechanism; data: Uint8Array }> {
    const { info, mechanism } = this.#options;
    if (info.family === 'ml-dsa') {
      const { deterministic } = mechanism;
      return { mechanism: { type: CKM.ML_DSA, deterministic }, data: this.#getMu().final() };
    }
    const digest = await this.#getDigest().final(call);
    const hash = info.hash ?? 'sha256';
    if (info.family === 'ec') return { mechanism: { type: CKM.ECDSA }, data: digest };
    if (info.family === 'edwards') {
      return { mechanism: { ...mechanism, signs: 'digest' }, data: digest };
    }
    if (info.parameter === 'pss') {
      return { mechanism: { ...mechanism, type: CKM.RSA_PKCS_PSS }, data: digest };
    }
    return { mechanism: { type: CKM.RSA_PKCS }, data: digestInfo(hash, digest) };
  }
}
