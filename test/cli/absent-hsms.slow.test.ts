import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { HsmStatus } from '../../src/protocol/keyspan/operator.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { Installation } from '../support/daemon/installation.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';

let installation: Installation;
beforeAll(async () => void (installation = await Installation.up('--hsms=3', '--port=0')));
afterAll(() => installation[Symbol.asyncDispose]());

const run = (words: string) => quickKeyspan(words.split(' '), { home: installation.home });

async function succeed(words: string): Promise<string> {
  const { code, stdout, stderr } = await run(words);
  expect(code, `${words}: ${stderr}`).toBe(0);
  return String(stdout).trim();
}

async function listHsms(cluster?: string): Promise<HsmStatus[]> {
  if (cluster) return JSON.parse(await succeed(`hsm list --json --cluster ${cluster}`));
  return JSON.parse(await succeed('status --json')).cluster.hsms;
}

const waitFor = (state: string, count: number) =>
  eventually(async () => {
    const found = (await listHsms()).filter((hsm) => hsm.state === state);
    return found.length === count || undefined;
  }, `${count} HSMs are ${state}`);

const findCommands = (text: string): string[] => text.match(/(?<=keyspan )hsm [\w -]+/g) ?? [];

/** @returns the commands that both `status` and the failed creation advise */
async function readAdvice(create: string, code: string): Promise<string[]> {
  const failure = await run(create);
  expect([failure.code, failure.stderr]).toEqual([254, expect.stringContaining(`"${code}"`)]);
  const commands = findCommands(failure.stderr);
  expect(findCommands(await succeed('status'))).toEqual(commands);
  return commands;
}

test.each([
  [['kill', 'kill'], 'KMSInternalException'],
  [['stop', 'pause'], 'KMSInternalException'],
  [['pause', 'kill', 'stop'], 'KeyUnavailableException'],
])('after %j, the advice makes key creation work', async (verbs, code) => {
  const hsms = await listHsms();
  for (const [at, verb] of verbs.entries()) await succeed(`hsm ${verb} ${hsms[at]?.id}`);
  const commands = await readAdvice('key create', code);
  expect(commands).toHaveLength(verbs.length);
  for (const command of commands) await succeed(command);
  await succeed('key create');
  await waitFor('ACTIVE', 3);
  expect(await succeed('status')).not.toContain('Next step');
});

test.each([
  ['kill', 'start'],
  ['stop', 'start'],
  ['pause', 'resume'],
])('after %s and %s, the next command finds the HSM in service', async (down, up) => {
  const [, absent, leaving] = await listHsms();
  await succeed(`hsm ${down} ${absent?.id}`);
  const refusal = await run(`hsm replace ${leaving?.id}`);
  expect(refusal.stderr).toContain(`Start ${absent?.id}`);
  expect(await succeed(`hsm ${up} ${absent?.id}`)).toBe(`${absent?.id} is ACTIVE`);
  await succeed(`hsm replace ${leaving?.id}`);
});

test('a crashed HSM needs no command', async () => {
  await succeed('hsm crash a');
  expect(await succeed('status')).not.toMatch(/hsm (?:start|resume|wipe)/);
  await succeed('key create');
  await waitFor('ACTIVE', 3);
});

const findTokens = (id: string): string => join(installation.home, 'hsms', id, 'tokens');
const returnToken = (id: string): void => renameSync(installation.path(id), findTokens(id));

const waitForHsm = (id: string, isWanted: (hsm: HsmStatus) => boolean) =>
  eventually(
    async () => (await listHsms()).find((hsm) => hsm.id === id && isWanted(hsm)),
    `${id} has changed`,
  );

async function takeToken(id: string): Promise<void> {
  await succeed(`hsm stop ${id}`);
  await waitForHsm(id, ({ pid }) => pid === null);
  renameSync(findTokens(id), installation.path(id));
}

/** @returns the HSM's id, and the command that is still waiting for it */
async function startWithoutToken() {
  const [id = ''] = (await listHsms()).map((hsm) => hsm.id);
  await takeToken(id);
  const start = installation.keyspan('hsm', 'start', id);
  await waitForHsm(id, ({ state }) => state === 'FAILED');
  return { id, start };
}

test('a start outlasts an attempt that failed before the cause was removed', async () => {
  const { id, start } = await startWithoutToken();
  returnToken(id);
  const { code, stdout } = await start;
  expect([code, String(stdout).trim()]).toEqual([0, `${id} is ACTIVE`]);
});

test('a start fails if another command takes the HSM down', async () => {
  const { id, start } = await startWithoutToken();
  await succeed(`hsm kill ${id}`);
  const { code, stderr } = await start;
  returnToken(id);
  await succeed(`hsm start ${id}`);
  expect([code, stderr]).toEqual([1, expect.stringContaining('and is KILLED.')]);
});

test('HSMs that cannot start return once the cause is removed, or are replaced', async () => {
  const [first = '', second = ''] = (await listHsms()).map(({ id }) => id);
  for (const id of [first, second]) await takeToken(id);
  const starts = [installation.keyspan('hsm', 'start', first), run(`hsm resume ${second}`)];
  for (const start of await Promise.all(starts)) {
    expect(start.stderr).toMatch(/did not go into service, and is FAILED \(.*found no token/);
    expect([start.code, String(start.stdout)]).toEqual([1, '']);
  }
  const [, wipeSecond = '', list = ''] = await readAdvice('key create', 'KMSInternalException');
  expect(await succeed(list)).toContain('REASON');
  returnToken(first);
  await waitFor('ACTIVE', 2);
  await succeed('key create');
  expect(wipeSecond).toBe(`hsm wipe ${second}`);
  await succeed(wipeSecond);
  await waitFor('ACTIVE', 3);
}, 120_000);

test("the advice for a key store names the HSMs of the store's cluster", async () => {
  await succeed('key-store create vault');
  const [{ cluster }] = JSON.parse(await succeed('status --json')).keyStores;
  const [hsm] = await listHsms(cluster);
  await succeed(`hsm kill ${hsm?.id}`);
  const create = 'key create --key-store vault';
  const commands = await readAdvice(create, 'CloudHsmClusterInvalidConfigurationException');
  expect(commands).toEqual([`hsm start ${hsm?.id}`]);

  await succeed('hsm kill a');
  expect(findCommands((await run(create)).stderr)).toEqual(commands);
  await succeed('hsm start a');
  for (const command of commands) await succeed(command);
  await succeed(create);
  await waitFor('ACTIVE', 3);
}, 120_000);
