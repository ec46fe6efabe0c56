import {
  constants,
  createCipheriv,
  createPublicKey,
  publicEncrypt,
  randomBytes,
  type KeyObject,
} from 'node:crypto';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../../src/protocol/hsm/frames.js';
import { heldKey } from '../../../src/hsm/state/held-keys.js';
import { InProcessHsm } from './in-process-hsm.js';

export interface ImportedPair {
  readonly secret: HsmKeyId;
  readonly open: HsmKeyId;
  readonly privateKey: KeyObject;
  readonly publicKey: KeyObject;
}

type Kind = HsmFields<'key-unwrap'>['kind'];
type Flags = Record<string, boolean>;
interface ObjectOptions {
  /** if true, the object belongs to the cluster rather than to Alice's session */
  readonly token?: boolean | undefined;
  readonly flags?: Flags | undefined;
}

/** Wraps a payload with PKCS #11's RSA_AES_KEY_WRAP, as an external party would. */
function wrapped(spki: Uint8Array, payload: Uint8Array): Buffer {
  const ephemeral = randomBytes(32);
  const key = createPublicKey({ key: Buffer.from(spki), format: 'der', type: 'spki' });
  const padding = constants.RSA_PKCS1_OAEP_PADDING;
  const sealed = publicEncrypt({ key, padding, oaepHash: 'sha256' }, ephemeral);
  const cipher = createCipheriv('id-aes256-wrap-pad', ephemeral, Buffer.from('a65959a6', 'hex'));
  return Buffer.concat([sealed, cipher.update(payload), cipher.final()]);
}

/** An in-process HSM with a user, Alice, who imports keys whose values the test knows. */
export class CryptoFixture implements Disposable {
  readonly fixture: InProcessHsm;
  #carrier: HsmKeyId | undefined;
  #references = 0;

  private constructor(fixture: InProcessHsm) {
    this.fixture = fixture;
  }

  static async open(): Promise<CryptoFixture> {
    return new CryptoFixture(await InProcessHsm.active());
  }

  as<Op extends HsmOperation>(
    who: string,
    operation: Op,
    fields: unknown,
  ): Promise<HsmResults[Op]> {
    return this.fixture.as(who, operation, fields);
  }

  alice<Op extends HsmOperation>(operation: Op, fields: unknown): Promise<HsmResults[Op]> {
    return this.as('alice', operation, fields);
  }

  making(given: Flags): { keyId: HsmKeyId; reference: string; label: string; given: Flags } {
    this.#references += 1;
    const reference = `0x${this.#references.toString(16).padStart(16, '0')}`;
    return { keyId: newHsmKeyId(), reference, label: 'a key', given };
  }

  /** Describes a new key as a PKCS #11 application would: flags that are not named are false. */
  p11Making(uses: readonly string[], flags: Flags = {}): { readonly keyId: HsmKeyId } {
    const given = Object.fromEntries(uses.map((use) => [use, true]));
    return { ...this.making({ ...given, ...flags }), pkcs11: true } as { keyId: HsmKeyId };
  }

  /** Creates a secret key in Alice's session, or in the cluster. */
  createSecret(
    value: Uint8Array,
    type: 'aes' | 'generic-secret',
    options: ObjectOptions = {},
  ): Promise<HsmKeyId> {
    return this.create({ kind: 'secret-key', type, value }, SECRET_USES, options);
  }

  /** Imports a secret, or a private key in PKCS #8, as a session key of Alice's. */
  async importKey(
    kind: Kind,
    bytes: Uint8Array,
    given: Flags,
    more: object = {},
  ): Promise<HsmKeyId> {
    const wrappingId = (this.#carrier ??= await this.#newCarrier());
    const key = this.making(given);
    const mechanism = { name: 'rsa-aes', hash: 'sha256' };
    const data = wrapped(this.getSpki(wrappingId), bytes);
    const fields = { key, wrappingId, mechanism, data, kind, isSession: true, ...more };
    await this.alice('key-unwrap', fields);
    return key.keyId;
  }

  async #newCarrier(): Promise<HsmKeyId> {
    const [privateKey, publicKey] = [this.making({ unwrap: true }), this.making({})];
    const spec = { type: 'rsa', bits: 2_048 };
    await this.alice('key-pair-generate', { privateKey, publicKey, spec, isSession: true });
    return privateKey.keyId;
  }

