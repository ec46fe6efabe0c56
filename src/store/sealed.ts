import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  hkdfSync,
  randomBytes,
  scrypt,
  type ScryptOptions,
} from 'node:crypto';
import { mkdir, readFile, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { wipe } from '../core/bytes.js';
import { isKeyspanError, KeyspanError } from '../core/errors.js';
import { createExclusively } from '../core/files/exclusive-file.js';

const KEY_BYTES = 32;
const IV_BYTES = 12;
const TAG_BYTES = 16;
const SALT_BYTES = 16;

/**
 * The first byte of the key file says whether the key is in plaintext or encrypted with a
 * passphrase.
 */
const FILE_CLEAR = 1;
const FILE_SEALED = 2;
/** the first byte of an encrypted value */
const VALUE_VERSION = 1;
/** RFC 7914; takes 32 MiB of memory per attempt */
const SCRYPT: ScryptOptions = { N: 1 << 15, r: 8, p: 1, maxmem: 64 << 20 };

const FILE_SIZE = {
  [FILE_CLEAR]: 1 + KEY_BYTES,
  [FILE_SEALED]: 1 + SALT_BYTES + IV_BYTES + KEY_BYTES + TAG_BYTES,
};

/** AES-256-GCM (NIST SP 800-38D): IV, ciphertext, tag. */
function encrypt(key: Uint8Array, plaintext: Uint8Array, aad: Uint8Array): Buffer {
  const iv = randomBytes(IV_BYTES);
  const cipher = createCipheriv('aes-256-gcm', key, iv).setAAD(aad);
  return Buffer.concat([iv, cipher.update(plaintext), cipher.final(), cipher.getAuthTag()]);
}

/** @throws when the tag does not match */
function decrypt(key: Uint8Array, sealed: Uint8Array, aad: Uint8Array): Buffer {
  const iv = sealed.subarray(0, IV_BYTES);
  const options = { authTagLength: TAG_BYTES };
  const decipher = createDecipheriv('aes-256-gcm', key, iv, options).setAAD(aad);
  decipher.setAuthTag(sealed.subarray(sealed.length - TAG_BYTES));
  const plaintext = decipher.update(sealed.subarray(IV_BYTES, sealed.length - TAG_BYTES));
  decipher.final();
  return plaintext;
}

function passphraseKey(passphrase: string, salt: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    scrypt(passphrase, salt, KEY_BYTES, SCRYPT, (error, key) => {
      if (error) reject(error);
      else resolve(key);
    });
  });
}

/**
 * The root of trust of one installation (src/store/DESIGN.md, "Secrets"). The key itself is never
 * used directly; each purpose has a key derived from it.
 */
export class InstallationKey {
  readonly #key: Uint8Array;

  /** @param key 32 bytes; the instance takes ownership */
  constructor(key: Uint8Array) {
    this.#key = key;
  }

  /** The key itself, for a machine that joins the installation. It must not be changed. */
  reveal(): Uint8Array {
    return this.#key;
  }

