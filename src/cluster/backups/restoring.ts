import { verify } from 'node:crypto';
import { asBuffer } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import type { BackupId, ClusterId, HsmId, HsmKeyId } from '../../core/ids.js';
import { joinTranscript, type MaskingHandover } from '../../protocol/hsm/member-frames.js';
import type { BackupContent, BackupHead } from './backup-file.js';
import type { BackupKey } from './backup-key.js';

/** A new HSM and its offer to join the cluster. */
export interface JoiningHsm {
  readonly hsm: HsmId;
  readonly family: ClusterId;
  /** its identity key, SubjectPublicKeyInfo, DER */
  readonly identity: Uint8Array;
  /** its join key, signed by its identity key */
  readonly publicKey: Uint8Array;
  readonly signature: Uint8Array;
}

/**
 * A decrypted backup. It supplies a new HSM with the keys and users that an existing member would
 * otherwise provide.
 */
export class OpenedBackup {
  readonly #content: BackupContent;
  readonly #backupKey: BackupKey;

  constructor(content: BackupContent, backupKey: BackupKey) {
    this.#content = content;
    this.#backupKey = backupKey;
  }

  get head(): BackupHead {
    return this.#content.head;
  }

  get keys(): BackupContent['keys'] {
    return this.#content.keys;
  }

  /** A masked key. */
  masked(id: HsmKeyId): Uint8Array | undefined {
    return this.#content.keys.get(id)?.masked;
  }

  /** Whether the backup key opens the masking keys. An old copy of the store may lack that key. */
  canHandOver(): Promise<boolean> {
    return this.#backupKey.open(this.head.wrapped, async () => true).catch(() => false);
  }

  /**
   * Hands over the masking keys and users, like a member's `handover` operation.
   * @throws KeyspanError HsmBadRecord for an invalid signature, KeyspanBackupRefused if the backup
   * is from another installation
   */
  async handOver(joiner: JoiningHsm): Promise<MaskingHandover> {
    const { hsm, family, identity, publicKey, signature } = joiner;
    const key = { key: asBuffer(identity), format: 'der', type: 'spki' } as const;
    if (!verify('sha256', joinTranscript(family, hsm, publicKey), key, signature)) {
      throw new KeyspanError('HsmBadRecord', 'the joining HSM did not sign its key');
    }
    const { maskingKeyId, users, wrapped } = this.head;
    return { maskingKeyId, users, wrapped: await this.#backupKey.rewrap(wrapped, publicKey) };
  }
}

/**
 * The backup that a cluster is being restored from. It is kept open for as long as it is needed.
 */
export class RestoreSource {
  readonly #wanted: () => BackupId | null;
  readonly #read: (id: BackupId) => Promise<OpenedBackup>;
  #open: { readonly id: BackupId; readonly backup: Promise<OpenedBackup> } | undefined;

  constructor(wanted: () => BackupId | null, read: (id: BackupId) => Promise<OpenedBackup>) {
    this.#wanted = wanted;
    this.#read = read;
  }

  /** @throws KeyspanError KeyspanBackupRefused; the next call tries again */
  async open(): Promise<OpenedBackup | undefined> {
    const id = this.#wanted();
    if (id === null) {
      this.#open = undefined;
    } else if (this.#open?.id !== id) {
      const backup = this.#read(id);
      this.#open = { id, backup };
      backup.catch(() => (this.#open = undefined));
    }
    return await this.#open?.backup;
  }
}
