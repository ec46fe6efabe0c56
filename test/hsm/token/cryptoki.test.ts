import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { loadCryptoki } from '../../../src/hsm/token/cryptoki.js';
import { TokenFixture } from '../../support/hsm/token-fixture.js';

test('loads a PKCS#11 module', () => {
  // initialised with a configuration of its own
  using fixture = new TokenFixture();
  const cryptoki = loadCryptoki(fixture.profile.library);
  expect(cryptoki.C_GetInfo().manufacturerID).toContain('SoftHSM');
});

test('a file that is not a PKCS#11 module is a configuration error', () => {
  for (const path of ['/nowhere.so', packageFile('package.json')]) {
    expect(() => loadCryptoki(path)).toThrow(expect.objectContaining({ code: 'KeyspanConfig' }));
  }
});
