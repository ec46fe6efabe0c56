import {
  decodeSecret,
  describeMaterial,
  hasSecretLength,
  readPairMaterial,
  secretLengths,
  type SecretKeySpec,
} from '../core/text/input-material.js';
import { explainInput } from '../core/text/input-text.js';
import { isPairSpec, type PairSpec, type VaultKeySpec } from '../core/vault.js';
import { SchemaError, type Schema } from '../protocol/schema.js';

/**
 * The schema for a key's material. It yields the format that vaults accept, which the caller wipes.
 * Errors never quote the material.
 */
export const materialSchema = (spec: VaultKeySpec): Schema<Uint8Array> =>
  isPairSpec(spec) ? privateKey(spec) : secret(spec);

const secret =
  (spec: SecretKeySpec): Schema<Uint8Array> =>
  (value) => {
    const bytes = decodeSecret(typeof value === 'string' ? value : '', secretLengths(spec).min);
    if (bytes && hasSecretLength(bytes, spec)) return bytes;
    const found = bytes?.length ?? 0;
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
