import { KMS } from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { findHome } from '../../src/home/find-home.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { startKeyspan, type Keyspan } from '../../src/testing/testing.js';
import { curlKms } from '../support/faults/curl-kms.js';
import { outputIn } from '../support/programs/installed-project.js';

let keyspan: Keyspan;
beforeAll(async () => {
  keyspan = await startKeyspan({ hsms: 1, auth: 'any' });
});
afterAll(() => keyspan.stop());

/** Its tests give up at once where they would have to wait. */
const OTHER_WORKER = { pid: 1, gone: AbortSignal.abort() };

test('the end of a test clears and judges only its own faults', async () => {
  const addFaults = async (owner: Keyspan, nth: number): Promise<void> => {
    await owner.fault({ action: 'kms:Sign', nth, drop: true });
    for (const hsm of ['a', 'next'])
      await owner.fault({ hsm, operation: 'encrypt', nth, drop: true });
    await owner.fault({ hsm: 'daemon', operation: 'backup.begun', nth, drop: true });
  };
  const listFaults = async (): Promise<number[]> => (await keyspan.faults()).map(({ nth }) => nth);
  await using parent = await keyspan.beginTest('parent');
  // the first backup may begin at any time, and must not use up its fault
  await addFaults(parent, 11);
  const child = await keyspan.beginTest('child');
  await addFaults(child, 12);
  await expect(child.stop()).rejects.toThrow(/^(?:The fault for .* in child never fired.*\n){4}If/);
  expect(await listFaults()).toEqual([11, 11, 11, 11]);
  await parent.stop({ passed: false });
  expect(await listFaults()).toEqual([]);
});

test("a refusal is marked if it may be another worker's", async () => {
  await using own = await keyspan.beginTest('own');
  const refuse = (KeyId: string, aws = own.aws): Promise<unknown> =>
    new KMS(aws).describeKey({ KeyId }).catch(() => undefined);
  await refuse('alias/alone');
  await using _ = await keyspan.beginTestOf(OTHER_WORKER, 'other');
  await refuse('alias/in-own-account', (await own.account()).aws);
  await refuse('alias/from-own-process');
  const variables = { ...process.env, ...own.env };
  const script = `${curlKms('DescribeKey', '{"KeyId":"alias/from-a-child"}')} || true`;
  await outputIn('.', ['bash', '-c', script], variables);
  const entries = (await own.refusals()).split(/\n {2}(?! )/).slice(1);
  const marks = entries.map((entry) => entry.includes('another worker'));
  expect(marks).toEqual([false, false, process.platform !== 'linux', true]);
});

test('a test fails if its made-up credentials bypass its own account', async () => {
  const credentials = { accessKeyId: 'testing', secretAccessKey: 'testing' };
  const madeUp = new KMS({ ...keyspan.aws, credentials });
  await madeUp.listAliases({});
  const own = await keyspan.beginTest('own');
  await new KMS((await own.account()).aws).listKeys({});
  await new KMS(own.aws).listKeys({});
  expect(await own.refusals()).toBe('');
  await madeUp.listKeys({});
  const cause = /^own has an empty account .* kms:ListKeys with the access key "testing"/;
  expect(await own.refusals()).toMatch(cause);
  await expect(own.stop()).rejects.toMatchObject({
    code: 'KeyspanAccountBypassed',
    message: expect.stringMatching(cause),
  });
});

test('a group of tests keeps other workers waiting only when it has disturbed them', async () => {
  await using group = await keyspan.beginTestOf({ pid: process.pid }, 'group', { isGroup: true });
  const other = await keyspan.beginTestOf(OTHER_WORKER, 'other');
  await other.clock.advance('1d');
  await other.stop();
  await group.clock.advance('1d');
  await expect(keyspan.beginTestOf(OTHER_WORKER, 'other')).rejects.toThrow('waiting for group');
});

test('a test that has waited names the awaited test, during the wait and after it', async () => {
  const slow = await keyspan.beginTestOf(OTHER_WORKER, 'the slow test');
  await using own = await keyspan.beginTestOf({ pid: process.pid }, 'own');
  const moving = own.clock.advance('1d');
  const named = /^This test must run alone\. It waited .* s for the slow test to end.*--separate/;
  await expect.poll(() => own.refusals()).toMatch(named);
  // a very short wait is not mentioned once it is over
  await expect.poll(() => own.refusals()).toMatch(/waited (?!0\.[0-2])/);
  await slow.stop();
  await moving;
  expect(await own.refusals()).toMatch(named);
});

test("a test's crypto user is deleted with its keys, unless one is not destroyable", async () => {
  const home = findHome(keyspan.home);
  const isLeft = async (attributes: { destroyable: boolean }): Promise<boolean> => {
    await using own = await keyspan.beginTest('own');
    const [username = '', password = ''] = (await own.token()).pin.split(':');
    const login = { username, password, role: 'crypto-user' } as const;
    const { session } = await callOperator(home, 'UserLogin', login);
    const spec = { type: 'aes', length: 32 } as const;
    await callOperator(home, 'KeyGenerate', { session, spec, key: { label: 'own', attributes } });
    await own.stop();
    const { users } = await callOperator(home, 'UserList', {});
    return users.some((user) => user.username === username);
  };
  expect(await isLeft({ destroyable: true })).toBe(false);
  expect(await isLeft({ destroyable: false })).toBe(true);
});
