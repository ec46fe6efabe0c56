// What every kit must do. Effects are checked from here, with real clients and the kit's settings.
import * as kms from '@aws-sdk/client-kms';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { step } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { PuppetRun, type Launch, type Puppet } from './puppet.js';

/** Says how to run a language's puppets: with these options, in this many parallel workers. */
export type Runner = (options: string, workers: number) => Launch;

const PATIENCE_MS = 60_000;
const DAY_S = 86_400;
const BAD_KEY = ['--keygen', '--key-type', 'AES:20'];

async function connect(test: Puppet, verb = 'aws'): Promise<kms.KMS> {
  const words = (await test.ask(verb)).split(' ');
  const [endpoint = '', region = '', accessKeyId = '', secretAccessKey = ''] = words;
  const credentials = { accessKeyId, secretAccessKey };
  return new kms.KMS({ endpoint, region, credentials, maxAttempts: 1 });
}

const createKey = async (client: kms.KMS): Promise<string> =>
  (await client.createKey({})).KeyMetadata?.KeyId ?? '';

const listKeys = async (client: kms.KMS): Promise<unknown[]> =>
  ((await client.listKeys({})).Keys ?? []).map(({ KeyId }) => KeyId);

async function grantToMissingRole(test: Puppet): Promise<void> {
  const client = await connect(test);
  const GranteePrincipal = 'arn:aws:iam::123456789012:role/absent';
  await client.createGrant({
    KeyId: await createKey(client),
    GranteePrincipal,
    Operations: ['Decrypt'],
  });
}

/** Runs pkcs11-tool without any of Keyspan's variables. */
function useToken(token: string, ...words: string[]): string {
  const [module = '', label = '', slot = '', pin = ''] = token.split(' ');
  const login = ['--module', module, '--slot', slot, '--pin', pin];
  const options = { env: { PATH: process.env['PATH'] }, encoding: 'utf8' } as const;
  const { stdout, stderr } = spawnSync('pkcs11-tool', [...login, ...words], options);
  return `${label}\n${stdout}${stderr}`;
}

const daysAhead = (seconds: string): number =>
  Math.abs(Math.round((Number(seconds) - Date.now() / 1000) / DAY_S));

async function expectNoLeftovers(run: PuppetRun): Promise<void> {
  await expect.poll(() => run.listLeftovers(), { timeout: PATIENCE_MS }).toEqual([]);
}

/** Each puppet gives a request's action, key, context `tenant`, caller and error, or else `-`. */
async function listsRequests(test: Puppet): Promise<void> {
  const client = await connect(test, 'account');
  const { Arn: key, AWSAccountId: account } = (await client.createKey({})).KeyMetadata ?? {};
  const letter = { Plaintext: Buffer.from('hello'), EncryptionContext: { tenant: 'a' } };
  await client.encrypt({ KeyId: key, ...letter });
  await expect(client.describeKey({ KeyId: 'alias/b' })).rejects.toThrow('not found');
  await listKeys(client);
  const caller = `arn:aws:iam::${account}:root`;
  expect((await test.ask('requests')).split(',')).toEqual([
    `kms:CreateKey ${key} - ${caller} -`,
    `kms:Encrypt ${key} a ${caller} -`,
    `kms:DescribeKey alias/b - ${caller} NotFoundException`,
    `kms:ListKeys - - ${caller} -`,
  ]);
}

async function isolates(test: Puppet): Promise<{ token: string }> {
  const [root, account] = [await connect(test), await connect(test, 'account')];
  expect(await test.ask('default-key')).toBe('test');
  const [own, other] = [await createKey(root), await createKey(account)];
  expect(await listKeys(account)).toEqual([other]);

  const [first, token] = [await test.ask('pkcs11'), await test.ask('token')];
  useToken(first, '--keygen', '--key-type', 'AES:32', '--label', 'shared');
  expect(useToken(first, '--list-objects')).toMatch(/^app\n.*label: +shared/s);
  expect(useToken(token, '--list-objects')).toMatch(/^test_\w+\n$/);

  const snapshot = await test.ask('snapshot');
  await createKey(root);
  await test.ask(`restore ${snapshot}`);
  expect(await listKeys(root)).toEqual([own]);

  await test.ask('restore-after-test');
  const seed = join(temporaryDirectory(), 'seed.json');
  const key = { aliases: ['alias/seeded'] };
  // the second seed omits the description, which must stay
  for (const entry of [{ ...key, description: 'first' }, key]) {
    writeFileSync(seed, JSON.stringify({ keys: [entry] }));
    await test.ask(`seed ${seed}`);
  }
  const { KeyMetadata } = await root.describeKey({ KeyId: 'alias/seeded' });
  expect(KeyMetadata?.Description).toBe('first');
  // the same value again undoes the test's change
  await root.updateKeyDescription({ KeyId: KeyMetadata?.KeyId, Description: 'changed' });
  writeFileSync(seed, JSON.stringify({ keys: [{ ...key, description: 'first' }] }));
  await test.ask(`seed ${seed}`);
  const again = await root.describeKey({ KeyId: 'alias/seeded' });
  expect(again.KeyMetadata?.Description).toBe('first');
  return { token };
}

