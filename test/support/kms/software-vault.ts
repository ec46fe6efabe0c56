import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createPrivateKey,
  privateDecrypt,
  randomBytes,
} from 'node:crypto';
import type { Call } from '../../../src/core/call.js';
import type { CommitPart } from '../../../src/core/commit.js';
import { KeyspanError, type ErrorCode } from '../../../src/core/errors.js';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import type {
  CopyingVault,
  DataKey,
  DataKeyInput,
  DecryptInput,
  EncryptInput,
  OpenStep,
  PreparedKey,
  Sealed,
  SealStep,
  UnwrappedKey,
  UnwrappingVault,
  Vault,
  VaultDirectory,
  ImportingVault,
  VaultKeyKind,
  VaultKeySpec,
  WrappedKey,
} from '../../../src/core/vault.js';
import { rsaPair } from '../cryptography/rsa-pair.js';

interface SoftwareKey {
  readonly secret: Uint8Array;
  state: 'prepared' | 'live' | 'abandoned';
}

/**
 * A stand-in for the HSMs behind KMS: a vault that keeps its keys in memory. It records the
 * operations requested and fails on demand. Use it only to test KMS's own logic; real vaults have
 * their own tests.
 */
export class SoftwareVault implements Vault, ImportingVault, CopyingVault, UnwrappingVault {
  readonly id: string;
  readonly keys = new Map<HsmKeyId, SoftwareKey>();
  /** the requested operations, in order */
  readonly asked: string[] = [];
  #failure: ErrorCode | undefined;
  /** added to the next key's commit, so that a test can make the commit fail */
  extraPart: CommitPart = { compares: [], writes: [] };
  /** called within createKey and importKey, before they return */
  whileCreating: () => Promise<void> = async () => undefined;

  constructor(id = 'cluster-software234') {
    this.id = id;
  }

  /** Makes every later operation fail with `code`. Pass `undefined` to stop. */
  failWith(code: ErrorCode | undefined): void {
    this.#failure = code;
  }

  states(): string[] {
    return Array.from(this.keys.values(), (key) => key.state);
  }

