import type { Call } from '../../core/call.js';
import { KeyspanError, isKeyspanError, type ErrorCode } from '../../core/errors.js';
import { classifyFailure, unavailableError } from '../../core/errors/unavailable.js';
import { digestInfo, HASHES } from '../../core/cryptography/hashes.js';
import type { HsmKeyId } from '../../core/ids.js';
import type {
  AnyOpenStep,
  AnySealStep,
  DataKey,
  DataKeyInput,
  DataKeyPair,
  DataKeyPairInput,
  DecryptInput,
  Encapsulated,
  EncryptInput,
  KemVault,
  MacInput,
  MacVault,
  OpenStep,
  PairVault,
  RsaInput,
  SealStep,
  Sealed,
  SignInput,
  Vault,
  VerifyInput,
} from '../../core/vault.js';
import { CKM } from '../../core/pkcs11.js';
import type { HsmFields, HsmOperation, HsmResults, SealedData } from '../../protocol/hsm/frames.js';
import type { NamedSigning } from '../../protocol/hsm/signature-frames.js';
import type { Member } from '../records/member.js';
import type { ClusterSession } from './cluster-session.js';
import type { KeyLedger } from '../keys/key-ledger.js';
import { PAIRS } from './vault-key-specs.js';

const TAG_BYTES = 16;

/** Maps HSM errors to vault errors. Any other error means that the vault is unavailable. */
const VAULT_CODES: { readonly [code in ErrorCode]?: ErrorCode } = {
  HsmBusy: 'VaultBusy',
  HsmDataInvalid: 'VaultDataInvalid',
  HsmDeadlineExceeded: 'VaultTimeout',
  HsmKeyNotFound: 'VaultKeyMissing',
  HsmKeyUnproven: 'VaultKeyMissing',
  HsmMechanismParamInvalid: 'VaultDataInvalid',
  HsmUsageRefused: 'VaultUnsupported',
  KeyspanDeadlineExceeded: 'VaultTimeout',
};

function asVaultError(error: unknown): unknown {
  if (!isKeyspanError(error) || error.code.startsWith('Vault')) return error;
  // the HSMs are fine, and the operator must learn what is not
  if (error.code === 'StoreFull' || error.code === 'HsmPartMissing') return error;
  const code = VAULT_CODES[error.code];
  if (!code) return unavailableError(classifyFailure(error), error);
  return new KeyspanError(code, undefined, { cause: error });
}

function sealed({ iv, data }: SealedData): Sealed {
  const end = data.length - TAG_BYTES;
  return { iv, ciphertext: data.subarray(0, end), tag: data.subarray(end) };
}

/** RSAES-OAEP with the same hash for the padding and the mask. */
const oaep = (hash: RsaInput['hash']): HsmFields<'p11-cipher'>['mechanism'] => ({
  type: CKM.RSA_PKCS_OAEP,
  hash: HASHES[hash].digest,
  mgf: HASHES[hash].mgf,
});

/** Builds the fields for `sign`. Given a digest, PKCS #1 v1.5 signs its DigestInfo. */
function signed({ scheme, data, digested }: SignInput): Omit<NamedSigning, 'keyId'> {
  const { name, hash } = scheme;
  const isInfo = digested && name === 'rsa-pkcs' && hash;
  return { mechanism: { name, hash }, data: isInfo ? digestInfo(hash, data) : data, digested };
}

export interface VaultReaderOptions {
  readonly id: string;
  readonly session: Pick<ClusterSession, 'run'>;
  readonly ledger: KeyLedger;
  readonly members: () => readonly Pick<Member, 'id' | 'channel'>[];
  /** builds the error for when no HSM is reachable; VaultUnavailable by default */
  readonly unavailable?: ((cause: unknown) => KeyspanError) | undefined;
}

