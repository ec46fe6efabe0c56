import {
  constants,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  privateDecrypt,
  publicEncrypt,
  type KeyObject,
} from 'node:crypto';
import { unwrapPadded, wrapPadded } from '../../core/cryptography/aes-key-wrap.js';
import { asBuffer, wipe } from '../../core/bytes.js';
import type { CommitPart } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { importPublicKey, deriveSpki } from '../../core/cryptography/spki.js';
import type { WrappedMaskingKeys } from '../../protocol/hsm/member-frames.js';
import { tryCommit } from '../../store/change.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import { certifyBackupKey, type KeyAndCertificate } from '../trust/certificates.js';
import type { Secrets } from '../records/secrets.js';

const NAME = 'recovery';
const SPKI = { type: 'spki', format: 'der' } as const;

/**
 * RSA-OAEP with SHA-1, the only OAEP variant that tokens support (src/hsm/token/DESIGN.md,
 * "Mechanisms").
 */
const OAEP = { padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha1' } as const;
const ROLES = ['wrap', 'seal', 'auth'] as const;

/**
 * The key that decrypts an installation's backups. HSMs agree to wrap their masking keys for it
 * because the emulated hardware has certified it. A home from Keyspan 0.12.0 or earlier may lack
 * it, and then gets it with its first backup.
 */
export class BackupKey {
  readonly #store: Store;
  readonly #secrets: Secrets;
  #making: Promise<KeyAndCertificate> | undefined;

  constructor(store: Store, secrets: Secrets) {
    this.#store = store;
    this.#secrets = secrets;
  }

  /** Returns the certificates of the key and its issuer, in PEM. Every HSM already has the root. */
  async certificates(): Promise<string[]> {
    const [own, hardware] = await Promise.all([this.#key(), this.#secrets.authority('hardware')]);
    return [own.certificate, hardware.certificate];
  }

  /**
   * Rewraps masking keys for a joining HSM.
   * @param publicKey SubjectPublicKeyInfo, DER
   * @throws KeyspanError KeyspanBackupRefused when they were wrapped for another key
   */
  async rewrap(wrapped: WrappedMaskingKeys, publicKey: Uint8Array): Promise<WrappedMaskingKeys> {
    const to = importPublicKey(publicKey);
    return await this.open(wrapped, (keys) => wrapFor(to, keys));
  }

  /**
   * Runs `work` with the plaintext masking keys and wipes them afterwards.
   * @throws the same errors as `rewrap`
   */
  async open<T>(
    wrapped: WrappedMaskingKeys,
    work: (keys: WrappedMaskingKeys) => T | Promise<T>,
  ): Promise<T> {
    const { privateKey } = await this.#key();
    const unwrap = createUnwrapper(privateKey);
    const opened: Uint8Array[] = [];
    try {
      for (const role of ROLES) opened.push(unwrap(wrapped[role]));
    } catch (cause) {
      wipe(...opened);
      throw new KeyspanError('KeyspanBackupRefused', undefined, { cause });
    }
    try {
      const [wrap, seal, auth] = opened as [Uint8Array, Uint8Array, Uint8Array];
      return await work({ wrap, seal, auth });
    } finally {
      wipe(...opened);
    }
  }

  /** Wraps masking keys for this key. */
  async wrap(keys: WrappedMaskingKeys): Promise<WrappedMaskingKeys> {
    const { certificate } = await this.#key();
    return wrapFor(createPublicKey(certificate), keys);
  }

  async #key(): Promise<KeyAndCertificate> {
    if (await this.#store.get(KEYSPACE.authority(NAME))) return await this.#secrets.authority(NAME);
    this.#making ??= this.#make().finally(() => (this.#making = undefined));
    return await this.#making;
  }

  async #make(): Promise<KeyAndCertificate> {
    const hardware = await this.#secrets.authority('hardware');
    // if another daemon created the key first, that one is used
    await tryCommit(this.#store.commit(newBackupKey(this.#secrets, hardware)));
    return await this.#secrets.authority(NAME);
  }
}

/** Generates the key. A home starts with it, so that any copy of its store opens later backups. */
export function newBackupKey(secrets: Secrets, hardware: KeyAndCertificate): CommitPart {
  const pair = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: SPKI,
    privateKeyEncoding: { type: 'pkcs8', format: 'der' },
  });
  const certificate = certifyBackupKey({ hardware, publicKey: pair.publicKey });
  const made = { certificate, privateKey: pair.privateKey };
  return secrets.newAuthority(NAME, made);
}

/**
 * Wraps masking keys for a public key. Keys are P-256, except the backup keys of older homes, which
 * are RSA.
 */
function wrapFor(key: KeyObject, keys: WrappedMaskingKeys): WrappedMaskingKeys {
  const wrapped =
    key.asymmetricKeyType === 'ec'
      ? agreedWrap(key)
      : (secret: Uint8Array): Uint8Array => publicEncrypt({ key, ...OAEP }, secret);
  return { wrap: wrapped(keys.wrap), seal: wrapped(keys.seal), auth: wrapped(keys.auth) };
}

/** Wraps keys the way an HSM does for a joining HSM (src/hsm/token/keys/masking-transport.ts). */
function agreedWrap(publicKey: KeyObject): (secret: Uint8Array) => Uint8Array {
  const own = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const agreed = diffieHellman({ privateKey: own.privateKey, publicKey });
  const sender = own.publicKey.export(SPKI);
  return (secret) => Buffer.concat([sender, wrapPadded(agreed, secret)]);
}

/**
 * Returns a function that unwraps what `wrapFor` or an HSM wrapped.
 * @param pkcs8 the recipient's private key
 */
function createUnwrapper(pkcs8: Uint8Array): (wrapped: Uint8Array) => Uint8Array {
  const privateKey = createPrivateKey({ key: asBuffer(pkcs8), format: 'der', type: 'pkcs8' });
  if (privateKey.asymmetricKeyType !== 'ec') {
    return (wrapped) => privateDecrypt({ key: privateKey, ...OAEP }, wrapped);
  }
  const senderBytes = deriveSpki(pkcs8).length;
  return (wrapped) => {
    const publicKey = importPublicKey(wrapped.subarray(0, senderBytes));
    return unwrapPadded(diffieHellman({ privateKey, publicKey }), wrapped.subarray(senderBytes));
  };
}
