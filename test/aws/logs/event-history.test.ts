import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { searchHistory, type HistoryQuery } from '../../../src/aws/logs/event-history.js';
import { LogFiles } from '../../../src/core/logs/log-files.js';
import { ACCOUNT, KmsFixture, REGION } from '../../support/kms/kms-fixture.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const KEY = 'AWS::KMS::Key';

async function lookUp(at: KmsFixture, attribute?: HistoryQuery['attribute']) {
  const path = join(temporaryDirectory(), 'log');
  writeFileSync(path, (await at.auditLines()).map((line) => `${JSON.stringify(line)}\n`).join(''));
  await using log = await LogFiles.open([path]);
  const query = { account: ACCOUNT, region: REGION, startMs: 0, endMs: Infinity, attribute };
  const budget = { events: 50, bytes: 1_000_000, ms: 60_000 };
  const { matches } = await searchHistory(log, { ...query, direction: 'backward', budget });
  return Object.fromEntries(matches.map(({ event }) => [event.EventName, event.Resources]));
}

test('a KMS event lists a key by the names in its request and its response', async () => {
  await using at = await KmsFixture.open();
  const { KeyId, Arn } = await at.createKey();
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.of(1) });
  await at.call('Decrypt', { CiphertextBlob });
  await at.call('ScheduleKeyDeletion', { KeyId });
  const both = [KeyId, Arn].map((ResourceName) => ({ ResourceType: KEY, ResourceName }));
  expect(await lookUp(at)).toEqual({
    CreateKey: both,
    Encrypt: [{ ResourceName: KeyId }],
    Decrypt: [],
    ScheduleKeyDeletion: both,
  });
  const findActions = async (value: string): Promise<string[]> =>
    Object.keys(await lookUp(at, { key: 'ResourceName', value }));
  expect(await findActions(KeyId)).toEqual(['ScheduleKeyDeletion', 'Encrypt', 'CreateKey']);
  expect(await findActions(Arn)).toEqual(['ScheduleKeyDeletion', 'CreateKey']);
});
