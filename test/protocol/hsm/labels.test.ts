import { expect, test } from 'vitest';
import { CKA } from '../../../src/core/pkcs11.js';
import type { KeyObject } from '../../../src/protocol/hsm/key-frames.js';
import { restoreLabel, splitLabel } from '../../../src/protocol/hsm/labels.js';

const withRaw = (raw: Uint8Array | undefined): KeyObject =>
  ({ extra: raw && { [CKA.LABEL]: raw } }) as KeyObject;

test.each(['plain', 'a\tb\n', '\0', 'é\u007f'])('the label %j is restored', (text) => {
  const { label, raw } = splitLabel(Buffer.from(text));
  expect(restoreLabel(label, withRaw(raw))).toBe(text);
});

test('the bytes of an earlier label do not hide the present one', () => {
  expect(restoreLabel('new', withRaw(Buffer.from('o\tld')))).toBe('new');
});
