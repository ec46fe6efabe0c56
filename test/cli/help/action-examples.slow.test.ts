// Runs the example of each `keyspan call ACTION --help`, on the key that its page names.
// @module-tag long
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { KMS_ACTIONS, type KmsAction } from '../../../src/protocol/aws/kms.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { policy } from '../../support/aws/principals-fixture.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { wrapMaterial } from '../../support/kms/wrapped-material.js';

const { daemon, path, text, json } = useCommands();

/** What stands for each word in capitals. */
const values: Record<string, string> = {
  PRINCIPAL_ARN: 'arn:aws:iam::123456789012:root',
  KMSUSER_PASSWORD: 'changeme-please',
};
type Result = Record<string, string>;

const split = (command: string): string[] =>
  (command.match(/'[^']*'|\S+/g) ?? []).slice(1).map((word) => word.replace(/^'(.*)'$/, '$1'));

async function runExample(action: KmsAction): Promise<Result> {
  const [, example = ''] = /^Example:\n {2}(.*)/m.exec(await text(`call ${action} --help`)) ?? [];
  const filled = example
    .replaceAll(/\b[A-Z]+_(?:ID|ARN|PASSWORD)\b/g, (word) => values[word] ?? word)
    .replaceAll(/fileb?:\/\//g, `$&${path('')}/`);
  expect(split(filled).slice(0, 2)).toEqual(['call', action]);
  return JSON.parse(await text(split(filled)));
}

async function createKey(action: KmsAction): Promise<void> {
  const help = await text(`call ${action} --help`);
  const [, command = 'keyspan key create'] = /^KEY_\w+ .*: (keyspan .*)/m.exec(help) ?? [];
  const created = await json(split(command));
  const arn: string = created.arn ?? created.KeyMetadata.Arn;
  Object.assign(values, { KEY_ARN: arn, KEY_ID: arn.replace(/.*\//, '') });
}

const decode = (base64 = ''): Buffer => Buffer.from(base64, 'base64');
const saving = (action: KmsAction, field: string, file: string) => async () =>
  writeFileSync(path(file), decode((await runExample(action))[field]));
const keeping = (action: KmsAction, field: string, word: string) => async () => {
  values[word] = (await runExample(action))[field] ?? '';
};

async function wrap(): Promise<void> {
  const { PublicKey, ImportToken } = await runExample('GetParametersForImport');
  const wrapped = wrapMaterial(decode(PublicKey), 'RSAES_OAEP_SHA_256', randomBytes(32));
  writeFileSync(path('wrapped.bin'), wrapped);
  writeFileSync(path('token.bin'), decode(ImportToken));
}

/** What must have happened before an action makes sense, mostly the example of another. */
const BEFORE: Partial<Record<KmsAction, () => Promise<unknown>>> = {
  CancelKeyDeletion: () => runExample('ScheduleKeyDeletion'),
  Decapsulate: saving('Encapsulate', 'SharedSecretCiphertextBlob', 'ciphertext.bin'),
  Decrypt: saving('Encrypt', 'CiphertextBlob', 'ciphertext.bin'),
  ImportKeyMaterial: wrap,
  ReEncrypt: saving('Encrypt', 'CiphertextBlob', 'ciphertext.bin'),
  RetireGrant: keeping('CreateGrant', 'GrantId', 'GRANT_ID'),
  RevokeGrant: keeping('CreateGrant', 'GrantId', 'GRANT_ID'),
  // the example of DeleteAlias has removed it
  UpdateAlias: () => runExample('CreateAlias'),
  UpdatePrimaryRegion: () => runExample('ReplicateKey'),
  Verify: saving('Sign', 'Signature', 'signature.bin'),
  VerifyMac: saving('GenerateMac', 'Mac', 'mac.bin'),
};

const STORE_ACTIONS: readonly KmsAction[] = [
  'CreateCustomKeyStore',
  'UpdateCustomKeyStore',
  'ConnectCustomKeyStore',
  'DisconnectCustomKeyStore',
  'DeleteCustomKeyStore',
];
const OTHERS = (Object.keys(KMS_ACTIONS) as KmsAction[]).filter(
  (action) => !STORE_ACTIONS.includes(action),
);

beforeAll(() => {
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(path('peer.der'), publicKey.export({ format: 'der', type: 'spki' }));
  writeFileSync(path('letter.txt'), 'dear bob');
  writeFileSync(path('policy.json'), policy('kms:*', { Principal: '*' }));
});

test.each(OTHERS)('%s', async (action) => {
  await createKey(action);
  await BEFORE[action]?.();
  await runExample(action);
});

test('the actions on a key store', async () => {
  const cluster = await text('cluster create --initialize');
  const { trustAnchor = '' } = await callOperator(daemon.home, 'ClusterEndpoints', { cluster });
  writeFileSync(path('customerCA.crt'), trustAnchor);
  writeFileSync(path('password'), `${values['KMSUSER_PASSWORD']}`);
  await text(`user create kmsuser --cluster ${cluster} --password-file ${path('password')}`);
  values['CLUSTER_ID'] = cluster;
  for (const action of STORE_ACTIONS) {
    const { CustomKeyStoreId } = await runExample(action);
    values['STORE_ID'] ??= CustomKeyStoreId ?? '';
  }
});
