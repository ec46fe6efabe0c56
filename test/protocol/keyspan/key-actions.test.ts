import { expect, test } from 'vitest';
import { toKeyReference } from '../../../src/protocol/keyspan/key-actions.js';

test.each(['app', 'team/app', 'aws/s3', 'cafe', '2026'])('%s is read as an alias', (name) => {
  expect(toKeyReference(name)).toBe(`alias/${name}`);
});

test.each([
  'alias/app',
  '1234abcd-12ab-34cd-56ef-1234567890ab',
  '1234abcd-12ab-34cd-56ef-1234567890a',
  'mrk-1234abcd12ab34cd56ef1234567890ab',
  'arn:aws:kms:eu-central-1:111122223333:alias/app',
  'not a name',
  '',
])('%j stays as it is', (given) => expect(toKeyReference(given)).toBe(given));
