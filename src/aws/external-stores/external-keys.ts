import { joinParts, type CommitPart } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { requireCreating, type VaultDirectory } from '../../core/vault.js';
import { object, oneOf, text, type Infer } from '../../protocol/schema.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Entry, Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';

const VERSION = 1;

const record = object({
  v: oneOf(VERSION),
  /** the key's id at the proxy */
  externalKey: text({ max: 128 }),
  /** the ARN of the KMS key */
  kmsKey: text({ max: XKS_BOUNDS.arn_chars }),
  /** the vault with the HSM key that encrypts before the external key does */
  vault: text({ max: 64 }),
});

/** The external key that an HSM key of an external key store is paired with. */
export type ExternalKey = Omit<Infer<typeof record>, 'v'>;

/** The keys of one external key store. Their records never change. */
export class ExternalKeys {
  readonly #store: Store;
  readonly #keyStore: string;
  readonly #known = new Map<HsmKeyId, ExternalKey>();

  constructor(store: Store, keyStore: string) {
    this.#store = store;
    this.#keyStore = keyStore;
  }

  /** @throws VaultKeyMissing */
  async get(key: HsmKeyId): Promise<ExternalKey> {
    const known = this.#known.get(key);
    if (known) return known;
    const { v: _, ...external } = decodeValue((await this.#entry(key)).value, record);
    this.#known.set(key, external);
    return external;
  }

  /** @throws XksKeyAlreadyInUseException */
  async requireUnused(externalKey: string): Promise<void> {
    if (!(await this.#store.get(KEYSPACE.xksKeyUse(this.#keyStore, externalKey)))) return;
    throw new KeyspanError(
      'XksKeyAlreadyInUseException',
      `The external key ${externalKey} is already associated with a KMS key of this external ` +
        `key store.`,
    );
  }

  /** The part of a commit that adds a key. It fails if the external key is already in use. */
  addPart(key: HsmKeyId, external: ExternalKey): CommitPart {
    const path = KEYSPACE.xksKey(this.#keyStore, key);
    const use = KEYSPACE.xksKeyUse(this.#keyStore, external.externalKey);
    return {
      compares: [path, use].map((one) => ({ key: one, modRevision: null })),
      writes: [
        { op: 'put', key: path, value: encodeValue(VERSION, external) },
        { op: 'put', key: use, value: encodeValue(VERSION, { key }) },
      ],
    };
  }

  /**
   * The part of a commit that destroys an HSM key. The external key is kept, and may be used again.
   * @param vaults the vaults on the installation's HSMs
   * @throws VaultKeyMissing
   */
  async destroyPart(key: HsmKeyId, vaults: VaultDirectory): Promise<CommitPart> {
    const { vault } = await this.get(key);
    return joinParts(
      await requireCreating(vaults.byId(vault)).destroyKey(key),
      await this.#removePart(key),
    );
  }

  async #removePart(key: HsmKeyId): Promise<CommitPart> {
    const { externalKey } = await this.get(key);
    const { modRevision } = await this.#entry(key);
    this.#known.delete(key);
    const path = KEYSPACE.xksKey(this.#keyStore, key);
    return {
      compares: [{ key: path, modRevision }],
      writes: [
        { op: 'delete', key: path },
        { op: 'delete', key: KEYSPACE.xksKeyUse(this.#keyStore, externalKey) },
      ],
    };
  }

  async #entry(key: HsmKeyId): Promise<Entry> {
    const entry = await this.#store.get(KEYSPACE.xksKey(this.#keyStore, key));
    if (!entry) throw new KeyspanError('VaultKeyMissing');
    return entry;
  }
}
