import type { Call } from '../../core/call.js';
import type { CommitPart } from '../../core/commit.js';
import { detectPairSpec } from '../../core/cryptography/spki.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { findDetail } from '../../core/errors/released-wording.js';
import type { HsmKeyId } from '../../core/ids.js';
import type {
  CopyingVault,
  CreatingVault,
  ImportingVault,
  PreparedKey,
  UnwrappedKey,
  UnwrappingVault,
  Vault,
  VaultKeyKind,
  VaultKeySpec,
  WrappedKey,
} from '../../core/vault.js';
import { describeMaterial, hasSecretLength } from '../../core/text/input-material.js';
import type { HsmResults } from '../../protocol/hsm/frames.js';
import type { CreatedKey } from '../../protocol/hsm/key-frames.js';
import { KMS_PURPOSE } from '../keys/key-ledger.js';
import type { MissingCopies } from '../keys/missing-copies.js';
import type { Replicator } from '../keys/replicator.js';
import { USERS } from '../records/new-cluster.js';
import type { KeyUsers } from '../keys/key-users.js';
import {
  buildKeyAttributes,
  isHmac,
  KMS_LABEL,
  PAIRS,
  deriveReference,
  SECRETS,
  unwrapTarget,
} from './vault-key-specs.js';
import { VaultReader, type VaultReaderOptions } from './vault-reader.js';

function wrongMaterial(spec: VaultKeySpec, cause?: KeyspanError): KeyspanError {
  const needed = `the material must be ${describeMaterial(spec)}`;
  return new KeyspanError('VaultDataInvalid', cause ? `${cause.message}: ${needed}` : needed);
}

const UNDECRYPTABLE =
  'the material cannot be decrypted: it is damaged, or was not encrypted with the algorithm and ' +
  'the public key of the import token';

/** The identifiers of a new key. */
interface NamedKey {
  readonly keyId: HsmKeyId;
  readonly stamp: number;
}

interface ClusterVaultOptions extends VaultReaderOptions {
  readonly replicator: Replicator;
  readonly keyUsers: KeyUsers;
  /** absent for a key store, which has no wrapping keys */
  readonly missingCopies?: Pick<MissingCopies, 'hsmsWithout'>;
  /** converts a store revision to a watermark, for key records */
  readonly watermarkAt: (revision: number) => number;
  /** rejects if no key may be created at the moment */
  readonly checkCreate?: (call: Call) => Promise<void>;
  /** throws if no key can be destroyed any more */
  readonly checkDestroy?: () => void;
}