  /** Supports only symmetric encryption keys and wrapping keys. */
  async createKey({ spec, purpose }: VaultKeyKind, call: Call): Promise<PreparedKey> {
    if (purpose === 'unwrap') {
      const { privateKey, publicKey } = wrappingPair();
      return { ...(await this.#prepare('createKey', () => privateKey, call)), publicKey };
    }
    if (spec !== 'AES_256') throw new KeyspanError('VaultUnsupported');
    return this.#prepare('createKey', () => randomBytes(32), call);
  }

  /** Supports only secrets wrapped with RSAES-OAEP. */
  async unwrapKey({ spec }: VaultKeyKind, wrapped: WrappedKey, call: Call): Promise<UnwrappedKey> {
    const material = unwrap(this.#secret(wrapped.wrappingKey), wrapped);
    if (material.length !== SECRET_BYTES[spec]) throw new KeyspanError('VaultDataInvalid');
    const mac = createHmac('sha256', material).update(wrapped.label).digest();
    return { ...(await this.#prepare('unwrapKey', () => material, call)), mac };
  }

  importKey(_kind: VaultKeyKind, material: Uint8Array, call: Call): Promise<PreparedKey> {
    return this.#prepare('importKey', () => Buffer.from(material), call);
  }

  copyKey(from: Vault, key: HsmKeyId, call: Call): Promise<PreparedKey> {
    const secret = (): Uint8Array => {
      const source = from instanceof SoftwareVault ? from.keys.get(key) : undefined;
      if (source) return source.secret;
      throw new KeyspanError('VaultKeyMissing');
    };
    return this.#prepare('copyKey', secret, call);
  }

  async #prepare(asked: string, createSecret: () => Uint8Array, call: Call): Promise<PreparedKey> {
    this.#note(asked, call);
    await this.whileCreating();
    const id = newHsmKeyId();
    const key: SoftwareKey = { secret: createSecret(), state: 'prepared' };
    this.keys.set(id, key);
    const end = (state: 'live' | 'abandoned') => (): void => {
      if (key.state !== 'prepared') throw new Error(`ended twice: ${key.state}, then ${state}`);
      key.state = state;
    };
    const path = `ledger/${this.id}/${id}`;
    const part: CommitPart = {
      compares: [{ key: path, modRevision: null }, ...this.extraPart.compares],
      writes: [{ op: 'put', key: path, value: Buffer.from('live') }],
    };
    return { id, part, committed: end('live'), abandon: end('abandoned') };
  }

  async destroyKey(key: HsmKeyId): Promise<CommitPart> {
    return { compares: [], writes: [{ op: 'delete', key: `ledger/${this.id}/${key}` }] };
  }

  async encrypt(key: HsmKeyId, input: EncryptInput, call: Call): Promise<Sealed> {
    this.#note('encrypt', call);
    return seal(this.#secret(key), input);
  }

  async decrypt(key: HsmKeyId, input: DecryptInput, call: Call): Promise<Uint8Array> {
    this.#note('decrypt', call);
    return open(this.#secret(key), input);
  }

  async reencrypt(from: OpenStep, to: SealStep, call: Call): Promise<Sealed> {
    this.#note('reencrypt', call);
    const plaintext = open(this.#secret(from.key), from.input);
    return seal(this.#secret(to.key), { plaintext, aad: to.aad });
  }

  async dataKey(key: HsmKeyId, input: DataKeyInput, call: Call): Promise<DataKey> {
    this.#note('dataKey', call);
    const plaintext = randomBytes(input.length);
    const sealed = seal(this.#secret(key), { plaintext, aad: input.aad });
    return input.withPlaintext ? { ...sealed, plaintext } : sealed;
  }

  async random(length: number, call: Call): Promise<Uint8Array> {
    this.#note('random', call);
    return randomBytes(length);
  }

  #note(operation: string, call: Call): void {
    this.asked.push(operation);
    if (this.#failure) throw new KeyspanError(this.#failure);
    call.servedBy = 'hsm-software2345' as NonNullable<Call['servedBy']>;
  }

  #secret(id: HsmKeyId): Uint8Array {
    const key = this.keys.get(id);
    if (key?.state !== 'live') throw new KeyspanError('VaultKeyMissing');
    return key.secret;
  }
}

const SECRET_BYTES: Partial<Record<VaultKeySpec, number>> = { AES_256: 32, HMAC_256: 32 };

let pairs = 0;

/** An RSA_2048 pair in DER. Successive calls cycle through eight pairs, as a pool has. */
function wrappingPair(): { readonly privateKey: Buffer; readonly publicKey: Buffer } {
  pairs += 1;
  const { publicKey, privateKey } = rsaPair(2_048, pairs % 8);
  return {
    privateKey: privateKey.export({ format: 'der', type: 'pkcs8' }),
    publicKey: publicKey.export({ format: 'der', type: 'spki' }),
  };
}

function unwrap(secret: Uint8Array, { mechanism, data }: WrappedKey): Buffer {
  const key = createPrivateKey({ key: Buffer.from(secret), format: 'der', type: 'pkcs8' });
  if (mechanism.name !== 'rsa-oaep') throw new KeyspanError('VaultUnsupported');
  try {
    return privateDecrypt({ key, oaepHash: mechanism.hash }, data);
  } catch (cause) {
    throw new KeyspanError('VaultDataInvalid', undefined, { cause });
  }
}

function seal(secret: Uint8Array, { plaintext, aad }: EncryptInput): Sealed {
  const iv = randomBytes(12);
  const cipher = createCipheriv('aes-256-gcm', secret, iv).setAAD(aad);
  const ciphertext = Buffer.concat([cipher.update(plaintext), cipher.final()]);
  return { iv, ciphertext, tag: cipher.getAuthTag() };
}

function open(secret: Uint8Array, { iv, ciphertext, tag, aad }: DecryptInput): Uint8Array {
  const decipher = createDecipheriv('aes-256-gcm', secret, iv).setAAD(aad);
  decipher.setAuthTag(tag);
  try {
    return Buffer.concat([decipher.update(ciphertext), decipher.final()]);
  } catch (cause) {
    throw new KeyspanError('VaultDataInvalid', undefined, { cause });
  }
}

/** Vaults by id. The first is KMS's default vault, which a test may change. */
export class SoftwareVaults implements VaultDirectory {
  readonly #vaults: SoftwareVault[];
  /** regions whose new keys do not go to the first vault */
  readonly regional = new Map<string, SoftwareVault>();

  constructor(...vaults: SoftwareVault[]) {
    this.#vaults = vaults;
  }

  /** New keys go to this vault from now on. */
  prefer(vault: SoftwareVault): void {
    const others = this.#vaults.filter((other) => other !== vault);
    this.#vaults.splice(0, this.#vaults.length, vault, ...others);
  }

  own(region: string): SoftwareVault {
    const { [0]: first } = this.#vaults;
    const own = this.regional.get(region) ?? first;
    if (!own) throw new KeyspanError('VaultUnavailable');
    return own;
  }

  byId(id: string): SoftwareVault {
    const vault = this.#vaults.find((one) => one.id === id);
    if (!vault) throw new KeyspanError('VaultUnavailable');
    return vault;
  }
}
