import { copyFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { CKO } from '../../../src/core/pkcs11.js';
import { InProcessHsm } from '../../support/hsm/in-process-hsm.js';
import {
  readObjectClass,
  exchangeValue,
  objectFiles,
  corruptPadding,
} from '../../support/hsm/object-files.js';

test('an HSM with damaged masking keys is no member', async () => {
  using fixture = await InProcessHsm.founded();
  const { directory } = fixture.tokens;
  expect(fixture.restart()).toBe(true);
  const masks = objectFiles(directory).filter((path) => readObjectClass(path) === CKO.SECRET_KEY);
  expect(masks).toHaveLength(3);
  for (const path of masks) {
    const backup = `${path}.backup`;
    copyFileSync(path, backup);
    // the object still loads as a key, but has a different value
    exchangeValue(path);
    expect(fixture.restart()).toBe(false);
    copyFileSync(backup, path);
    corruptPadding(path);
    expect(fixture.restart()).toBe(false);
    copyFileSync(backup, path);
    expect(fixture.restart()).toBe(true);
  }
});

test('a large token is read before the HSM serves, even after a clean stop', async () => {
  const { hsm_unread_keys_max } = LIMITS;
  Object.assign(LIMITS, { hsm_unread_keys_max: -1 });
  onTestFinished(() => void Object.assign(LIMITS, { hsm_unread_keys_max }));
  using fixture = await InProcessHsm.founded();
  const notes = fixture.device.notes();
  expect(fixture.restart({ fingerprint: '', ...notes })).toBe(true);
  const { keyring, dataListing } = fixture.device.member;
  expect([keyring.listSome(0), dataListing.readSome(0)]).toEqual([false, false]);
});

test('after a clean stop the masking keys are loaded on first use', async () => {
  using fixture = await InProcessHsm.founded();
  const notes = fixture.device.notes();
  if (!notes) expect.unreachable('all is in order');
  const manifest = { fingerprint: '', ...notes };
  expect(fixture.restart(manifest)).toBe(true);
  expect([...fixture.device.users.keys()].sort()).toEqual(['admin', 'app_user']);
  expect(fixture.device.masking.masking.id).toBe(fixture.device.masking.masking.id);
  const again = fixture.device.notes();
  // not all objects have been scanned yet
  expect(again).toBeUndefined();
  while (fixture.device.member.keyring.listSome(9));
  expect(fixture.device.notes()).toEqual(notes);
  const [mask] = objectFiles(fixture.tokens.directory).filter(
    (path) => readObjectClass(path) === CKO.SECRET_KEY,
  );
  exchangeValue(mask ?? '');
  expect(fixture.restart(manifest)).toBe(true);
  expect(() => fixture.device.masking).toThrow('the masking keys on this token are damaged');
});
