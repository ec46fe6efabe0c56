// Follows the KMS guide's procedures for finding the keys of a CloudHSM key store, with a new key
// and with one that release 0.8.0 created.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { awsRequest } from '../support/aws/aws-request.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { unpackHome } from '../support/daemon/released-home.js';
import { MANY_STEPS, step } from '../support/step.js';

const FOLDER = join(import.meta.dirname, '../vectors/home-0.8.0-key-store');
const saved = JSON.parse(readFileSync(join(FOLDER, 'expect.json'), 'utf8'));
const ADMIN = { CLOUDHSM_ROLE: 'admin', CLOUDHSM_PIN: `admin:${saved.adminPassword}` };
const KMS_USER = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: 'kmsuser:another1' };

const toAttribute = (backingKeyId: string): string =>
  `0x${Buffer.from(backingKeyId).toString('hex')}`;

test("CloudTrail's backingKeyId finds old and new keys on the cluster", MANY_STEPS, async () => {
  await using daemon = unpackHome(join(FOLDER, 'home.tar.gz'));
  const { endpoints } = await daemon.up({ hsms: 1, port: 0 });
  const call = async (service: string, target: string, body: object) =>
    (await awsRequest(endpoints.aws, { service, target, body })).json;
  const kms = (action: string, body: object) => call('kms', `TrentService.${action}`, body);
  const run = async (line: string, env = {}): Promise<string> => {
    const home = daemon.home.root;
    const { code, stdout, stderr } = await quickKeyspan(line.split(' '), { home, env });
    expect(code, stdout.toString() + stderr).toBe(0);
    return stdout.toString();
  };
  const readEventData = async (name: string, arn: string) => {
    const LookupAttributes = [{ AttributeKey: 'EventName', AttributeValue: name }];
    const event = await eventually(async () => {
      const target = 'CloudTrail_20131101.LookupEvents';
      const { Events } = await call('cloudtrail', target, { LookupAttributes });
      return Events.find(({ CloudTrailEvent }) => CloudTrailEvent.includes(arn));
    }, `CloudTrail has ${name}`);
    return JSON.parse(event.CloudTrailEvent).additionalEventData;
  };

  const oldKey = await eventually(
    async () => (await kms('Decrypt', { CiphertextBlob: saved.ciphertext })).KeyId,
    'the key store reconnects',
  );
  const { KeyMetadata } = await kms('DescribeKey', { KeyId: oldKey });
  const { CustomKeyStoreId, CloudHsmClusterId: cluster, Origin } = KeyMetadata;
  const newKey = await eventually(
    async () => (await kms('CreateKey', { Origin, CustomKeyStoreId })).KeyMetadata?.Arn,
    'both HSMs are active',
  );
  const hsm = async (line: string, login = KMS_USER) =>
    JSON.parse(await run(`cloudhsm-cli ${line} --cluster-id ${cluster}`, login)).data;
  const backingKeyIds = new Map<string, string>();

  await step('cryptography and CreateKey name the backing key', async () => {
    for (const KeyId of [oldKey, newKey]) {
      await kms('GenerateDataKey', { KeyId, KeySpec: 'AES_256' });
      const data = await readEventData('GenerateDataKey', KeyId);
      expect(data).toMatchObject({
        customKeyStoreId: CustomKeyStoreId,
        backingKeyId: expect.any(String),
      });
      backingKeyIds.set(KeyId, data.backingKeyId);
    }
    const backingKey = JSON.stringify({ backingKeyId: backingKeyIds.get(newKey) });
    expect(await readEventData('CreateKey', newKey)).toEqual({ backingKey });
  });

  await step('its id, its label and its reference each find it', async () => {
    await run(`key-store disconnect ${CustomKeyStoreId}`);
    await hsm(
      'user change-password --username kmsuser --role crypto-user --password another1',
      ADMIN,
    );
    const find = async (filter: string) =>
      (await hsm(`key list --filter ${filter} --verbose`)).matched_keys;
    for (const [label, backingKeyId] of backingKeyIds) {
      const id = toAttribute(backingKeyId);
      const found = await find(`attr.label=${label}`);
      expect(found).toMatchObject([{ attributes: { label, id } }]);
      expect(await find(`attr.id=${id}`)).toEqual(found);
      expect(await find(`attr.key-reference=${found[0]['key-reference']}`)).toEqual(found);
    }
  });

  await step("the id in DeleteKey's event deletes the orphaned material", async () => {
    await kms('ScheduleKeyDeletion', { KeyId: oldKey, PendingWindowInDays: 7 });
    await run('clock advance 8d');
    const { backingKeysDeletionStatus } = await readEventData('DeleteKey', oldKey);
    const [{ backingKeyId, deletionStatus }] = JSON.parse(backingKeysDeletionStatus);
    expect(deletionStatus).toBe('FAILURE');
    await hsm(`key delete --filter attr.id=${toAttribute(backingKeyId)}`);
    expect((await hsm('key list')).matched_keys).toMatchObject([{ attributes: { label: newKey } }]);
  });
});
