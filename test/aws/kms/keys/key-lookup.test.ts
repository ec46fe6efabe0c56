import { expect, test } from 'vitest';
import { EXAMPLES, setScene } from '../../../support/kms/key-scene.js';
import { KmsFixture, ROOT } from '../../../support/kms/kms-fixture.js';

const TAKES_ALIAS = /crypt$|capsulate$|^(Generate|Sign|Verify|Derive|DescribeKey|GetPublicKey)/;

test('an action that needs a key refuses an alias, whether or not it exists', async () => {
  await using at = await KmsFixture.open();
  const grant = { GranteePrincipal: ROOT.principal.arn, Operations: ['Encrypt'] };
  const scene = await setScene((action, params) => at.call(action, params), { grant });
  const examples = Object.entries(EXAMPLES).filter(
    ([action, { on }]) => action === 'ListAliases' || (on === 'key' && !TAKES_ALIAS.test(action)),
  );
  expect(examples.length).toBeGreaterThan(20);
  for (const KeyId of [scene.alias, scene.Arn.replace(/key\/.*/, scene.alias), 'alias/missing']) {
    for (const [action, { params }] of examples) {
      const request = { ...params(scene, ROOT.principal.arn), Policy: '{}', KeyId };
      expect([action, await at.refused(action, request)]).toEqual([
        action,
        'InvalidArnException: Key Aliases are not supported for this operation.',
      ]);
    }
  }
});

test.each(['DescribeKey', 'EnableKey'])('%s does not find an id in upper case', async (action) => {
  await using at = await KmsFixture.open();
  const { KeyId, Arn } = await at.createKey();
  const arn = Arn.replace(KeyId, KeyId.toUpperCase());
  for (const given of [KeyId.toUpperCase(), arn]) {
    expect(await at.refused(action, { KeyId: given })).toBe(
      `NotFoundException: Key '${arn}' does not exist`,
    );
  }
});
