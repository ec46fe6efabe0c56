import { generateKeyPairSync } from 'node:crypto';
import type { Call } from '../../../src/core/call.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import { isPairSpec, type DataKeyPairInput, type VaultKeyKind } from '../../../src/core/vault.js';
import { SoftwareVault } from './software-vault.js';

const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
export const CANNED_PUBLIC_KEY = publicKey.export({ format: 'der', type: 'spki' });

/** Every signature, MAC and shared secret. It is a new buffer, because KMS wipes secrets. */
export const cannedResult = (): Buffer => Buffer.alloc(64, 1);
const answer = async (): Promise<Buffer> => cannedResult();

/**
 * A software vault that accepts every kind of key, and gives fixed results for all but symmetric
 * encryption. Use it only to test what KMS decides before and after it calls a vault.
 */
export class CannedVault extends SoftwareVault {
  readonly sign = answer;
  readonly rsaDecrypt = answer;
  readonly mac = answer;
  readonly agree = answer;
  readonly decapsulate = answer;

  override async createKey(kind: VaultKeyKind, call: Call) {
    const prepared = await super.createKey({ ...kind, spec: 'AES_256' }, call);
    return isPairSpec(kind.spec) ? { ...prepared, publicKey: CANNED_PUBLIC_KEY } : prepared;
  }

  async verify(_key: HsmKeyId, { signature }: { signature: Uint8Array }) {
    return cannedResult().equals(signature);
  }

  async verifyMac(_key: HsmKeyId, { mac }: { mac: Uint8Array }) {
    return cannedResult().equals(mac);
  }

  async encapsulate() {
    return { secret: cannedResult(), ciphertext: cannedResult() };
  }

  async dataKeyPair(key: HsmKeyId, input: DataKeyPairInput, call: Call) {
    const dataKey = await this.dataKey(key, { ...input, length: 32 }, call);
    return { ...dataKey, publicKey: CANNED_PUBLIC_KEY };
  }
}
