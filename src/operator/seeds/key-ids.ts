import { createHash } from 'node:crypto';
import type { KmsKeyId } from '../../core/ids.js';

/** The fields of a seed's key that can tell it from the others. */
interface KeyIdentity {
  readonly id?: KmsKeyId;
  readonly account?: string;
  readonly region?: string;
  readonly replicas: readonly string[];
  readonly aliases: readonly string[];
  readonly description?: string;
  readonly keySpec?: string;
  readonly keyUsage?: string;
}

/**
 * Derives the missing ids, so that applying a seed again finds its keys. A key is known by its
 * first alias; without one, by its description, its type and its position among keys like it.
 * Stored keys and users' ciphertexts depend on the result, so it must never change.
 */
export function withKeyIds<K extends KeyIdentity>(keys: readonly K[]): (K & { id: KmsKeyId })[] {
  const seen = new Map<string, number>();
  return keys.map((key) => {
    if (key.id !== undefined) return { ...key, id: key.id };
    const { account, region, aliases, description, keySpec, keyUsage } = key;
    const name = JSON.stringify([account, region, aliases[0] ?? [description, keySpec, keyUsage]]);
    const nth = seen.get(name) ?? 0;
    seen.set(name, nth + 1);
    const hex = createHash('sha256').update(`${name}${nth}`).digest('hex').slice(0, 32);
    return { ...key, id: (key.replicas.length > 0 ? `mrk-${hex}` : toUuid(hex)) as KmsKeyId };
  });
}

/** With the version and variant of a random UUID, as KMS's ids have. */
const toUuid = (hex: string): string =>
  hex.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12})$/, '$1-$2-4$3-8$4-$5');
