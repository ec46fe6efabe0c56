import { isHmac, SECRETS } from '../../cluster/sessions/vault-keys.js';
import { parseBase64, parseHex } from '../../core/bytes.js';
import { pairSpecOf, spkiOf } from '../../core/spki.js';
import { describeKey, readPrivateKey } from '../../core/text/input-keys.js';
import { explainInput } from '../../core/text/input-text.js';
import { isPairSpec, type PairSpec, type VaultKeySpec } from '../../core/vault.js';
import { FormError, type Form } from '../../protocol/form.js';

const AES_BYTES = 32;
const HEX = /^(?:[0-9a-fA-F]{2})+$/;

/** The material of a key as vaults take it, which the caller wipes. Errors never quote it. */
export const materialOf = (spec: VaultKeySpec): Form<Uint8Array> =>
  isPairSpec(spec) ? privateKey(spec) : secret(isHmac(spec) ? SECRETS[spec].length : AES_BYTES);

const secret =
  (length: number): Form<Uint8Array> =>
  (value) => {
    // `base64` and `xxd -p` break long lines
    const given = typeof value === 'string' ? value.replaceAll(/\s/g, '') : '';
    const isHex = HEX.test(given);
    const bytes = isHex && given.length === 2 * length ? parseHex(given) : parseBase64(given);
    if (bytes?.length === length) return bytes;
    const found = isHex ? given.length / 2 : bytes?.length;
    // hex digits without letters are parsed as a number
    const hint = typeof value === 'number' ? ', in quotes' : found ? `, but has ${found}` : '';
    throw new FormError(`must be ${length} bytes in base64 or hex${hint}`);
  };

const privateKey =
  (spec: PairSpec): Form<Uint8Array> =>
  (value) => {
    const refuse = (reason: string): FormError =>
      new FormError(`must be an unencrypted private key of spec ${spec}: ${reason}`);
    if (typeof value !== 'string') throw refuse('it is not a string');
    const key = explainInput(() => readPrivateKey(value), refuse);
    const pkcs8 = key.export({ format: 'der', type: 'pkcs8' });
    if (pairSpecOf(spkiOf(pkcs8)) === spec) return pkcs8;
    throw refuse(`it is ${describeKey(key)}`);
  };