/** A cluster as a vault for KMS, which uses the keys of one crypto-user but cannot create any. */
export class VaultReader<O extends VaultReaderOptions = VaultReaderOptions>
  implements Vault, PairVault, KemVault, MacVault
{
  readonly id: string;
  protected readonly options: O;

  constructor(options: O) {
    this.id = options.id;
    this.options = options;
  }

  async encrypt(key: HsmKeyId, input: EncryptInput, call: Call): Promise<Sealed> {
    const fields = { keyId: key, aad: input.aad, data: input.plaintext };
    try {
      return sealed(await this.options.session.run('encrypt', fields, call, key));
    } catch (error) {
      throw this.toVaultError(error, call, key);
    }
  }

  async decrypt(key: HsmKeyId, input: DecryptInput, call: Call): Promise<Uint8Array> {
    const fields = { keyId: key, iv: input.iv, aad: input.aad, data: joined(input) };
    try {
      return (await this.options.session.run('decrypt', fields, call, key)).data;
    } catch (error) {
      throw this.toVaultError(error, call, key);
    }
  }

  async reencrypt(from: OpenStep, to: SealStep, call: Call): Promise<Sealed> {
    return (await this.reencryptAny(from, to, call)) as Sealed;
  }

  async dataKey(key: HsmKeyId, input: DataKeyInput, call: Call): Promise<DataKey> {
    const { aad, length, withPlaintext } = input;
    const fields = { keyId: key, aad, length, withPlaintext };
    const { plaintext, ...data } = await this.#run('data-key', fields, call, key);
    return plaintext ? { ...sealed(data), plaintext } : sealed(data);
  }

  async sign(key: HsmKeyId, input: SignInput, call: Call): Promise<Uint8Array> {
    const fields = { keyId: key, ...signed(input) };
    return (await this.#run('sign', fields, call, key)).signature;
  }

  async verify(key: HsmKeyId, input: VerifyInput, call: Call): Promise<boolean> {
    const { signature } = input;
    const fields = { keyId: key, half: 'public', ...signed(input), signature } as const;
    return (await this.#run('verify', fields, call, key)).valid;
  }

  async rsaEncrypt(key: HsmKeyId, { hash, data }: RsaInput, call: Call): Promise<Uint8Array> {
    const work = { keyId: key, direction: 'encrypt', half: 'public' } as const;
    const fields = { ...work, mechanism: oaep(hash), data };
    return (await this.#run('p11-cipher', fields, call, key)).data;
  }

  async rsaDecrypt(key: HsmKeyId, { hash, data }: RsaInput, call: Call): Promise<Uint8Array> {
    const fields = { keyId: key, direction: 'decrypt', mechanism: oaep(hash), data } as const;
    return (await this.#run('p11-cipher', fields, call, key)).data;
  }

  async reencryptAny(from: AnyOpenStep, to: AnySealStep, call: Call): Promise<Sealed | Uint8Array> {
    const source = 'rsa' in from ? rsaSource(from) : gcmSource(from);
    const target = 'rsa' in to ? { mechanism: oaep(to.rsa) } : { aad: to.aad };
    const fields = { from: source, to: { keyId: to.key, ...target } };
    const { iv, data } = await this.#run('reencrypt', fields, call, to.key, from.key);
    return iv ? sealed({ iv, data }) : data;
  }

  async agree(key: HsmKeyId, point: Uint8Array, call: Call): Promise<Uint8Array> {
    return (await this.#run('key-agree', { keyId: key, point }, call, key)).secret;
  }

  async dataKeyPair(key: HsmKeyId, input: DataKeyPairInput, call: Call): Promise<DataKeyPair> {
    const { aad, spec, withPlaintext } = input;
    const fields = { keyId: key, aad, spec: PAIRS[spec], withPlaintext };
    const { publicKey, plaintext, ...data } = await this.#run('data-key-pair', fields, call, key);
    return { ...sealed(data), publicKey, ...(plaintext && { plaintext }) };
  }

  async encapsulate(key: HsmKeyId, call: Call): Promise<Encapsulated> {
    const { secret, data } = await this.#run('key-encapsulate', { keyId: key }, call, key);
    return { secret, ciphertext: data };
  }

  async decapsulate(key: HsmKeyId, ciphertext: Uint8Array, call: Call): Promise<Uint8Array> {
    const fields = { keyId: key, data: ciphertext };
    return (await this.#run('key-decapsulate', fields, call, key)).secret;
  }

  async mac(key: HsmKeyId, { hash, data }: MacInput, call: Call): Promise<Uint8Array> {
    const fields = { keyId: key, mechanism: { type: HASHES[hash].hmac }, data };
    return (await this.#run('sign', fields, call, key)).signature;
  }

  async verifyMac(
    key: HsmKeyId,
    { hash, data, mac }: MacInput & { readonly mac: Uint8Array },
    call: Call,
  ): Promise<boolean> {
    const fields = { keyId: key, mechanism: { type: HASHES[hash].hmac }, data, signature: mac };
    return (await this.#run('verify', fields, call, key)).valid;
  }

  async random(length: number, call: Call): Promise<Uint8Array> {
    return (await this.#run('random', { length }, call)).data;
  }

  protected toVaultError(error: unknown, call: Call, key?: HsmKeyId, second?: HsmKeyId): unknown {
    call.vaultFailure = { vault: this.id, hsmKeys: [key, second].filter((id) => id !== undefined) };
    if (this.isDeleted(error, key)) return new KeyspanError('VaultKeyMissing');
    const failure = this.#mayBeElsewhere(error, call, key)
      ? unavailableError('key-not-on-active-hsm', error)
      : asVaultError(error);
    const { unavailable } = this.options;
    return unavailable && isKeyspanError(failure, 'VaultUnavailable')
      ? unavailable(failure)
      : failure;
  }

  /** No HSM is used for a deleted key while a snapshot is bringing it back. */
  protected isDeleted(error: unknown, key: HsmKeyId | undefined): boolean {
    if (key === undefined || !isKeyspanError(error, 'VaultUnavailable')) return false;
    const isServing = this.options.members().some(({ channel }) => channel);
    return isServing && this.options.ledger.get(key)?.state !== 'live';
  }

  /** A live key counts as lost only if every HSM was asked for it, and none has it. */
  #mayBeElsewhere(error: unknown, { attempts = [] }: Call, key: HsmKeyId | undefined): boolean {
    if (key === undefined || !isKeyspanError(error, 'HsmKeyNotFound')) return false;
    const lacksKey = ({ id }: Pick<Member, 'id'>): boolean =>
      attempts.some(({ hsm, code }) => hsm === id && code === 'HsmKeyNotFound');
    return (
      !this.options.members().every(lacksKey) && this.options.ledger.get(key)?.state === 'live'
    );
  }

  async #run<Op extends HsmOperation>(
    operation: Op,
    fields: HsmFields<Op>,
    call: Call,
    key?: HsmKeyId,
    second?: HsmKeyId,
  ): Promise<HsmResults[Op]> {
    try {
      return await this.options.session.run(operation, fields, call, key, second);
    } catch (error) {
      throw this.toVaultError(error, call, key, second);
    }
  }
}

function joined({ ciphertext, tag }: Sealed): Uint8Array {
  return Buffer.concat([ciphertext, tag]);
}

type Source = HsmFields<'reencrypt'>['from'];

const rsaSource = ({ key, rsa }: Extract<AnyOpenStep, { rsa: unknown }>): Source => ({
  keyId: key,
  mechanism: oaep(rsa.hash),
  data: rsa.data,
});

const gcmSource = ({ key, input }: OpenStep): Source => ({
  keyId: key,
  iv: input.iv,
  aad: input.aad,
  data: joined(input),
});