  importPrivate(key: KeyObject, given: Flags, more: object = {}): Promise<HsmKeyId> {
    const kind = key.asymmetricKeyType === 'rsa' ? 'rsa-private' : 'ec-private';
    return this.importKey(kind, key.export({ format: 'der', type: 'pkcs8' }), given, more);
  }

  async importPublic(key: KeyObject, given: Flags, more: object = {}): Promise<HsmKeyId> {
    const making = this.making(given);
    const type = key.asymmetricKeyType === 'rsa' ? 'rsa' : 'ec';
    const der = key.export({ format: 'der', type: 'spki' });
    await this.alice('key-import', { key: making, type, der, isSession: true, ...more });
    return making.keyId;
  }

  /**
   * Imports both halves of an externally generated pair, with all the uses that its type supports.
   */
  async importPair(pair: { privateKey: KeyObject; publicKey: KeyObject }): Promise<ImportedPair> {
    const isRsa = pair.privateKey.asymmetricKeyType === 'rsa';
    const secret = await this.importPrivate(pair.privateKey, { sign: true, decrypt: isRsa });
    const open = await this.importPublic(pair.publicKey, { verify: true, encrypt: isRsa });
    return { ...pair, secret, open };
  }

  /**
   * Creates an object with this content under PKCS #11's rules, in Alice's session or in the
   * cluster.
   */
  async create(
    content: object,
    uses: readonly string[],
    options: ObjectOptions = {},
  ): Promise<HsmKeyId> {
    const key = this.p11Making(uses, options.flags);
    const isSession = !options.token;
    const { masked } = await this.alice('object-create', { key, content, isSession });
    if (!isSession) await this.as('app_user', 'insert', { masked });
    return key.keyId;
  }

  /** Like `create`, for a key pair. The given flags apply only to the public key. */
  async createPair(
    made: { readonly privateKey: KeyObject; readonly publicKey: KeyObject },
    uses: { readonly secret: readonly string[]; readonly open: readonly string[] },
    { token, flags }: ObjectOptions = {},
  ): Promise<ImportedPair> {
    const pkcs8 = made.privateKey.export({ format: 'der', type: 'pkcs8' });
    const spki = made.publicKey.export({ format: 'der', type: 'spki' });
    const secret = { kind: 'private-key', value: pkcs8 };
    const open = { kind: 'public-key', value: spki };
    return {
      ...made,
      secret: await this.create(secret, uses.secret, { token }),
      open: await this.create(open, uses.open, { token, flags }),
    };
  }

  /** The public key that the HSM stores for one of Alice's keys. */
  getSpki(id: HsmKeyId): Uint8Array {
    const { device, sessions } = this.fixture;
    const session = device.session(sessions['alice'] ?? 0);
    const spki = heldKey(device, session, id).record.object?.public;
    if (!spki) throw new Error('the key has no public half');
    return spki;
  }

  async sign(keyId: HsmKeyId, mechanism: object, data: Uint8Array): Promise<Buffer> {
    return Buffer.from((await this.alice('sign', { keyId, mechanism, data })).signature);
  }

  async cipher(
    keyId: HsmKeyId,
    direction: 'encrypt' | 'decrypt',
    mechanism: object,
    data: Uint8Array,
  ): Promise<Buffer> {
    return Buffer.from(
      (await this.alice('p11-cipher', { keyId, direction, mechanism, data })).data,
    );
  }

  /** Runs an operation and returns its error code, or `done` if it succeeds. */
  async outcomeCode(who: string, operation: HsmOperation, fields: unknown): Promise<string> {
    const asked = this.as(who, operation, fields);
    return await asked.then(
      () => 'done',
      (error: { code: string }) => error.code,
    );
  }

  [Symbol.dispose](): void {
    this.fixture[Symbol.dispose]();
  }
}

export const SECRET_USES = ['encrypt', 'decrypt', 'sign', 'verify'];
