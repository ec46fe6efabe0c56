import { expect, test } from 'vitest';
import { newHsmKeyId, newKmsKeyId, newMaterialId } from '../../../../src/core/ids.js';
import type { MaterialRecord } from '../../../../src/aws/kms/records/records.js';
import { isUsable, summarizeImports } from '../../../../src/aws/kms/keys/imported-materials.js';

const key = newKmsKeyId();
const material = (
  imported: NonNullable<MaterialRecord['imported']>,
  others: Partial<MaterialRecord> = {},
): MaterialRecord => ({
  id: newMaterialId(),
  key,
  vault: 'cluster-software234',
  hsmKey: newHsmKeyId(),
  createdAt: 1,
  imported,
  ...others,
});
const destroyed = material({}, { hsmKey: undefined });

test.each<[string, MaterialRecord[], ReturnType<typeof summarizeImports>]>([
  ['material that never expires', [material({})], { isComplete: true }],
  [
    'several materials, of which the earliest expiry counts',
    [material({ validTo: 30 }), material({ validTo: 20 }), material({})],
    { isComplete: true, validTo: 20, nextExpiry: 20 },
  ],
  [
    'material pending rotation, which does not affect the key',
    [material({ validTo: 30 }), material({ validTo: 20, isPending: true })],
    { isComplete: true, validTo: 30, nextExpiry: 20 },
  ],
  [
    'destroyed material, and other material that will expire',
    [destroyed, material({ validTo: 30 })],
    { isComplete: false, nextExpiry: 30 },
  ],
  [
    'expired material that the HSMs still hold',
    [material({ validTo: 10 })],
    { isComplete: false, nextExpiry: 10 },
  ],
])('a key with %s', (_, materials, summary) => {
  expect(summarizeImports(materials, 10)).toEqual(summary);
});

test('a material is usable until the moment of its expiry', () => {
  expect(isUsable(material({ validTo: 10 }), 9.999)).toBe(true);
  expect(isUsable(material({ validTo: 10 }), 10)).toBe(false);
  expect(isUsable(destroyed, 0)).toBe(false);
});
