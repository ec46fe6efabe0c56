import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { computeChecksum, getPolynomial } from '../../../../src/aws/s3/formats/checksums.js';
import { combineCrcs } from '../../../../src/aws/s3/formats/crc-combination.js';

/** The check values of the CRC catalogue. */
const CHECKS = [
  ['CRC32', 'cbf43926'],
  ['CRC32C', 'e3069283'],
  ['CRC64NVME', 'ae8b14860a799888'],
] as const;

test.each(CHECKS)('%s has its check value, also from a reused instance', async (name, check) => {
  for (const _ of [1, 2]) {
    expect((await computeChecksum(name, Buffer.from('123456789'))).toString('hex')).toBe(check);
  }
});

test.each(CHECKS)('the %s of parts combine into that of the whole', async (name) => {
  const parts = fc.array(fc.uint8Array({ maxLength: 300 }), { minLength: 1, maxLength: 4 });
  const property = fc.property(parts, async (all) => {
    const crcs = await Promise.all(
      all.map(async (part) => ({ size: part.length, crc: await computeChecksum(name, part) })),
    );
    const whole = await computeChecksum(name, Buffer.concat(all));
    expect(combineCrcs(getPolynomial(name) ?? 0n, crcs)).toEqual(whole);
  });
  await fc.assert(property, { numRuns: 50 });
});
