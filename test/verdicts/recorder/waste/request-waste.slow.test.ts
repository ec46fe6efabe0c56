// @module-tag long
// @module-tag linux
import { expect, test } from 'vitest';
import { packageFile } from '../../../../src/core/package-file.js';
import { checkHabits, listRules, requestWith } from '../../../support/verdicts/habit-check.js';

const HABITS = {
  decrypts: ['repeated-decrypt'],
  'new-clients': ['repeated-decrypt'],
  describes: ['repeated-key-lookup'],
  'gets-public-key': ['repeated-key-lookup'],
  threads: ['repeated-decrypt'],
  'decrypts-less': [],
  'new-data-keys': [],
  'cold-cache': [],
  'is-refused': [],
  polls: [],
  'changes-key': [],
};

test('only the habits get a note, and processes are never added up', async () => {
  const habits = Object.keys(HABITS);
  const { code, stderr, report } = await checkHabits([...habits, 'decrypts-less'].map(requestWith));
  expect(code, stderr).toBe(0);
  expect(listRules(report, habits)).toEqual(HABITS);
  expect(report.waste.map(({ subject, count }) => `${subject}: ${count}`)).toEqual([
    'decrypts repeats Decrypt: 52',
    'new-clients repeats Decrypt: 52',
    'describes repeats DescribeKey: 52',
    'gets-public-key repeats GetPublicKey: 52',
    'threads repeats Decrypt: 400',
  ]);
});

test("a kit's tests count apart, also over the WebSocket", async () => {
  const script = `
    import { startKeyspan } from "${packageFile('dist/library/testing.mjs')}";
    const keyspan = await startKeyspan();
    const { kms } = await keyspan.client();
    const { KeyId } = await kms.createKey();
    const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from("an order") });
    for (const [name, times] of [["first", 30], ["second", 30], ["load", 50]]) {
      const scope = await keyspan.beginTest(name);
      for (let round = 0; round < times; round += 1) await kms.decrypt({ CiphertextBlob });
      await scope.stop();
    }
    await keyspan.stop();`;
  const { code, stderr, report } = await checkHabits([`node --input-type=module -e '${script}'`]);
  expect(code, stderr).toBe(0);
  expect(report.waste).toMatchObject([{ program: 'node', test: 'load', count: 50 }]);
});
