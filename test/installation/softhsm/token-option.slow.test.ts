// @module-tag long
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { formatVariables } from '../../../src/installation/client-variables.js';
import { parseTokens } from '../../../src/installation/softhsm/token-option.js';
import { parseSeed } from '../../../src/operator/seeds/seed-file.js';
import type { InstallationStatus } from '../../../src/protocol/keyspan/operator.js';
import { startKeyspan } from '../../../src/testing/testing.js';
import { keyspan } from '../../support/daemon/command.js';
import { Installation } from '../../support/daemon/installation.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const [PIN, SO_PIN] = ['user-secret', 'officer-secret'];

/** Logs in with the variables, and selects the token once by its slot and once by its label. */
const LOG_IN = `
  p11() { pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --login --pin "$KEYSPAN_P11_PIN" "$@"; }
  p11 --slot "$KEYSPAN_P11_SLOT" --keygen --key-type AES:16 --sensitive --private --label own-key \\
    > /dev/null 2>&1
  p11 --token-label "$KEYSPAN_P11_TOKEN" --list-objects 2> /dev/null | grep -q own-key
  echo "$KEYSPAN_P11_TOKEN"`;

const logIn = (env: NodeJS.ProcessEnv): Promise<string> =>
  outputIn(temporaryDirectory(), ['sh', '-ec', LOG_IN], env);

function writeSeed(seed: object): string {
  const path = join(temporaryDirectory(), 'seed.json');
  writeFileSync(path, JSON.stringify(seed));
  return path;
}

test('--token is a label, a PIN and optionally an SO PIN', () => {
  expect(parseTokens({ token: ['a token:1234', 'b:1234:5678'] })).toEqual([
    { label: 'a token', pin: '1234' },
    { label: 'b', pin: '1234', soPin: '5678' },
  ]);
});

test.each([
  [['--token', PIN], '--token must be LABEL:PIN or LABEL:PIN:SO_PIN.'],
  [['--token', `a:${PIN}:${SO_PIN}:more`], 'contains a colon, use a seed.'],
  [['--token', `:${PIN}`], 'The label of --token must have 1 to 32 bytes.'],
  [['--token', `${'é'.repeat(17)}:${PIN}`], 'The label of --token must have 1 to 32 bytes.'],
  [['--token', `a:123:${SO_PIN}`], 'The PIN of --token must have 4 to 255 bytes.'],
  [['--token', `a:${PIN}:`], 'The SO PIN of --token must have 4 to 255 bytes.'],
  [['--token', `a:${PIN}\n`], 'The PIN of --token must not contain control characters.'],
  [['--token', `a:${PIN}`, '--token', `a:${PIN}`], 'number 2 is already used by an earlier token'],
  [['--token', `a:${PIN}`, '--pkcs11-profile', 'cloudhsm'], '--pkcs11-profile selects cloudhsm'],
  [['--token', `a:${PIN}`, '--no-cluster'], '--token cannot be used with --no-cluster.'],
])('%j is refused without showing a PIN', async (options, message) => {
  const home = temporaryDirectory();
  for (const words of [
    ['up', '--detach', ...options],
    ['run', ...options, '--', 'true'],
  ]) {
    const { code, stderr } = await quickKeyspan(words, { home });
    expect({ code, stderr }).toEqual({ code: 252, stderr: expect.stringContaining(message) });
    expect(stderr).not.toContain('secret');
  }
  expect(readdirSync(home)).toEqual([]);
});

test('--token refuses another profile in keyspan.yaml', async () => {
  const home = temporaryDirectory();
  writeFileSync(join(home, 'keyspan.yaml'), 'pkcs11Profile: cloudhsm');
  const { stderr } = await quickKeyspan(['up', '--detach', '--token', `a:${PIN}`], { home });
  expect(stderr).toContain('keyspan.yaml selects cloudhsm');
});

test("errors in a seed's tokens name the field", async () => {
  await expect(parseSeed('tokens: [{ label: a, pin: 1234 }]')).rejects.toThrow(
    'tokens[0].pin: must be a string: numbers, true and false need quotes',
  );
});

test('a label with a line break cannot add a variable to GITHUB_ENV', () => {
  expect(formatVariables({ A: 'b\nC=d' }, 'github')).toBe('A<<______\nb\nC=d\n______');
});

describe('run', () => {
  const run = async (...options: string[]): Promise<string> => {
    const { stdout, stderr } = await keyspan([
      'run',
      '--hsms',
      '1',
      ...options,
      'sh',
      '-ec',
      LOG_IN,
    ]);
    return stdout.toString() || stderr;
  };

  test('exports the first token of --token', async () => {
    expect(await run('--token', `first:${PIN}`, '--token', 'second:1234')).toBe('first\n');
  });

  test("selects the profile for a seed's tokens, unless another one is given", async () => {
    const seed = writeSeed({ tokens: [{ label: 'a:b', pin: 'c:d:e' }] });
    expect(await run('--seed', seed)).toBe('a:b\n');
    expect(await run('--seed', seed, '--pkcs11-profile', 'pkcs11')).toContain(
      "The seed's tokens need the softhsm profile",
    );
  });

  test.each(['pkcs11', 'cloudhsm'])('exports the cluster in the %s profile', async (profile) => {
    expect(await run('--pkcs11-profile', profile)).toMatch(/^cluster-\w+\n$/);
  });
});