async function disturbs(test: Puppet): Promise<void> {
  const root = await connect(test);
  const letter = { KeyId: await createKey(root), Plaintext: Buffer.from('hello') };
  for (const [action, state] of [
    ['pause', 'PAUSED'],
    ['start', 'ACTIVE'],
    ['kill', 'KILLED'],
  ]) {
    await test.ask(`hsm a ${action}`);
    expect(await test.ask('hsm a state')).toBe(state);
  }
  await root.encrypt(letter);
  expect(await test.try('hsm z kill')).toMatch(/^KeyspanUsage: There is no HSM z\./);

  expect(daysAhead(await test.ask(`set ${Math.round(Date.now() / 1000) + 9 * DAY_S}`))).toBe(9);
  expect(daysAhead(await test.ask('reset'))).toBe(0);
  expect(daysAhead(await test.ask('advance 30'))).toBe(30);

  await test.ask('fault action kms:Encrypt ThrottlingException 9');
  await expect(root.encrypt(letter)).rejects.toMatchObject({ name: 'ThrottlingException' });
  expect(await test.ask('fired')).toBe('1');
  await test.ask('clear-faults');
  await root.encrypt(letter);
  await test.ask('fault action kms:ListKeys ThrottlingException 9 optional');
  await test.ask('fault call C_Login CKR_DEVICE_ERROR 9');
  expect(useToken(await test.ask('pkcs11'), '--list-objects')).toContain('CKR_DEVICE_ERROR');
}

async function isolatesAndReports(runner: Runner): Promise<void> {
  const run = new PuppetRun(runner('--hsms 2 --token app:1234', 1), 3);
  let test = await run.next();
  const { token } = await isolates(test);
  test.pass();

  test = await run.next();
  await step('the seed and the token end with the test', async () => {
    const described = (await connect(test)).describeKey({ KeyId: 'alias/seeded' });
    await expect(described).rejects.toMatchObject({ name: 'NotFoundException' });
    expect(useToken(token, '--list-objects')).toMatch(/CKR_SLOT_ID_INVALID|not found/);
  });
  await step('kills, time and faults', () => disturbs(test));
  test.pass();

  test = await run.next();
  await step('these end with the test', async () => {
    expect(await test.ask('hsm a state')).toBe('ACTIVE');
    expect(daysAhead(await test.ask('now'))).toBe(0);
    await listKeys(await connect(test));
  });
  await expect((await connect(test)).describeKey({ KeyId: 'alias/missing' })).rejects.toMatchObject(
    { name: 'NotFoundException' },
  );
  useToken(await test.ask('pkcs11'), ...BAD_KEY);
  await grantToMissingRole(test);
  test.fail();
  const { code, output } = await run.ended;
  expect(code).toBe(1);
  expect(output).toMatch(/refused during this test:\n.*DescribeKey.*NotFound.*\n.*alias\/missing/);
  expect(output).toContain('AES takes 16, 24 or 32');
  expect(output.match(/AWS would refuse 1 of these requests/g)).toHaveLength(1);
  expect(output).not.toMatch(/alias\/seeded|ThrottlingException|CKR_DEVICE_ERROR/);
  await expectNoLeftovers(run);
}

async function sharesAndSurvivesAKill(runner: Runner): Promise<void> {
  const run = new PuppetRun(runner('--hsms 2', 2), 2);
  const [first, second] = [await run.next(), await run.next()];
  expect(await second.ask('aws')).toBe(await first.ask('aws'));

  await step("a crypto user stands in for CloudHSM's missing tokens", async () => {
    const [standard, own] = [await first.ask('pkcs11'), await first.ask('token')];
    useToken(standard, '--keygen', '--key-type', 'AES:32', '--sensitive', '--private');
    expect(useToken(standard, '--list-objects')).toContain('Secret Key Object');
    expect(useToken(own, '--list-objects')).toMatch(/^cluster-\w+\n$/);
  });

  await step('a test needs an account to tell its requests from the others', async () => {
    expect(await first.try('requests')).toMatch(/^KeyspanUsage: .*account\(\)/);
    await createKey(await connect(second));
    await listsRequests(first);
  });

  await step("a pause waits for the other worker's test", async () => {
    const pausing = first.ask('hsm a pause');
    for (let count = 0; count < 5; count += 1) await createKey(await connect(second));
    expect(await second.ask('hsm a state')).toBe('ACTIVE');
    second.pass();
    // the other worker's next test may begin only when this one has ended
    await pausing;
    first.pass();
    const next = await run.next();
    expect(await next.ask('hsm a state')).toBe('ACTIVE');
    (await run.next()).pass();
    await next.ask('hsm a pause');
  });

  expect(run.listLeftovers()).not.toEqual([]);
  await run.kill();
  await expectNoLeftovers(run);
}

