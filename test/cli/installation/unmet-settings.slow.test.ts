// @module-tag long
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, assert, beforeEach, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import type { StatusDocument } from '../../../src/protocol/keyspan/operator.js';
import { keyspan, type Outcome } from '../../support/daemon/command.js';
import { inShell } from '../../support/daemon/shell.js';
import { freePort } from '../../support/free-port.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

type Variables = Record<string, string>;

let folder: string;
let home: string;
beforeEach(() => {
  folder = temporaryDirectory();
  home = join(folder, 'home');
  mkdirSync(home, { mode: 0o700 });
});
afterEach(() => run('down --delete --yes'));

const UP = 'up --detach --port 0 --hsms 1';
const run = (line: string, env: Variables = {}): Promise<Outcome> =>
  keyspan(line.trim().split(/\s+/), { home, env });
const configure = (text: string): void => writeFileSync(join(home, 'keyspan.yaml'), text);
const readStatus = async (): Promise<StatusDocument> =>
  JSON.parse((await run('status --json')).stdout.toString()) as StatusDocument;

async function succeed(line: string, env: Variables = {}): Promise<void> {
  const { code, stderr } = await run(line, env);
  expect({ line, code, stderr }).toMatchObject({ code: 0 });
}

/** @returns the error's message */
async function fail(line: string, env: Variables = {}): Promise<string> {
  const { code, stderr } = await run(line, env);
  expect({ line, code, stderr }).toMatchObject({ code: 1 });
  const last = stderr.trim().split('\n').at(-1) ?? '';
  return (JSON.parse(last) as { error: { message: string } }).error.message;
}

