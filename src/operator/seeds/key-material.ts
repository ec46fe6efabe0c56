import {
  decodeSecret,
  describeMaterial,
  hasSecretLength,
  isHexSecret,
  readPairMaterial,
  secretLengths,
  type SecretKeySpec,
} from '../../core/text/input-material.js';
import { explainInput } from '../../core/text/input-text.js';
import { findSecretMistake } from '../../core/text/secret-mistakes.js';
import { isPairSpec, type PairSpec, type VaultKeySpec } from '../../core/vault.js';
import { SchemaError, type Schema } from '../../protocol/schema.js';

/**
 * The schema for a key's material. It yields the format that vaults accept, which the caller wipes.
 * Errors never quote the material.
 */
export const materialSchema = (spec: VaultKeySpec): Schema<Uint8Array> =>
  isPairSpec(spec) ? privateKey(spec) : secret(spec);

/**
 * Says why accepted material may not be what its author meant. Only an HMAC secret can be misread,
 * because its length varies. It is not refused, since stored MACs depend on the key that it gives.
 */
export function findMisreading(spec: VaultKeySpec, value: unknown): string | undefined {
  if (isPairSpec(spec) || spec === 'AES_256' || typeof value !== 'string') return undefined;
  const length = decodeSecret(value, secretLengths(spec).min)?.length;
  const isHex = isHexSecret(value) && length === decodeSecret(value)?.length;
  const isShortHex = !isHex && isHexSecret(value) && /\d/.test(value);
  const mistake = isShortHex
    ? `it looks like hex that is too short for ${spec}`
    : findSecretMistake(value);
  return (
    mistake && `was read as ${length} bytes in ${isHex ? 'hex' : 'base64'}, although ${mistake}`
  );
}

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
