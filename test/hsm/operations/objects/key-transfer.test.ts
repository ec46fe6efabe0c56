import { expect, test } from 'vitest';
import { newHsmKeyId } from '../../../../src/core/ids.js';
import { KEY_RECORD_VERSION } from '../../../../src/hsm/authority/records.js';
import { mask, unmask } from '../../../../src/hsm/state/masking.js';
import { InProcessHsm } from '../../../support/hsm/in-process-hsm.js';

test('a key is recognized in a related cluster whose record has another version', async () => {
  using hsm = await InProcessHsm.active();
  const keyId = newHsmKeyId();
  const key = { keyId, reference: '0x0000000000000001', label: 'a key', given: {} };
  const made = await hsm.as('alice', 'key-generate', { key, spec: { type: 'aes', length: 32 } });
  const { masking, member } = hsm.device;
  const { record, object } = unmask(masking, made.masked);
  expect(record.version).toBe(KEY_RECORD_VERSION);
  member.keyring.add(record, 0, 'good');

  const masked = mask(masking, { ...record, version: 2 }, object.blob);
  expect(await hsm.as('alice', 'key-acceptable', { masked })).toEqual({ isHere: true });
});