/** Runs the first command that the refusal names, without the variables, and then repeats `up`. */
async function followRemedy(options: string, env: Variables = {}): Promise<string> {
  const message = await fail(`${UP} ${options}`, env);
  const [, remedy] = /Run `keyspan ([^`]+)`.* repeat this command/.exec(message) ?? [];
  assert(remedy !== undefined, message);
  await succeed(remedy);
  await succeed(`${UP} ${options}`, env);
  return remedy;
}

test('up accepts the settings that the installation has, from any source', async () => {
  const flags = `--faults --auth any --name a.test --name b.test --metrics 0 --time-scale 0
    --eni-mode ports --region eu-west-1 --no-closing-line --pkcs11-port 0`;
  configure('kms: { requestQuotas: true }\nattestationRoots: roots.pem\nxksPort: 0\n');
  const env = {
    KEYSPAN_ACCESS_KEY_ID: 'AKIDONE',
    KEYSPAN_SECRET_ACCESS_KEY: 'first-secret',
    KEYSPAN_PKCS11_SECRET: 'port-secret',
  };
  await succeed(`${UP} ${flags}`, env);
  const { pid, endpoints } = await readStatus();
  await succeed(`${UP} ${flags}`, env);
  await succeed(`up --port ${new URL(endpoints.aws).port} --bind 127.0.0.1 --name b.test --hsms 2`);
  const script = 'eval "$(keyspan env)" && keyspan up';
  const { stdout, stderr } = await inShell(script, { env: { KEYSPAN_HOME: home } });
  expect(stdout, stderr).toContain('Already running');

  for (const name of ['KEYSPAN_SECRET_ACCESS_KEY', 'KEYSPAN_PKCS11_SECRET']) {
    const message = await fail('up', { ...env, [name]: 'other-secret' });
    expect(message).toContain(`differs in ${name}.`);
    expect(message).not.toContain('-secret');
  }
  expect((await readStatus()).pid).toBe(pid);
});

test('up refuses every setting that differs, before it changes anything', async () => {
  await succeed(UP);
  const seed = join(folder, 'seed.yaml');
  writeFileSync(seed, 'keys: [{ aliases: [seeded] }]');
  const options = `--port 1 --metrics 1 --xks-port 0 --time-scale 1 --bind 127.0.0.2 --tls --faults
    --name b.test --auth any --check-principals --enforce --no-closing-line --ephemeral --zone a`;
  const message = await fail(`up --seed ${seed} ${options}`);
  const named = /differs in (.*?)\. /.exec(message)?.[1]?.split(', ');
  expect(named?.toSorted()).toEqual(options.match(/--\S+/g)?.toSorted());
  expect(message).toContain('leave out --ephemeral, --zone.');

  configure('hsm: 1');
  expect(await fail(`up --seed ${seed}`)).toContain('Unknown setting hsm.');
  expect((await run('key show seeded')).code).toBe(254);

  configure(`seed: ${seed}`);
  await succeed('up');
  await succeed('key show seeded');
});

test('each remedy works', MANY_STEPS, async () => {
  await succeed(`${UP} --auth any`);
  await step('a flag', async () => {
    expect(await followRemedy('--enforce')).toBe('restart --enforce');
  });
  await step('a variable that has a flag', async () => {
    expect(await followRemedy('', { KEYSPAN_TLS: '1' })).toBe('restart --tls');
  });
  await step('the file', async () => {
    configure('grantDelayMs: 6');
    expect(await followRemedy('')).toBe('restart');
  });
  await step('the file, which an earlier flag overrides', async () => {
    configure('auth: verify');
    expect(await followRemedy('')).toBe('restart --auth verify');
  });
  await step('a switch that no flag turns off', async () => {
    configure('tls: false');
    expect(await followRemedy('')).toBe('down');
  });
  await step('a variable without a flag', async () => {
    expect(await followRemedy('', { KEYSPAN_GRANT_DELAY_MS: '7' })).toBe('down');
  });
  await step('the profile that a token needs', async () => {
    expect(await followRemedy('--token ci:1234')).toBe('restart --pkcs11-profile softhsm');
  });
  await step('an ephemeral installation', async () => {
    await succeed('down --delete --yes');
    await succeed(`${UP} --ephemeral`);
    expect(await followRemedy('--ephemeral --region eu-west-1')).toBe('down');
  });
});

test('what the first start has decided is refused, running or not', MANY_STEPS, async () => {
  await succeed(`${UP} --eni-mode ports`);
  const { pid } = await readStatus();
  const remedies = {
    '--region eu-west-1': 'give --region us-east-1',
    '--account 111122223333': 'give --account 123456789012',
    '--eni-mode addresses': 'give --eni-mode ports',
    '--no-cluster': 'leave out --no-cluster',
  };
  for (const [option, remedy] of Object.entries(remedies)) {
    expect(await fail(`${UP} ${option}`)).toContain(remedy);
    expect(await fail(`restart ${option}`)).toContain(remedy);
  }
  expect((await readStatus()).pid).toBe(pid);
  await succeed('down');
  for (const [option, remedy] of Object.entries(remedies)) {
    expect(await fail(`${UP} ${option}`)).toContain(remedy);
  }
  configure('region: eu-west-1');
  await succeed(`${UP} --region us-east-1 --account 123456789012 --eni-mode ports`);
});

test('restart and up --recover keep the settings of the last start', async () => {
  const kept = { enforce: true, closingLine: false, grantDelayMs: 7 };
  await succeed(`${UP} --enforce --no-closing-line --auth any`, { KEYSPAN_GRANT_DELAY_MS: '7' });
  await succeed('restart');
  expect((await readStatus()).settings).toMatchObject(kept);
  await succeed('down');
  await succeed('up --detach --recover --auth verify');
  expect((await readStatus()).settings).toMatchObject({ ...kept, auth: 'verify' });
});

test(
  'restart never lets an earlier option hide a new variable or an edit',
  MANY_STEPS,
  async () => {
    await succeed(`${UP} --auth any --no-enforce`);
    await succeed('restart', { KEYSPAN_ENFORCE: 'true' });
    expect((await readStatus()).settings).toMatchObject({ auth: 'any', enforce: true });

    configure('auth: verify');
    expect(await fail('restart')).toContain('--auth of the last start overrides its auth');
    await succeed('restart --auth verify');
    expect((await readStatus()).settings).toMatchObject({ auth: 'verify', enforce: true });
  },
);

test('a run inside a plain run leaves it the port of their variable', async () => {
  const port = await freePort();
  const words = ['run', '--hsms', '1', '--'];
  const inner = [process.execPath, packageFile('dist/cli/keyspan.cjs'), ...words, 'true'];
  const env = { KEYSPAN_PORT: String(port), KEYSPAN_HOME: '' };
  const outcome = await keyspan([...words, ...inner], { env });
  expect(outcome).toMatchObject({ code: 0, stderr: expect.stringContaining('the same port') });
});
