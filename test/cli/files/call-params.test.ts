import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readParams } from '../../../src/cli/files/call-params.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const read = (action: string, params: object): unknown =>
  readParams(action, JSON.stringify(params));

function write(content: string): string {
  const path = join(temporaryDirectory(), 'file');
  writeFileSync(path, content);
  return path;
}

test.each([
  ['CreateKey', { keySpec: 'x' }, 'CreateKey has no field "keySpec". Did you mean "KeySpec"?'],
  ['CreateKey', { key_usage: 'x' }, 'Did you mean "KeyUsage"?'],
  ['CreateKey', { Tags: [{ Key: 'a' }] }, 'Tags[0] has no field "Key". Did you mean "TagKey"?'],
  ['Encrypt', { EncyrptionContext: {} }, 'Did you mean "EncryptionContext"?'],
  ['Decrypt', { Recipient: { Attestation: '' } }, 'Did you mean "AttestationDocument"?'],
  ['CreateGrant', { Constraints: { EncryptionContextEqual: {} } }, '"EncryptionContextEquals"?'],
  ['DescribeKey', { constructor: 1 }, 'Its fields are KeyId, GrantTokens.'],
])('%s refuses %j', (action, params, why) => {
  expect(() => read(action, params)).toThrow(why);
});

const CONTEXT = { text: 'file:///nowhere', blob: 'fileb:///nowhere', Policy: '{' };
const TAGS = [{ TagKey: 'source', TagValue: 'file:///nowhere' }];

test.each([
  ['Encrypt', { EncryptionContext: CONTEXT }],
  ['GenerateDataKeyPair', { EncryptionContext: CONTEXT }],
  ['ReEncrypt', { SourceEncryptionContext: CONTEXT, DestinationEncryptionContext: CONTEXT }],
  ['CreateGrant', { Constraints: { EncryptionContextSubset: CONTEXT } }],
  ['CreateGrant', { Constraints: { EncryptionContextEquals: CONTEXT } }],
  ['CreateKey', { Tags: TAGS }],
  ['TagResource', { Tags: TAGS }],
  ['ReplicateKey', { Tags: TAGS }],
])('URLs in the contexts and tag values of %s stay text', (action, params) => {
  expect(read(action, params)).toEqual(params);
});

test('white space is dropped from a file with base64, and only from that', () => {
  const url = `file://${write(' aG\r\nk=\n')}`;
  expect(read('Encrypt', { Plaintext: url })).toEqual({ Plaintext: 'aGk=' });
  expect(read('CreateKey', { Description: url })).toEqual({ Description: ' aG\r\nk=\n' });
});

test('other fields read files at any depth', () => {
  const path = write('hi');
  const fields = (text: string, blob: string): object => ({
    KeyId: text,
    GrantTokens: [text],
    Recipient: { AttestationDocument: blob },
  });
  expect(read('Decrypt', fields(`file://${path}`, `fileb://${path}`))).toEqual(
    fields('hi', 'aGk='),
  );
});

test.each([
  'call CreateKey {"Policy":"file://FILE"}',
  'call PutKeyPolicy {"Policy":"file://FILE"}',
  'xks policy FILE',
  'xks credential create --policy FILE',
])('%s names the line of a JSON error', async (command) => {
  const path = write('{\n  "Statement": [],\n}');
  const words = command.replace('FILE', path).split(' ');
  const { code, stderr } = await quickKeyspan(words, { home: temporaryDirectory() });
  const why = 'line 3, column 1: nothing follows the comma';
  const message = `The policy in ${path} is not valid JSON: ${why}`;
  const error = { code: 'MalformedPolicyDocumentException', message };
  expect([code, JSON.parse(stderr)]).toMatchObject([254, { error }]);
});
