// Gives up one version of a key, which only the operator can do, and only if it is lost.
import { newCall } from '../../../core/call.js';
import { joinParts } from '../../../core/commit.js';
import { KeyspanError } from '../../../core/errors.js';
import { inlineSh } from '../../../core/text/shell-words.js';
import type { KmsContext } from '../requests/request.js';
import { keyUnchanged } from './key-change.js';
import type { AffectedKey } from './key-inventory.js';
import { destroyHsmKey, putMaterial } from './materials.js';

/** Whether the key works without these materials. Imported ones have an action of their own. */
export const areOldVersions = ({ key, materials }: AffectedKey): boolean =>
  key.origin === 'AWS_KMS' && materials.every(({ id }) => id !== key.currentMaterial);

/**
 * The material's record stays, so the key's list of rotations does not change.
 * @param owners the keys that share the material, each with only that one
 * @throws KeyspanError KeyspanRefused if one of them cannot work without it
 */
export async function discardVersion(
  kms: KmsContext,
  owners: readonly AffectedKey[],
): Promise<void> {
  const [first] = owners;
  const material = first?.materials[0];
  if (!material) throw new KeyspanError('KeyspanRefused', 'That is not a version of a KMS key.');
  const dependent = owners.find((owner) => !areOldVersions(owner));
  if (dependent) {
    const show = inlineSh`keyspan key show ${dependent.key.arn}`;
    const message = `That version is imported, or is the current one. ${show} says what to do.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
  const { writes } = putMaterial(first.key, { ...material, hsmKey: undefined });
  const unchanged = owners.map(({ key }) => keyUnchanged(key));
  const destruction = await destroyHsmKey(kms, material);
  const change = joinParts({ compares: [], writes }, destruction, ...unchanged);
  await kms.records.change(newCall(), change);
}
