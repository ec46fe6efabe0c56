import {
  decodeSecret,
  describeMaterial,
  hasSecretLength,
  readPairMaterial,
  secretLengths,
  type SecretKeySpec,
} from '../../core/text/input-material.js';
import { explainInput } from '../../core/text/input-text.js';
import { findSecretMistake, findSpacingMistake } from '../../core/text/secret-mistakes.js';
import { isPairSpec, type PairSpec, type VaultKeySpec } from '../../core/vault.js';
import { SchemaError, type Schema } from '../../protocol/schema.js';

/**
 * The schema for a key's material. It yields the format that vaults accept, which the caller wipes.
 * Errors never quote the material.
 */
export const materialSchema = (spec: VaultKeySpec): Schema<Uint8Array> =>
  isPairSpec(spec) ? privateKey(spec) : secret(spec);

/**
 * Says why valid material is probably not what its author meant, and how to write it to get the
 * same key. Only an HMAC secret can be misread, because its length varies. The schema accepts it,
 * since a home that already has the key must still start.
 */
export function findMisreading(spec: VaultKeySpec, value: unknown): string | undefined {
  if (isPairSpec(spec) || spec === 'AES_256' || typeof value !== 'string') return undefined;
  const { min } = secretLengths(spec);
  const reading = decodeSecret(value, min);
  if (!reading) return undefined;
  const { encoding: format, bytes } = reading;
  const isAlsoHex = format === 'base64' && decodeSecret(value)?.encoding === 'hex';
  const isShortHex = isAlsoHex && /\d/.test(value);
  const mistake = isShortHex
    ? `it looks like hex that is too short for ${spec}`
    : (findSecretMistake(value) ?? findSpacingMistake(value, { format, usualLength: min }));
  if (mistake === undefined) return undefined;
  return (
    `The material is refused, because ${mistake}. Correct it, which gives another key. ` +
    `To keep the ${bytes.length} bytes that it gives as ${format}, ${REWRITE[format]}`
  );
}

const JOIN = "tr -d '[:space:]'";
const REWRITE = {
  hex: 'remove its spaces and line breaks.',
  base64: `write them in hex: echo 'MATERIAL' | ${JOIN} | base64 -d | od -An -v -tx1 | ${JOIN}`,
};

const secret =
  (spec: SecretKeySpec): Schema<Uint8Array> =>
  (value) => {
    const text = typeof value === 'string' ? value : '';
    const bytes = decodeSecret(text, secretLengths(spec).min)?.bytes;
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
