import { createHash } from 'node:crypto';
import type { CommitPart } from '../../core/commit.js';
import { asBuffer, wipe } from '../../core/bytes.js';
import { generatePassword } from '../../core/cryptography/generated-password.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { ClusterId, HsmId } from '../../core/ids.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Sealer } from '../../store/sealed.js';
import type { Store } from '../../store/store.js';
import type { KeyAndCertificate } from '../trust/certificates.js';

type AcceptedLogin = Readonly<Record<'cluster' | 'username' | 'password', string>>;

/** What a receipt authenticates. No key of the store looks like this. */
const describeLogin = ({ cluster, username, password }: AcceptedLogin): string =>
  `login receipt ${cluster} ${username} ${createHash('sha256').update(password).digest('hex')}`;

/** The installation's secrets, kept encrypted in the store. */
export class Secrets {
  readonly #store: Store;
  readonly #sealer: Sealer;

  constructor(store: Store, sealer: Sealer) {
    this.#store = store;
    this.#sealer = sealer;
  }

  /** The part of a commit that writes a secret. */
  put(key: string, secret: Uint8Array): CommitPart {
    const value = this.#sealer.seal(secret, key);
    return { compares: [{ key, modRevision: null }], writes: [{ op: 'put', key, value }] };
  }

  /**
   * Reads a secret, which the caller must wipe.
   * @throws KeyspanError StoreCorrupt if it is missing or was encrypted with another key
   */
  async get(key: string): Promise<Uint8Array> {
    const entry = await this.#store.get(key);
    if (!entry) throw new KeyspanError('StoreCorrupt', `${key} is missing`);
    return this.#sealer.open(entry.value, key);
  }

  newPins(cluster: ClusterId, hsm: HsmId): CommitPart {
    const pins = Buffer.from(`${generatePassword()} ${generatePassword()}`);
    try {
      return this.put(KEYSPACE.hsmSecret(cluster, hsm), pins);
    } finally {
      wipe(pins);
    }
  }

  async pins(cluster: ClusterId, hsm: HsmId): Promise<{ soPin: Buffer; userPin: Buffer }> {
    // a view of the same memory, so that there is only one copy to wipe
    const pins = asBuffer(await this.get(KEYSPACE.hsmSecret(cluster, hsm)));
    const at = pins.indexOf(' ');
    return { soPin: pins.subarray(0, at), userPin: pins.subarray(at + 1) };
  }

  newUserPassword(cluster: ClusterId, user: string, chars?: number): CommitPart {
    return this.put(KEYSPACE.userSecret(cluster, user), Buffer.from(generatePassword(chars)));
  }

  /** Stores a password that `keyspan credentials` shows. */
  async replacePassword(cluster: ClusterId, user: string, password: string): Promise<void> {
    const key = KEYSPACE.userSecret(cluster, user);
    const value = this.#sealer.seal(Buffer.from(password), key);
    await this.#store.commit({ compares: [], writes: [{ op: 'put', key, value }] });
  }

  async forgetPassword(cluster: ClusterId, user: string): Promise<void> {
    const key = KEYSPACE.userSecret(cluster, user);
    await this.#store.commit({ compares: [], writes: [{ op: 'delete', key }] });
  }

  async getPassword(cluster: ClusterId, user: string): Promise<string> {
    return Buffer.from(await this.get(KEYSPACE.userSecret(cluster, user))).toString('utf8');
  }

  /** @returns undefined if the user chose a password that Keyspan does not keep */
  async findPassword(cluster: ClusterId, user: string): Promise<string | undefined> {
    const isKept = await this.#store.get(KEYSPACE.userSecret(cluster, user));
    return isKept ? await this.getPassword(cluster, user) : undefined;
  }

  /** Returns proof that the HSMs have accepted a password. It reveals nothing about it. */
  issueReceipt(login: AcceptedLogin): string {
    return asBuffer(this.#sealer.seal(new Uint8Array(), describeLogin(login))).toString(
      'base64url',
    );
  }

  isReceipt(receipt: string, login: AcceptedLogin): boolean {
    const open = (): Uint8Array =>
      this.#sealer.open(Buffer.from(receipt, 'base64url'), describeLogin(login));
    return tryOr(open, undefined) !== undefined;
  }

  newAuthority(name: string, authority: KeyAndCertificate): CommitPart {
    const value = JSON.stringify({
      certificate: authority.certificate,
      privateKey: Buffer.from(authority.privateKey).toString('base64'),
    });
    return this.put(KEYSPACE.authority(name), Buffer.from(value));
  }

  async authority(name: string): Promise<KeyAndCertificate> {
    const text = Buffer.from(await this.get(KEYSPACE.authority(name))).toString('utf8');
    const value = JSON.parse(text) as { certificate: string; privateKey: string };
    return {
      certificate: value.certificate,
      privateKey: Buffer.from(value.privateKey, 'base64'),
    };
  }
}
