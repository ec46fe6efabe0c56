// Spreads every response of KMS, and every entry of one, into every action that could follow it.
import { expect, test } from 'vitest';
import { kmsActions } from '../../../src/client/kms-actions.js';
import { KMS_ACTIONS, KMS_SCHEMAS } from '../../../src/protocol/aws/kms.js';
import type { Fields, Shape } from '../../../src/protocol/aws/shapes.js';

/** The SDK's form of a value, in which a time is a Date. */
function createValue(name: string, shape: Shape): unknown {
  if (shape.kind === 'structure') return createFields(shape.members);
  if (shape.kind === 'list') return [createValue(name, shape.of)];
  const values = { blob: Buffer.from(name), map: { a: 'b' }, timestamp: new Date(1_000) };
  return { ...values, string: name, integer: 1, boolean: true }[shape.kind];
}

const createFields = (fields: Fields) =>
  Object.fromEntries(Object.entries(fields).map(([name, is]) => [name, createValue(name, is)]));

/** @returns the parameters that were sent, or the message of the refusal */
async function send(action: string, request: object): Promise<object | string> {
  const kms = kmsActions({ call: (_, params) => Promise.reject({ params }) });
  const method = action.replace(/^./, (first) => first.toLowerCase());
  return await kms[method](request).catch(({ params, message }) => params ?? message);
}

const RESPONSES = Object.entries(KMS_SCHEMAS).flatMap(([action, { response }]) => [
  { source: action, fields: { ...createFields(response), $metadata: { attempts: 1 } } },
  ...Object.entries(createFields(response))
    .map(([name, value]) => ({ source: name, fields: Array.isArray(value) ? value[0] : value }))
    .filter(({ fields }) => fields.constructor === Object),
]);

test('a response is accepted, unless a field of it has another name in the request', async () => {
  const refusals = new Set<string>();
  for (const { source, fields } of RESPONSES) {
    for (const [action, request] of Object.entries(KMS_ACTIONS)) {
      const used = Object.entries(fields).filter(([name]) => name in request);
      if (used.length === 0) continue;
      const outcome = await send(action, { ...fields });
      if (typeof outcome === 'string') refusals.add(outcome.replace('does not take', 'refuses'));
      const sent = Object.fromEntries(used);
      expect([sent, expect.any(String)], `${source} into ${action}`).toContainEqual(outcome);
    }
  }
  expect([...refusals].sort()).toMatchInlineSnapshot(`
    [
      "Decrypt refuses Constraints. Use EncryptionContext instead.",
      "Decrypt refuses DestinationEncryptionAlgorithm. Use EncryptionAlgorithm instead.",
      "Encrypt refuses Constraints. Use EncryptionContext instead.",
      "Encrypt refuses DestinationEncryptionAlgorithm. Use EncryptionAlgorithm instead.",
      "GenerateDataKey refuses Constraints. Use EncryptionContext instead.",
      "GenerateDataKeyPair refuses Constraints. Use EncryptionContext instead.",
      "GenerateDataKeyPairWithoutPlaintext refuses Constraints. Use EncryptionContext instead.",
      "GenerateDataKeyWithoutPlaintext refuses Constraints. Use EncryptionContext instead.",
      "ReEncrypt refuses KeyId. Use SourceKeyId instead.",
      "ScheduleKeyDeletion refuses PendingDeletionWindowInDays. Use PendingWindowInDays instead.",
      "UpdateCustomKeyStore refuses CustomKeyStoreName. Use NewCustomKeyStoreName instead.",
    ]
  `);
});

const CiphertextBlob = Buffer.from('ciphertext');
const encrypted = { KeyId: 'arn', CiphertextBlob, EncryptionAlgorithm: 'SYMMETRIC_DEFAULT' };
const { fields: metadata } = RESPONSES.find(({ source }) => source === 'KeyMetadata');
const alias = { AliasName: 'alias/a', AliasArn: 'arn', TargetKeyId: 'old' };
const page = { Keys: [], Truncated: true, NextMarker: 'next' };
const reEncrypted = { KeyId: 'new', SourceKeyId: 'old', CiphertextBlob };

test.each([
  ['ReEncrypt', { ...encrypted, SourceKeyId: 'arn' }],
  ['ReEncrypt', { ...encrypted, KeyId: undefined, SourceKeyId: 'arn' }],
  ['Decrypt', { ...reEncrypted, DestinationEncryptionAlgorithm: 'SYMMETRIC_DEFAULT' }],
  ['CreateAlias', { ...metadata, AliasName: 'alias/a', TargetKeyId: metadata.Arn }],
  ['DescribeKey', { ...metadata, KeyMetadata: metadata }],
  ['DescribeKey', { ...alias, KeyId: alias.AliasName }],
  ['ListKeys', { ...page, Marker: page.NextMarker }],
])('%s loses nothing of request %#, and accepts it', async (action, request) => {
  expect(await send(action, request)).toBeTypeOf('object');
});

test.each([
  ['ReEncrypt', 'EncryptionAlgorithm', { EncryptionAlgorithm: 'RSAES_OAEP_SHA_1', ...reEncrypted }],
  ['ReEncrypt', 'EncryptionContext', { EncryptionContext: {}, ...encrypted, SourceKeyId: 'arn' }],
  ['ReEncrypt', 'KeyId', reEncrypted],
  ['UpdateAlias', 'KeyId', { ...alias, KeyId: 'new' }],
  ['ListKeys', 'NextMarker', page],
  ['ListKeys', 'KeyState', { KeyState: 'Disabled' }],
  ['ListKeys', 'CustomKeyStoreId', { CustomKeyStoreId: 'cks' }],
  ['ListAliases', 'AliasName', { AliasName: 'alias/a' }],
  ['CreateKey', 'Enabled', { Enabled: false }],
  ['CreateKey', 'CloudHsmClusterId', { CloudHsmClusterId: 'cluster' }],
  ['CreateGrant', 'Policy', { KeyId: 'k', Policy: '{}' }],
  ['Encrypt', 'GrantToken', { KeyId: 'k', GrantToken: 'a', GrantId: 'b' }],
  ['Encrypt', 'EncryptionContex', { ...metadata, EncryptionContex: {} }],
  ['Decrypt', 'SigningAlgorithm', { ...encrypted, SigningAlgorithm: 'SM2DSA' }],
])('%s refuses %s, which it would ignore', async (action, name, request) => {
  expect(await send(action, request)).toContain(`does not take ${name}.`);
});
