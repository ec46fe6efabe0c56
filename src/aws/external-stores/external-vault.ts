import { wipe } from '../../core/bytes.js';
import type { Call } from '../../core/call.js';
import { joinParts, type CommitPart } from '../../core/commit.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import {
  requireCreating,
  SYMMETRIC,
  type CreatingVault,
  type DataKey,
  type DataKeyInput,
  type DecryptInput,
  type EncryptInput,
  type OpenStep,
  type PreparedKey,
  type Sealed,
  type SealStep,
  type Vault,
  type VaultKeyKind,
} from '../../core/vault.js';
import {
  AWS_INTERNAL,
  buildDecrypt,
  buildEncrypt,
  buildKeyMetadata,
  digestAad,
  requireIntegrity,
  requireSameLength,
  requireUsable,
  type RequestMetadata,
} from '../../protocol/xks/kms-requests.js';
import type { XksResponses } from '../../protocol/xks/responses.js';
import type { DisconnectedVaultParts } from './disconnected-vault.js';
import { toException } from './exceptions.js';
import type { ExternalKey } from './external-keys.js';
import { XksFailure } from '../../protocol/xks/failure.js';
import { decodeOuter, encodeOuter } from './outer-ciphertext.js';
import type { ProxyClient } from '../../protocol/xks/proxy-client.js';
import { parseArn } from '../../core/arn.js';

interface ExternalVaultParts extends DisconnectedVaultParts {
  readonly region: string;
  readonly client: ProxyClient;
}

/**
 * Keys in an external key manager. Everything is encrypted twice: first with a key in the
 * installation's HSMs, so that the proxy never sees plaintext, then with the external key, so that
 * the HSMs alone cannot decrypt anything. The id of the HSM key identifies both keys.
 *
 * Failures of the proxy are thrown as AWS's exceptions, and failures of the HSMs as vault errors.
 */
export class ExternalVault implements Vault, CreatingVault {
  readonly id: string;
  readonly #parts: ExternalVaultParts;

  constructor(parts: ExternalVaultParts) {
    this.id = parts.id;
    this.#parts = parts;
  }

  hold(): Disposable {
    return this.#parts.client.uses.hold();
  }

  /** @throws XksKeyAlreadyInUseException, and AWS's other exceptions for CreateKey */
  async createKey({ spec, purpose, inKeyStore }: VaultKeyKind, call: Call): Promise<PreparedKey> {
    using _held = this.hold();
    const { xksKey: externalKey, label: kmsKey } = inKeyStore ?? {};
    if (spec !== SYMMETRIC.spec || purpose !== SYMMETRIC.purpose || !kmsKey || !externalKey) {
      throw new KeyspanError('VaultUnsupported');
    }
    const { keys, vaults, region } = this.#parts;
    await keys.requireUnused(externalKey);
    await this.#requireUsable(externalKey, call);
    const vault = vaults.own(region);
    const prepared = await requireCreating(vault).createKey(SYMMETRIC, call);
    const part = keys.addPart(prepared.id, { externalKey, kmsKey, vault: vault.id });
    return {
      id: prepared.id,
      part: joinParts(prepared.part, part),
      committed: () => prepared.committed(),
      abandon: () => prepared.abandon(),
    };
  }

