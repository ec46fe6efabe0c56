// The cryptography of the test proxy. Each `is(…)` is a planted fault or an allowed variant.
import { createCipheriv, createDecipheriv, createHash, randomBytes } from 'node:crypto';

export type Members = Record<string, unknown>;
export type Is = (name: string) => boolean;

export class Refusal extends Error {}

const NOTHING = Buffer.alloc(0);

export const toBytes = (value: unknown): Buffer =>
  Buffer.from(typeof value === 'string' ? value : '', 'base64');

/** `keptData` is set by a proxy that keeps additional data on a connection. */
const findBoundData = (body: Members): Buffer =>
  toBytes(body['keptData'] ?? body['additionalAuthenticatedData']);

const hash = (...parts: Buffer[]): Buffer =>
  createHash('sha256').update(Buffer.concat(parts)).digest();

export class ProxyCipher {
  readonly #is: Is;
  /** what a restart loses */
  #memory = { counter: 0, issued: new Set<string>(), salt: randomBytes(32) };
  #shared: Buffer = NOTHING;

  constructor(is: Is) {
    this.#is = is;
  }

  restart(): void {
    this.#memory = { counter: 0, issued: new Set(), salt: randomBytes(32) };
  }

  /** Each version of the key encrypts seven times, with IVs that count from zero. */
  encryptRotating(secret: Buffer, body: Members): Promise<Members> {
    const count = (this.#memory.counter += 1);
    const version = Math.floor(count / 7);
    const named = this.#is('names the next version of its key') ? version + 1 : version;
    const key = hash(secret, Buffer.from(`v${version}`));
    return this.encrypt(key, body, Buffer.from(`v${named}`), Buffer.alloc(12, count % 7));
  }

  async encrypt(
    secret: Buffer,
    body: Members,
    metadata: Buffer | undefined,
    givenIv?: Buffer,
  ): Promise<Members> {
    const is = this.#is;
    let plaintext = toBytes(body['plaintext']);
    if (is('encrypts other data')) plaintext = randomBytes(plaintext.length);
    if (is('treats data as text')) plaintext = Buffer.from(plaintext.toString(), 'latin1');
    if (is('shares a buffer between requests')) {
      this.#shared = plaintext;
      await new Promise((resolve) => setTimeout(resolve, 3));
      plaintext = this.#shared;
    }
    const aad = toBytes(body['additionalAuthenticatedData']);
    const iv = givenIv ?? this.#chooseIv(plaintext);
    const bound = this.#bind(findBoundData(body), metadata);
    const [ciphertext, tag] = this.#seal(secret, iv, bound, plaintext);
    this.#memory.issued.add(iv.toString('hex'));
    if (is('damages the ciphertext')) ciphertext.reverse();
    const sent = is('appends the tag') ? Buffer.concat([ciphertext, tag]) : ciphertext;
    const covered = is('leaves the metadata out of the integrity value') ? undefined : metadata;
    const integrity = hash(aad, covered ?? NOTHING, iv, sent, tag);
    const isAsked = body['ciphertextDataIntegrityValueAlgorithm'] !== undefined;
    const hasIntegrity = isAsked ? !is('has no integrity value') : is('always adds integrity');
    return {
      ciphertext: sent.toString(is('answers in Base64url') ? 'base64url' : 'base64'),
      initializationVector: iv.toString('base64'),
      authenticationTag: tag.subarray(0, is('has a tag of 12 bytes') ? 12 : 16).toString('base64'),
      ciphertextMetadata: metadata?.toString('base64'),
      ciphertextDataIntegrityValue: hasIntegrity ? integrity.toString('base64') : undefined,
    };
  }

  decrypt(secret: Buffer, body: Members): Members {
    const is = this.#is;
    const given = body['ciphertextMetadata'];
    const metadata = given === undefined ? undefined : toBytes(given);
    const aad = this.#bind(findBoundData(body), metadata);
    const [iv, tag] = [toBytes(body['initializationVector']), toBytes(body['authenticationTag'])];
    const isShort = tag.length !== 16 && !(is('accepts a short tag') && tag.length === 12);
    if (isShort || ![12, 16].includes(iv.length)) throw new Refusal('ValidationException');
    const ciphertext = toBytes(body['ciphertext']);
    const key = is('rotates its key') ? hash(secret, metadata ?? NOTHING) : secret;
    const [plaintext] = this.#seal(key, iv, aad, ciphertext);
    const [, expected] = this.#seal(key, iv, aad, plaintext);
    const compared = is('compares half of the tag') ? 8 : tag.length;
    const isIntact = expected.subarray(0, compared).equals(tag.subarray(0, compared));
    const isTrusted = is('does not verify large data') && ciphertext.length > 2_048;
    if (!isIntact && is('quotes the plaintext'))
      throw new Refusal(INVALID, { cause: plaintext.subarray(0, 33) });
    const isForgotten = is('decrypts only once') && !this.#memory.issued.delete(iv.toString('hex'));
    if ((!isIntact && !isTrusted && !is('ignores the tag')) || isForgotten)
      throw new Refusal(is('calls a bad tag internal') ? 'InternalException' : INVALID);
    if (is('damages the plaintext')) plaintext.reverse();
    if (is('strips a line feed') && plaintext.subarray(-2).toString() === '\r\n')
      return { plaintext: plaintext.subarray(0, -2).toString('base64') };
    const end = is('strips trailing zeros') ? plaintext.findLastIndex(Boolean) + 1 : undefined;
    return { plaintext: plaintext.subarray(0, end).toString('base64') };
  }

  #chooseIv(plaintext: Buffer): Buffer {
    const is = this.#is;
    if (is('has a fixed IV')) return Buffer.alloc(12, 7);
    if (plaintext.length < 16 && is('has a fixed IV for short data')) return Buffer.alloc(12, 7);
    if (is('derives the IV from the data')) return hash(plaintext).subarray(0, 12);
    if (is('counts its IVs in one byte')) return Buffer.alloc(12, (this.#memory.counter += 1));
    if (is('counts its IVs in memory'))
      return Buffer.from(String((this.#memory.counter += 1)).padStart(12));
    return randomBytes(is('has IVs of 16 bytes') ? 16 : is('has IVs of 8 bytes') ? 8 : 12);
  }

  /** Applied twice, it returns the data. */
  #seal(secret: Buffer, iv: Buffer, aad: Buffer, data: Buffer): [Buffer, Buffer] {
    const is = this.#is;
    const key = is('keeps its key in memory') ? hash(secret, this.#memory.salt) : secret;
    const nonce = is('ignores the last byte of the IV') ? iv.subarray(0, -1) : iv;
    const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(aad);
    const sealed = Buffer.concat([cipher.update(data), cipher.final()]);
    const tag = is('leaves the ciphertext out of the tag')
      ? hash(key, iv, aad).subarray(0, 16)
      : cipher.getAuthTag();
    if (is('does not encrypt')) return [data, tag];
    if (is('encrypts only 4,096 bytes'))
      return [Buffer.concat([sealed.subarray(0, 4_096), data.subarray(4_096)]), tag];
    if (is('repeats its key stream')) {
      const pad = hash(key, iv);
      return [Buffer.from(data.map((byte, at) => byte ^ (pad[at % 32] ?? 0))), tag];
    }
    if (!is('has one key stream for all IVs')) return [sealed, tag];
    return [createDecipheriv('aes-256-ctr', key, Buffer.alloc(16)).update(data), tag];
  }

  #bind(whole: Buffer, metadata: Buffer | undefined): Buffer {
    const is = this.#is;
    const length = is('ignores additional data') ? 0 : is('cuts additional data') ? 4_096 : 65_535;
    const bytes = is('treats additional data as text') ? Buffer.from(whole.toString()) : whole;
    const aad = bytes.subarray(0, length);
    if (!metadata?.length || is('ignores the metadata')) return aad;
    if (is('joins metadata without lengths')) return Buffer.concat([aad, metadata]);
    const [first, second] = [Buffer.of(aad.length >> 8, aad.length), Buffer.of(metadata.length)];
    return Buffer.concat([first, aad, second, metadata]);
  }
}

const INVALID = 'InvalidCiphertextException';
