import { describeMaterial, secretLengths } from '../cluster/sessions/vault-key-specs.js';
import { parseBase64, parseHex } from '../core/bytes.js';
import { explainInput } from '../core/text/input-text.js';
import { isPairSpec, type HmacSpec, type PairSpec, type VaultKeySpec } from '../core/vault.js';
import { readPairMaterial } from '../aws/kms/formats/custom-tags.js';
import { SchemaError, type Schema } from '../protocol/schema.js';

const HEX = /^(?:[0-9a-fA-F]{2})+$/;

/**
 * The schema for a key's material. It yields the format that vaults accept, which the caller wipes.
 * Errors never quote the material.
 */
export const materialSchema = (spec: VaultKeySpec): Schema<Uint8Array> =>
  isPairSpec(spec) ? privateKey(spec) : secret(spec);

const secret =
  (spec: HmacSpec | 'AES_256'): Schema<Uint8Array> =>
  (value) => {
    // `base64` and `xxd -p` break long lines
    const given = typeof value === 'string' ? value.replaceAll(/\s/g, '') : '';
    const { min, max } = secretLengths(spec);
    const base64 = parseBase64(given);
    // base64 can consist of hex digits too: it counts as base64 if that gives the usual length
    const bytes = HEX.test(given) && base64?.length !== min ? parseHex(given) : base64;
    const found = bytes?.length ?? 0;
    if (bytes && found >= min && found <= max) return bytes;
    // YAML parses a hex string without letters as a number
    const hint = typeof value === 'number' ? ', in quotes' : found ? `, but has ${found}` : '';
    throw new SchemaError(`must be ${describeMaterial(spec)} in base64 or hex${hint}`);
  };

const privateKey =
  (spec: PairSpec): Schema<Uint8Array> =>
  (value) => {
    const refuse = (reason: string): SchemaError =>
      new SchemaError(`must be an unencrypted private key of spec ${spec}: ${reason}`);
    if (typeof value !== 'string') throw refuse('it is not a string');
    return explainInput(() => readPairMaterial(value, spec), refuse);
  };