/** The leader's vault, which also creates and destroys keys. */
export class ClusterVault
  extends VaultReader<ClusterVaultOptions>
  implements CreatingVault, ImportingVault, UnwrappingVault, CopyingVault
{
  async createKey(kind: VaultKeyKind, call: Call): Promise<PreparedKey> {
    if (this.options.checkCreate) await this.options.checkCreate(call);
    return await this.#prepare((named) => this.#generate(kind, named, call), call);
  }

  async #generate(
    { spec, purpose, inKeyStore }: VaultKeyKind,
    { keyId, stamp }: NamedKey,
    call: Call,
  ): Promise<CreatedKey> {
    if (spec === 'AES_256') {
      const label = inKeyStore?.label ?? KMS_LABEL;
      const fields = { keyId, stamp, label, kind: 'aes-256' } as const;
      return await this.options.session.run('generate', fields, call);
    }
    const key = buildKeyAttributes(keyId, purpose);
    if (isHmac(spec)) {
      return await this.options.session.run(
        'key-generate',
        { key, spec: SECRETS[spec], stamp },
        call,
      );
    }
    const fields = { privateKey: key, spec: PAIRS[spec], stamp };
    return (await this.options.session.run('key-pair-generate', fields, call)).privateKey;
  }

  importKey(kind: VaultKeyKind, material: Uint8Array, call: Call): Promise<PreparedKey> {
    return this.#prepare((named) => this.#import(kind, named, material, call), call);
  }

  async #import(
    { spec, purpose }: VaultKeyKind,
    { keyId, stamp }: NamedKey,
    material: Uint8Array,
    call: Call,
  ): Promise<CreatedKey> {
    if (spec === 'AES_256') {
      return await this.options.session.run(
        'import',
        { keyId, stamp, label: KMS_LABEL, material },
        call,
      );
    }
    const content = isHmac(spec)
      ? ({ kind: 'secret-key', type: 'generic-secret', value: material } as const)
      : ({ kind: 'private-key', value: material } as const);
    if (isHmac(spec) && !hasSecretLength(material, spec)) throw wrongMaterial(spec);
    const fields = { key: buildKeyAttributes(keyId, purpose), content, stamp };
    const made = await this.options.session.run('object-create', fields, call);
    if (made.public && detectPairSpec(made.public) !== spec) throw wrongMaterial(spec);
    return made;
  }

  async unwrapKey(kind: VaultKeyKind, wrapped: WrappedKey, call: Call): Promise<UnwrappedKey> {
    let mac: Uint8Array | undefined;
    let isMultiPrime: boolean | undefined;
    const prepared = await this.#prepare(async (named) => {
      const made = await this.#unwrap(kind, named, wrapped, call);
      ({ mac, isMultiPrime } = made);
      return made;
    }, call);
    return { ...prepared, ...(mac && { mac }), ...(isMultiPrime && { isMultiPrime }) };
  }

  hasLost(key: HsmKeyId): boolean {
    const { ledger, members, missingCopies } = this.options;
    const without = missingCopies?.hsmsWithout(key);
    if (!without || ledger.get(key)?.state !== 'live') return false;
    // an HSM that is not in service may still have the key
    const all = members();
    return all.length > 0 && all.every(({ id, channel }) => channel && without.has(id));
  }

  async #unwrap(
    { spec, purpose }: VaultKeyKind,
    { keyId, stamp }: NamedKey,
    { wrappingKey, mechanism, data, label }: WrappedKey,
    call: Call,
  ): Promise<HsmResults['key-unwrap']> {
    const key = buildKeyAttributes(keyId, purpose);
    const how = { wrappingId: wrappingKey, mechanism, data, ...unwrapTarget(spec), macOf: label };
    try {
      const made = await this.options.session.run(
        'key-unwrap',
        { key, stamp, ...how },
        call,
        wrappingKey,
      );
      if (made.public && detectPairSpec(made.public) !== spec) throw wrongMaterial(spec);
      return made;
    } catch (error) {
      if (this.isDeleted(error, wrappingKey)) throw new KeyspanError('VaultKeyMissing');
      if (isKeyspanError(error, 'HsmAttributeRefused')) throw wrongMaterial(spec, error);
      if (!isKeyspanError(error, 'HsmDataInvalid')) throw error;
      if (findDetail(error)?.kind !== 'undecryptable') throw wrongMaterial(spec, error);
      throw new KeyspanError('VaultDataInvalid', UNDECRYPTABLE);
    }
  }

  copyKey(from: Vault, key: HsmKeyId, call: Call): Promise<PreparedKey> {
    if (!(from instanceof ClusterVault)) throw new KeyspanError('VaultUnsupported');
    const exported = ({ keyId, stamp }: NamedKey): Promise<CreatedKey> => {
      const as = { keyId, reference: deriveReference(keyId), stamp };
      return from.options.session.run('key-export', { keyId: key, as }, call, key);
    };
    return this.#prepare(exported, call);
  }

  async #prepare(make: (named: NamedKey) => Promise<CreatedKey>, call: Call): Promise<PreparedKey> {
    let publicKey: Uint8Array | undefined;
    // a customer may delete kmsuser, but no restore removes it, so the caller's commit is safe
    using claim = this.options.keyUsers.claim(call.deadline);
    const generate = async (keyId: HsmKeyId): Promise<HsmResults['generate']> => {
      // the intent will have a higher revision than the current one
      const stamp = this.options.watermarkAt(this.options.ledger.revision + 1);
      const { masked, proof, public: spki } = await make({ keyId, stamp });
      if (!masked) throw new KeyspanError('HsmDeviceError');
      await claim.declare({ owner: USERS.kms, sharedWith: [] }, [keyId]);
      publicKey = spki;
      return { masked, proof };
    };
    try {
      const prepared = await this.options.replicator.create(KMS_PURPOSE, generate, call);
      return publicKey ? { ...prepared, publicKey } : prepared;
    } catch (error) {
      throw this.toVaultError(error, call);
    }
  }

  async destroyKey(key: HsmKeyId): Promise<CommitPart> {
    this.options.checkDestroy?.();
    await this.options.ledger.refresh();
    return this.options.ledger.tombstone(key);
  }
}
