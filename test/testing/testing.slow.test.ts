import { execFile, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import {
  CreateKeyCommand,
  DecryptCommand,
  DescribeKeyCommand,
  EncryptCommand,
  KMSClient,
  ListKeysCommand,
  ScheduleKeyDeletionCommand,
} from '@aws-sdk/client-kms';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import {
  connectKeyspan,
  shareKeyspan,
  startKeyspan,
  type Keyspan,
} from '../../src/testing/testing.js';
import { trusting } from '../support/aws/principals-fixture.js';
import { query } from '../support/aws/query-client.js';
import { RunningCommand, RunDirectory } from '../support/daemon/run-directory.js';

const KEY = '1234abcd-12ab-34cd-56ef-1234567890ab';
const Plaintext = Buffer.from('letter');
const KEYSPAN = packageFile('dist/cli/keyspan.cjs');
const execFileAsync = promisify(execFile);

let keyspan: Keyspan;
let kms: KMSClient;
beforeAll(async () => {
  const seed = { keys: [{ id: KEY, aliases: ['alias/letters'] }] };
  keyspan = await startKeyspan({ hsms: 2, seed, clock: new Date('2040-02-03T04:05:06Z') });
  kms = new KMSClient(keyspan.aws);
});
afterAll(async () => {
  kms.destroy();
  await keyspan.stop();
  expect(existsSync(keyspan.home)).toBe(false);
});

test('an AWS client encrypts under a seeded key, at the configured time', async () => {
  const { CiphertextBlob } = await kms.send(
    new EncryptCommand({ KeyId: 'alias/letters', Plaintext }),
  );
  const opened = await kms.send(new DecryptCommand({ CiphertextBlob }));
  expect(Buffer.from(opened.Plaintext ?? [])).toEqual(Plaintext);
  const { KeyMetadata } = await kms.send(new DescribeKeyCommand({ KeyId: KEY }));
  expect(KeyMetadata?.CreationDate?.toISOString()).toMatch(/^2040-02-03T04:05/);
});

describe('an HSM', () => {
  const encrypt = async (): Promise<void> => {
    await kms.send(new EncryptCommand({ KeyId: KEY, Plaintext }));
  };

  test.each(['kill', 'pause', 'stop'] as const)('goes down and comes back: %s', async (verb) => {
    const hsm = keyspan.hsm('a');
    const { id } = await hsm.status();
    await hsm[verb]();
    expect((await keyspan.hsm(id).status()).state).not.toBe('ACTIVE');
    await encrypt();
    await hsm.start();
    expect(await hsm.status()).toMatchObject({ id, state: 'ACTIVE' });
  });

  test('dies at its next Encrypt, which another HSM then handles', async () => {
    const pids = async (): Promise<(number | null)[]> =>
      Promise.all(['a', 'b'].map(async (name) => (await keyspan.hsm(name).status()).pid));
    const before = await pids();
    for (const hsm of ['a', 'b']) await keyspan.fault({ hsm, operation: 'encrypt', crash: true });
    await encrypt();
    await keyspan.clearFaults();
    for (const hsm of ['a', 'b']) await keyspan.hsm(hsm).start();
    expect(await pids()).not.toEqual(before);
  });

  test('of another cluster takes a fault by its id, and loses it with the test', async () => {
    const cli = (...args: string[]) =>
      execFileAsync(process.execPath, [KEYSPAN, ...args, '--home', keyspan.home]);
    const { id, hsms } = JSON.parse(
      (await cli('cluster', 'create', '--hsms', '1', '--json')).stdout,
    );
    const scope = await keyspan.beginTest('other cluster');
    await scope.fault({ hsm: hsms[0].id, operation: 'encrypt', delay: '5s', optional: true });
    expect(await scope.faults()).toMatchObject([{ hsm: hsms[0].id, operation: 'encrypt' }]);
    await scope.stop();
    expect(await keyspan.faults()).toEqual([]);
    await cli('cluster', 'delete', id, '--yes');
  });

  test('that is unknown causes an error that lists the existing HSMs', async () => {
    await expect(keyspan.hsm('z').kill()).rejects.toThrow(
      /There is no HSM z\. The HSMs are a \(hsm-/,
    );
    await expect(keyspan.fault({ hsm: 'a' })).rejects.toMatchObject({ code: 'KeyspanUsage' });
  });
});

test('advancing the clock immediately deletes what is due', async () => {
  const { KeyMetadata } = await kms.send(new CreateKeyCommand());
  const KeyId = KeyMetadata?.KeyId;
  await kms.send(new ScheduleKeyDeletionCommand({ KeyId, PendingWindowInDays: 7 }));
  const before = await keyspan.clock.now();
  const after = await keyspan.clock.advance('8d');
  expect((after.getTime() - before.getTime()) / 86_400_000).toBeCloseTo(8, 2);
  await expect(kms.send(new DescribeKeyCommand({ KeyId }))).rejects.toThrow('does not exist');
  await expect(keyspan.clock.advance('soon')).rejects.toMatchObject({ code: 'KeyspanUsage' });
});

test('accounts see only their own keys', async () => {
  const accounts = await Promise.all([1, 2].map(() => keyspan.account()));
  const arns = await Promise.all(
    accounts.map(async ({ id, aws }) => {
      const client = new KMSClient(aws);
      const { KeyMetadata } = await client.send(new CreateKeyCommand());
      const { Keys } = await client.send(new ListKeysCommand());
      client.destroy();
      expect(Keys?.map(({ KeyArn }) => KeyArn)).toEqual([KeyMetadata?.Arn]);
      return KeyMetadata?.Arn?.replace(id, 'own');
    }),
  );
  expect(arns).toEqual(arns.map(() => expect.stringContaining(':own:key/') as unknown));
  const client = await keyspan.client(accounts[0]?.aws.credentials);
  expect((await client.kms.listKeys()).Keys).toHaveLength(1);
});

test("the built-in key and an account's key assume a role that trusts their account", async () => {
  for (const { id, aws } of [
    { id: keyspan.accountId, aws: keyspan.aws },
    await keyspan.account(),
  ]) {
    const trust = JSON.parse(trusting(id)) as object;
    await keyspan.seed({ accounts: { [id]: { roles: [{ name: 'job', trust }] } } });
    const params = { RoleArn: `arn:aws:iam::${id}:role/job`, RoleSessionName: 'test' };
    const answer = await query(aws.endpoint, 'sts', 'AssumeRole', params, aws.credentials);
    expect(answer.one('Arn')).toContain(':assumed-role/job/test');
  }
});

test('a global setup shares its cluster with child processes, and restores the environment', async () => {
  const { KEYSPAN_HOME, AWS_PROFILE } = process.env;
  process.env['AWS_PROFILE'] = 'other';
  const leave = await Promise.all([shareKeyspan({ hsms: 1 }), shareKeyspan()]);
  expect(process.env['AWS_PROFILE']).toBeUndefined();
  const found = await connectKeyspan();
  expect(found.home).toBe(process.env['KEYSPAN_HOME']);
  await found.stop();
  await leave[0]();
  expect((await found.hsm('a').status()).state).toBe('ACTIVE');
  await leave[1]();
  expect(existsSync(found.home)).toBe(false);
  expect(process.env['AWS_PROFILE']).toBe('other');
  expect(process.env['KEYSPAN_HOME']).toBe(KEYSPAN_HOME);
  delete process.env['AWS_PROFILE'];
  if (AWS_PROFILE !== undefined) process.env['AWS_PROFILE'] = AWS_PROFILE;
});

describe('a process that exits without calling stop leaves nothing behind', () => {
  const program = (end: string): string => `
    const { startKeyspan } = require(${JSON.stringify(packageFile('dist/library/testing.cjs'))});
    startKeyspan({ hsms: 1 }).then(() => { console.log('ready'); ${end} });`;

  test.each([
    ['after a normal exit', '', 0],
    ['after an uncaught error', "throw new Error('odd')", 1],
    ['killed', 'setInterval(() => undefined, 1000)', null],
  ])('%s', async (_, end, code) => {
    using place = new RunDirectory();
    const options = { env: place.environment };
    const running = new RunningCommand(spawn(process.execPath, ['-e', program(end)], options));
    await running.says('ready');
    if (code === null) running.kill('SIGKILL');
    expect((await running.ended).code).toBe(code);
    await place.isEmpty();
  });
});

test('a failed start reports the reason', async () => {
  const seed = { keys: [{ id: 'x' }] };
  await expect(startKeyspan({ hsms: 1, seed })).rejects.toThrow('keys[0].id');
  await expect(startKeyspan({ clock: 'soon', hsms: 1 })).rejects.toThrow('is not a duration');
});

test('with tls, the settings for a client have the HTTPS URL and trust its CA', async () => {
  await using secure = await startKeyspan({ hsms: 1, tls: true });
  expect(secure.aws.endpoint).toMatch(/^https:/);
  const { Keys } = await new KMSClient(secure.aws).send(new ListKeysCommand());
  expect(Keys).toEqual([]);
});