async function joins(runner: Runner, keyspan: string): Promise<void> {
  const launch = runner('', 1);
  const around = [keyspan, 'run', '--hsms', '1', '--region', 'eu-west-1', '--'];
  const run = new PuppetRun({ ...launch, command: [...around, ...launch.command] }, 1);
  const test = await run.next();
  expect(await test.ask('aws')).toContain(' eu-west-1 ');
  await test.ask('fault action kms:Encrypt ThrottlingException 1 optional');
  test.pass();
  expect(await run.ended).toMatchObject({ code: 0 });
  await expectNoLeftovers(run);
}

async function warnsOfADeadWorker(runner: Runner, keyspan: string): Promise<void> {
  const launch = runner('', 1);
  const script = packageFile('test/kits/puppets/javascript/dead-worker.mjs');
  const library = packageFile('dist/library/testing.mjs');
  const around = [keyspan, 'run', '--hsms', '1', '--', process.execPath, script, library];
  const run = new PuppetRun({ ...launch, command: [...around, ...launch.command] }, 1);
  // `go test` hides all output of a package that passes
  (await run.next()).fail();
  const { output } = await run.ended;
  expect(output).toMatch(/a worker died during "a crash".* snapshot was not restored/);
}

async function explainsAFailedStart(runner: Runner): Promise<void> {
  const run = new PuppetRun(runner('--hsms 1 --token app:1', 1), 1);
  const { code, output } = await run.ended;
  expect(code).toBe(1);
  expect(output).toContain('The PIN of --token ');
  await expectNoLeftovers(run);
}

async function requiresFaults(runner: Runner): Promise<void> {
  const run = new PuppetRun(runner('--hsms 2 --token app:1234', 1), 5);
  const inject = async (action: string, mark = ''): Promise<Puppet> => {
    const test = await run.next();
    await test.ask(`fault action kms:${action} ThrottlingException 9 ${mark}`.trim());
    return test;
  };
  (await inject('Sign')).pass();
  (await inject('Verify', 'optional')).pass();
  (await inject('Decrypt')).endAsSkipped();
  const cleared = await inject('Encrypt');
  await cleared.ask('clear-faults');
  await step('requests()', () => listsRequests(cleared));
  cleared.pass();
  const fired = await inject('ListKeys');
  await expect(listKeys(await connect(fired))).rejects.toThrow('injected');
  expect(await fired.ask('requests')).toMatch(/^kms:ListKeys - - \S+:root ThrottlingException$/);
  fired.pass();
  const { code, output } = await run.ended;
  expect([code, output]).toEqual([1, expect.stringMatching(/kms:Sign in .* never fired/)]);
  expect(output).not.toMatch(/The fault for (?!kms:Sign)/);
  await expectNoLeftovers(run);

  await step('a failed test keeps its own error', async () => {
    const failing = new PuppetRun(runner('--hsms 2 --token app:1234', 1), 1);
    const test = await failing.next();
    await test.ask('fault action kms:Sign ThrottlingException 1');
    test.fail();
    const ended = await failing.ended;
    expect(ended).toMatchObject({ code: 1, output: expect.stringContaining('told to fail') });
    expect(ended.output).not.toContain('The fault for');
    await expectNoLeftovers(failing);
  });
}

/** Each kit must tell its engine a test's result, so this scenario is in no sample. */
export const IDLE_FAULTS: [string, (runner: Runner, keyspan: string) => Promise<void>] = [
  'fails a passing test whose fault never fired, unless that is optional or cleared',
  requiresFaults,
];

export const SCENARIOS: Readonly<
  Record<string, (runner: Runner, keyspan: string) => Promise<void>>
> = {
  'isolates tests, undoes their disturbances, and reports the refusals of a failed one':
    isolatesAndReports,
  'shares an installation between workers, and leaves nothing when they are killed':
    sharesAndSurvivesAKill,
  'joins a surrounding keyspan run': joins,
  "warns if it cannot restore a dead worker's snapshot": warnsOfADeadWorker,
  "gives Keyspan's message if the start fails": explainsAFailedStart,
};