describe('up', () => {
  let installation: Installation;
  const output = async (...words: string[]): Promise<string> => {
    const { stdout, stderr } = await quickKeyspan(words, { home: installation.home });
    return stdout.toString() + stderr;
  };
  const variables = async (...words: string[]): Promise<Record<string, string>> =>
    JSON.parse(await output(...words, '--json')) as Record<string, string>;
  const status = async (): Promise<InstallationStatus> =>
    JSON.parse(await output('status', '--json')) as InstallationStatus;

  beforeAll(async () => {
    const options = ['--port', '0', '--hsms', '1', '--token', `first:${PIN}:${SO_PIN}`];
    installation = await Installation.up(...options);
  });
  afterAll(() => installation[Symbol.asyncDispose]());

  test('suggests PKCS #11 as the next step, and not KMS', async () => {
    const home = temporaryDirectory();
    onTestFinished(async () => void (await keyspan(['down'], { home })));
    const words = ['up', '--detach', '--port', '0', '--hsms', '1', '--token', `a:${PIN}`];
    const { stdout } = await keyspan(words, { home });
    expect(stdout.toString()).toMatch(/Next:\n {2}eval .* env\)"\n {2}pkcs11-tool /);
  });

  test('gives the token to env and pkcs11 env', async () => {
    expect(await logIn(await variables('env'))).toBe('first\n');
    expect(await variables('env')).toMatchObject(await variables('pkcs11', 'env'));
  });

  test('creates only missing tokens, even for concurrent requests', async () => {
    const words = ['up', '--detach', '--token', `first:${PIN}`, '--token', 'second:1234'];
    await Promise.all([installation.keyspan(...words), installation.keyspan(...words)]);
    const seed = writeSeed({ tokens: [{ label: 'first', pin: PIN }] });
    expect(await output('up', '--seed', seed)).toContain('Tokens: 0 created, 1 already present.');
    expect((await status()).tokens).toMatchObject([
      { label: 'first', objects: 1 },
      { label: 'second', objects: 0 },
    ]);
  });

  test('shows the tokens in status, doctor and pkcs11 show', async () => {
    expect(await output('status')).toMatch(/softhsm profile[^]*^first +\d+ +[0-9a-f]{16} +1 /m);
    expect(await output('doctor')).toContain('the softhsm profile has 2 tokens and a free slot');
    const env = await variables('pkcs11', 'env');
    const show = async (...words: string[]): Promise<string> =>
      (await keyspan(['pkcs11', 'show', ...words], { env })).stdout.toString();
    expect(await show()).toMatch(/own-key[^]*token second[^]*slot 2: .*an uninitialized token/);
    expect(await show('--token', 'second')).toContain('token second');
  });

  test('leaves a token with another PIN unchanged, and exports no PIN for it', async () => {
    expect(await output('up', '--token', 'first:wrong-secret')).toContain(
      'Warning: the token first already exists with another PIN',
    );
    const env = await variables('env');
    expect(env).toMatchObject({ KEYSPAN_P11_PIN: '' });
    const list = ['--module', env['KEYSPAN_PKCS11_MODULE'] ?? '', '--list-slots'];
    const slots = execFileSync('pkcs11-tool', list, { env: { ...process.env, ...env } }).toString();
    expect(slots).toContain('PIN initialized');
    expect(slots).not.toContain('PIN count low');
    expect(await output('up', '--token', `first:${PIN}`)).not.toContain('Warning');
    expect(await variables('env')).toMatchObject({ KEYSPAN_P11_PIN: PIN });
  });

  test("puts no PIN in a log, the status or the daemon's process", async () => {
    const { home } = installation;
    const { pid } = await status();
    const logs = ['logs', 'audit'].flatMap((folder) =>
      readdirSync(join(home, folder)).map((name) => join(home, folder, name)),
    );
    for (const path of [...logs, `/proc/${pid}/cmdline`, `/proc/${pid}/environ`]) {
      expect(readFileSync(path, 'latin1'), path).not.toMatch(/(user|officer|wrong)-secret/);
    }
    expect(await output('status', '--json')).not.toContain('secret');
  });

  test('refuses tokens while it is running in another profile', async () => {
    await installation.keyspan('down');
    await installation.keyspan('up', '--detach', '--port', '0');
    const { code, stderr } = await installation.keyspan('up', '--token', `first:${PIN}`);
    expect(code).toBe(1);
    expect(stderr).toContain('restart --pkcs11-profile softhsm');
  });
});

describe('startKeyspan', () => {
  const tokens = [{ label: 'test', pin: PIN }];

  test.each([
    ['token', () => ({ token: `test:${PIN}` })],
    ['a seed', () => ({ seed: { tokens } })],
    ['a seed file', () => ({ seed: writeSeed({ tokens }) })],
  ])('creates and exports the token of %s', async (_, options) => {
    await using started = await startKeyspan({ hsms: 1, ...options() });
    expect(await logIn(started.env)).toBe('test\n');
  });

  test('exports the free slot while there is no token', async () => {
    await using started = await startKeyspan({ hsms: 1, pkcs11Profile: 'softhsm' });
    const free = { KEYSPAN_P11_TOKEN: '', KEYSPAN_P11_SLOT: '0', KEYSPAN_P11_PIN: '' };
    expect(started.env).toMatchObject(free);
  });
});