  /** @throws XksKeyNotFoundException, XksKeyInvalidConfigurationException, and others */
  async #requireUsable(externalKey: string, call: Call): Promise<void> {
    const request = buildKeyMetadata(buildRequestMetadata(call, ''));
    try {
      const demands = { deadline: call.deadline, accept: requireUsable };
      await this.#parts.client.ask('GetKeyMetadata', externalKey, request, demands);
    } catch (error) {
      throw toException(error, 'key');
    }
  }

  destroyKey(key: HsmKeyId): Promise<CommitPart> {
    return this.#parts.keys.destroyPart(key, this.#parts.vaults);
  }

  async encrypt(key: HsmKeyId, input: EncryptInput, call: Call): Promise<Sealed> {
    using _held = this.hold();
    const external = await this.#parts.keys.get(key);
    const inner = await this.#parts.vaults.byId(external.vault).encrypt(key, input, call);
    try {
      const ciphertext = await this.#encryptAgain(external, inner.ciphertext, input.aad, call);
      return { iv: inner.iv, tag: inner.tag, ciphertext };
    } catch (error) {
      throw toException(error, 'cryptography');
    }
  }

  async #encryptAgain(
    { externalKey, kmsKey }: ExternalKey,
    plaintext: Uint8Array,
    aad: Uint8Array,
    call: Call,
  ): Promise<Uint8Array> {
    const data = { plaintext, additionalAuthenticatedData: digestAad(aad) };
    const request = buildEncrypt(buildRequestMetadata(call, kmsKey), data);
    return await this.#parts.client.ask('Encrypt', externalKey, request, {
      deadline: call.deadline,
      accept: (outer) => {
        requireSameLength(request, outer);
        requireIntegrity(request, outer);
        return encodeOuter(outer);
      },
    });
  }

  /** @throws VaultDataInvalid for a ciphertext that no proxy could have produced */
  async decrypt(key: HsmKeyId, input: DecryptInput, call: Call): Promise<Uint8Array> {
    using _held = this.hold();
    const external = await this.#parts.keys.get(key);
    const request = buildDecrypt(buildRequestMetadata(call, external.kmsKey), {
      ...decodeOuter(input.ciphertext),
      additionalAuthenticatedData: digestAad(input.aad),
    });
    const { client, vaults } = this.#parts;
    const accept = ({ plaintext: ciphertext }: XksResponses['Decrypt']): Promise<Uint8Array> =>
      vaults
        .byId(external.vault)
        .decrypt(key, { ...input, ciphertext }, call)
        .catch(blameProxy);
    try {
      return await client.ask('Decrypt', external.externalKey, request, {
        deadline: call.deadline,
        accept,
      });
    } catch (error) {
      throw toException(error, 'cryptography');
    }
  }

  async reencrypt(from: OpenStep, to: SealStep, call: Call): Promise<Sealed> {
    using _held = this.hold();
    const plaintext = await this.decrypt(from.key, from.input, call);
    try {
      return await this.encrypt(to.key, { plaintext, aad: to.aad }, call);
    } finally {
      wipe(plaintext);
    }
  }

  async dataKey(key: HsmKeyId, input: DataKeyInput, call: Call): Promise<DataKey> {
    using _held = this.hold();
    const { length, aad, withPlaintext } = input;
    const { vault } = await this.#parts.keys.get(key);
    const plaintext = await this.#parts.vaults.byId(vault).random(length, call);
    let isGiven = false;
    try {
      const sealed = await this.encrypt(key, { plaintext, aad }, call);
      isGiven = withPlaintext;
      return withPlaintext ? { ...sealed, plaintext } : sealed;
    } finally {
      if (!isGiven) wipe(plaintext);
    }
  }

  /**
   * As in AWS, external key managers do not provide random bytes to KMS.
   * @throws VaultUnsupported
   */
  async random(): Promise<Uint8Array> {
    throw new KeyspanError('VaultUnsupported');
  }
}

function blameProxy(error: unknown): never {
  if (!isKeyspanError(error, 'VaultDataInvalid')) throw error;
  const reason =
    "the proxy's plaintext is not what KMS had given it, or the ciphertext was altered";
  throw new XksFailure('WrongPlaintext', reason);
}

/** @param kmsKeyArn empty for GetKeyMetadata, when the KMS key does not exist yet */
function buildRequestMetadata({ requestId, purpose }: Call, kmsKeyArn: string): RequestMetadata {
  const { viaService, vpcEndpoint } = purpose?.origin ?? {};
  const awsPrincipalArn = purpose?.principalArn() ?? AWS_INTERNAL;
  // the key's owner does not learn the endpoints of other accounts
  const isOwner = (): boolean =>
    kmsKeyArn === '' || parseArn(kmsKeyArn)?.account === parseArn(awsPrincipalArn)?.account;
  const { vpc, id } = vpcEndpoint && isOwner() ? vpcEndpoint : {};
  return {
    awsPrincipalArn,
    ...(vpc !== undefined && { awsSourceVpc: vpc }),
    ...(id !== undefined && { awsSourceVpce: id }),
    kmsKeyArn,
    kmsOperation: purpose?.action ?? AWS_INTERNAL,
    kmsRequestId: requestId,
    ...(viaService !== undefined && { kmsViaService: viaService }),
  };
}