  /** Derives 32 bytes for one purpose (HKDF-SHA-256, RFC 5869). The caller wipes them. */
  derive(purpose: string): Uint8Array {
    const info = Buffer.from(`keyspan ${purpose}`, 'utf8');
    return new Uint8Array(hkdfSync('sha256', this.#key, new Uint8Array(), info, KEY_BYTES));
  }
}

/**
 * Creates a sealer with a key derived from a passphrase (scrypt, RFC 7914), for data that leaves
 * the home directory.
 */
export async function sealerFromPassphrase(passphrase: string, salt: Uint8Array): Promise<Sealer> {
  const key = await passphraseKey(passphrase, salt);
  try {
    return new Sealer(new InstallationKey(key));
  } finally {
    wipe(key);
  }
}

/** Encrypts the secrets in the store. Each value is bound to its store key. */
export class Sealer {
  readonly #key: Uint8Array;
  readonly #fingerprintKey: Uint8Array;

  constructor(key: InstallationKey) {
    this.#key = key.derive('store values 1');
    this.#fingerprintKey = key.derive('store fingerprints 1');
  }

  /** A keyed digest, which recognizes a secret later but lets no reader of the store guess it. */
  fingerprint(secret: Uint8Array, storeKey: string): string {
    const hmac = createHmac('sha256', this.#fingerprintKey);
    return hmac.update(`${storeKey}\0`).update(secret).digest('hex');
  }

  /** Returns version, IV, ciphertext and tag: 29 bytes more than `plaintext`. */
  seal(plaintext: Uint8Array, storeKey: string): Uint8Array {
    const aad = Buffer.from(storeKey, 'utf8');
    return Buffer.concat([Buffer.of(VALUE_VERSION), encrypt(this.#key, plaintext, aad)]);
  }

  /**
   * Decrypts a value. The caller wipes the plaintext.
   * @throws StoreCorrupt if the value was altered, or was encrypted by another installation or for
   * another store key
   */
  open(sealed: Uint8Array, storeKey: string): Uint8Array {
    if (sealed[0] !== VALUE_VERSION || sealed.length < 1 + IV_BYTES + TAG_BYTES) {
      throw new KeyspanError('StoreCorrupt', `The value of ${storeKey} is not an encrypted value.`);
    }
    try {
      return decrypt(this.#key, sealed.subarray(1), Buffer.from(storeKey, 'utf8'));
    } catch (cause) {
      const message = `The value of ${storeKey} cannot be decrypted with this installation's key.`;
      throw new KeyspanError('StoreCorrupt', message, { cause });
    }
  }
}

async function sealFile(key: Uint8Array, passphrase: string): Promise<Uint8Array> {
  const head = Buffer.concat([Buffer.of(FILE_SEALED), randomBytes(SALT_BYTES)]);
  const wrapping = await passphraseKey(passphrase, head.subarray(1));
  try {
    return Buffer.concat([head, encrypt(wrapping, key, head)]);
  } finally {
    wipe(wrapping);
  }
}

async function openFile(file: Uint8Array, path: string, passphrase: string): Promise<Uint8Array> {
  const head = file.subarray(0, 1 + SALT_BYTES);
  const wrapping = await passphraseKey(passphrase, head.subarray(1));
  try {
    return decrypt(wrapping, file.subarray(head.length), head);
  } catch (cause) {
    const message = `KEYSPAN_PASSPHRASE does not decrypt the installation key in ${path}.`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  } finally {
    wipe(wrapping);
  }
}

interface KeyFile {
  readonly path: string;
  readonly passphrase?: string | undefined;
  /** whether a new file need not survive a power failure */
  readonly isTemporary?: boolean;
}

/** Creates the key file atomically. An existing file is left unchanged. */
export async function saveInstallationKey(
  key: Uint8Array,
  { path, passphrase, isTemporary }: KeyFile,
): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  const content =
    passphrase === undefined || passphrase === ''
      ? Buffer.concat([Buffer.of(FILE_CLEAR), key])
      : await sealFile(key, passphrase);
  try {
    createExclusively(path, content, { flush: !isTemporary });
  } finally {
    wipe(content);
  }
}

async function readKeyFile(path: string): Promise<Buffer | undefined> {
  try {
    const { mode } = await stat(path);
    if ((mode & 0o077) !== 0) {
      throw new KeyspanError(
        'KeyspanConfig',
        `Others may read the installation key in ${path}. Run: chmod 600 ${path}`,
      );
    }
    return await readFile(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

function assertFormat(file: Uint8Array, path: string): void {
  const size = FILE_SIZE[file[0] as keyof typeof FILE_SIZE];
  if (size === undefined || size !== file.length) {
    const message =
      `The installation key in ${path} is damaged, or from a newer Keyspan. ` +
      'No key of this home works without it, so put a copy of the file back.';
    throw new KeyspanError('KeyspanConfig', message);
  }
}

async function unlock(file: Buffer, path: string, passphrase?: string): Promise<InstallationKey> {
  assertFormat(file, path);
  if (file[0] === FILE_CLEAR) {
    if (passphrase !== undefined) {
      const message =
        `KEYSPAN_PASSPHRASE is set, but the installation key in ${path} has no passphrase. ` +
        'Unset it, or start with a new home.';
      throw new KeyspanError('KeyspanConfig', message);
    }
    return new InstallationKey(new Uint8Array(file.subarray(1)));
  }
  if (passphrase === undefined) {
    const message = `The installation key in ${path} needs a passphrase: set KEYSPAN_PASSPHRASE.`;
    throw new KeyspanError('KeyspanConfig', message);
  }
  return new InstallationKey(await openFile(file, path, passphrase));
}

/**
 * Reads the installation key, or creates it. It is a file with mode 0600 in a directory with mode
 * 0700, encrypted with an scrypt-derived key if there is a passphrase.
 * @throws KeyspanConfig if the file is unusable, or the passphrase is wrong, missing or unexpected
 */
export async function loadInstallationKey(options: KeyFile): Promise<InstallationKey> {
  // an empty variable counts as unset
  const { path, passphrase = '' } = options;
  const given = passphrase === '' ? undefined : passphrase;
  const file = await readOrCreate(options).catch((cause: unknown) => {
    if (isKeyspanError(cause)) throw cause;
    const message = `The installation key in ${path} cannot be read or created.`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  });
  try {
    return await unlock(file, path, given);
  } finally {
    wipe(file);
  }
}

async function readOrCreate(file: KeyFile): Promise<Buffer> {
  const { path } = file;
  const found = await readKeyFile(path);
  if (found) return found;
  const key = randomBytes(KEY_BYTES);
  await saveInstallationKey(key, file).finally(() => wipe(key));
  const createdFile = await readKeyFile(path);
  if (createdFile) return createdFile;
  throw new KeyspanError('KeyspanConfig', `The installation key in ${path} disappeared.`);
}
