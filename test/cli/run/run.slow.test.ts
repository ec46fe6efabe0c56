// @module-tag python
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { smallDisk } from '../../support/faults/full-disk.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { atTerminal } from '../../support/daemon/terminal-dialogue.js';

let sandbox: RunDirectory;
beforeEach(() => {
  sandbox = new RunDirectory();
});
afterEach(() => sandbox[Symbol.dispose]());

const ONE = ['--hsms', '1', '--'];
const parseErrorCode = (stderr: string): string =>
  (JSON.parse(stderr) as { error: { code: string } }).error.code;

/** A program that calls KMS as any application would, configured only by its environment. */
const ENCRYPT = `
const { KMSClient, CreateKeyCommand, EncryptCommand } = require('@aws-sdk/client-kms');
const kms = new KMSClient();
kms.send(new CreateKeyCommand())
  .then(({ KeyMetadata: { KeyId } }) =>
    kms.send(new EncryptCommand({ KeyId, Plaintext: Buffer.from('a') })))
  .then(() => console.log('encrypted at', process.env.AWS_ENDPOINT_URL));
`;

/** Prints the host to which a request would go, and sends nothing. */
const RESOLVE = `
const { KMS } = require('@aws-sdk/client-kms');
const handle = ({ hostname }) => Promise.reject(new Error(hostname));
new KMS({ requestHandler: { handle }, maxAttempts: 1 })
  .listKeys()
  .catch(({ message }) => console.log(message));
`;

describe('keyspan run', () => {
  test("overrides the settings of AWS's config file that would lead past Keyspan", async () => {
    const AWS_CONFIG_FILE = join(temporaryDirectory(), 'config');
    const names = 'ignore_configured_endpoint_urls use_fips_endpoint use_dualstack_endpoint';
    const settings = names.split(' ').map((name) => `${name} = true\n`);
    writeFileSync(AWS_CONFIG_FILE, `[default]\n${settings.join('')}`);
    const words = [...ONE, process.execPath, '-e', RESOLVE];
    expect((await sandbox.run(words, { AWS_CONFIG_FILE })).stdout).toBe('127.0.0.1\n');
  });

  test('gives each of several commands a cluster of its own', async () => {
    const stale = { AWS_PROFILE: 'other', AWS_SESSION_TOKEN: 'old', AWS_ENDPOINT_URL_KMS: 'x' };
    const env = { ...stale, NODE_NO_WARNINGS: '1' };
    const words = [...ONE, process.execPath, '-e', ENCRYPT];
    const outcomes = await Promise.all([1, 2].map(() => sandbox.run(words, env)));
    for (const { code, stderr, stdout } of outcomes) {
      expect([code, stderr, stdout]).toEqual([0, '', expect.stringMatching(/^encrypted at http/)]);
    }
    expect(new Set(outcomes.map(({ stdout }) => stdout)).size).toBe(2);
    expect(sandbox.left()).toEqual([]);
  });

  test('passes the standard streams to the command, and exits with its code or signal', async () => {
    const script = 'read line; echo "$line" "$2"; echo problem >&2; exit 7';
    const command = sandbox.start([...ONE, 'sh', '-c', script, 'sh', '--home', 'a b']);
    command.child.stdin?.end('typed\n');
    const expected = { code: 7, signal: null, stdout: 'typed a b\n', stderr: 'problem\n' };
    expect(await command.ended).toEqual(expected);
    const killed = await sandbox.run([...ONE, 'sh', '-c', 'kill -TERM $$']);
    expect(killed).toMatchObject({ code: null, signal: 'SIGTERM', stderr: '' });
    expect(sandbox.left()).toEqual([]);
  });

  test('keeps the logs of a failed command', async () => {
    const logs = join(temporaryDirectory(), 'deep', 'logs');
    const words = ['--keep-logs', logs, ...ONE, 'sh', '-c'];
    expect(await sandbox.run([...words, 'true'])).toMatchObject({ code: 0 });
    expect(readdirSync(logs)).toEqual([]);
    expect(await sandbox.run([...words, 'exit 3'])).toMatchObject({ code: 3, stderr: '' });
    const kept = readdirSync(logs);
    expect(kept).toEqual(expect.arrayContaining(['daemon.log', 'audit.jsonl']));
    expect(kept.some((name) => /^hsm-\w+\.jsonl$/.test(name))).toBe(true);
    expect(readFileSync(join(logs, 'daemon.log'), 'utf8')).toContain('the daemon is ready');
    expect(sandbox.left()).toEqual([]);
  });

  test('uses the home given by --home, and deletes it afterwards', async () => {
    const home = join(sandbox.path, 'home');
    const script = 'test -d "$KEYSPAN_HOME/store" && echo "$KEYSPAN_HOME"';
    const outcome = await sandbox.run(['--home', home, ...ONE, 'sh', '-c', script]);
    expect(outcome).toMatchObject({ code: 0, stdout: `${home}\n` });
    expect(sandbox.left()).toEqual([]);
  });
});

describe('a signal', () => {
  const WAITING = `trap 'echo got TERM; exit 4' TERM; trap 'echo got INT; exit 5' INT
    echo ready; while :; do sleep 0.05; done`;

  test.each([
    ['SIGTERM', 4],
    ['SIGINT', 5],
  ] as const)('reaches the command once: %s', async (signal, code) => {
    const command = sandbox.start([...ONE, 'sh', '-c', WAITING]);
    await command.says('ready');
    command.kill(signal);
    const stdout = `ready\ngot ${signal.slice(3)}\n`;
    expect(await command.ended).toMatchObject({ code, stdout });
    expect(sandbox.left()).toEqual([]);
  });

  test('from a terminal reaches the command once', async () => {
    const args = ['run', ...ONE, 'sh', '-c', WAITING];
    const steps = [['ready', '\u0003']] as const;
    const { code, screen } = await atTerminal('dist/cli/keyspan.cjs', args, { home: '/', steps });
    expect(code).toBe(5);
    expect(screen.match(/got INT/g)).toHaveLength(1);
  });

  test('during startup prevents the command from running', async () => {
    const trace = join(temporaryDirectory(), 'trace');
    // send the signal as soon as there is a file that could be left behind
    const watcher = watch(sandbox.path);
    const begun = once(watcher, 'change');
    const command = sandbox.start([...ONE, 'touch', trace]);
    await begun;
    watcher.close();
    command.kill('SIGTERM');
    expect(await command.ended).toMatchObject({ signal: 'SIGTERM', stdout: '', stderr: '' });
    expect(existsSync(trace)).toBe(false);
    expect(sandbox.left()).toEqual([]);
  });

  test('that kills the whole group leaves nothing behind', async () => {
    const command = sandbox.start(['--hsms', '2', '--', 'sh', '-c', WAITING]);
    await command.says('ready');
    expect(sandbox.left().length).toBeGreaterThan(5);
    command.killGroup();
    expect(await command.ended).toMatchObject({ signal: 'SIGKILL' });
    await sandbox.isEmpty();
  });
});

test('the next run removes the files that a killed daemon left', async () => {
  const first = sandbox.start([...ONE, 'sh', '-c', 'echo "$KEYSPAN_HOME"; cat']);
  await first.says('keyspan-run-');
  const { pid } = JSON.parse(readFileSync(join(first.stdout.trim(), 'daemon.json'), 'utf8')) as {
    pid: number;
  };
  first.killGroup();
  process.kill(pid, 'SIGKILL');
  await first.ended;
  expect(sandbox.left()).not.toEqual([]);
  expect(await sandbox.run([...ONE, 'true'])).toMatchObject({ code: 0, stderr: '' });
  expect(sandbox.left()).toEqual([]);
});

const STOP_AFTER_MKDTEMP = `
const fs = require('node:fs');
const { mkdtempSync } = fs;
fs.mkdtempSync = (prefix) => [mkdtempSync(prefix), process.kill(process.pid, 'SIGSTOP')][0];
`;

test('a folder that no daemon has marked yet is removed only if its run has ended', async () => {
  const watcher = watch(sandbox.path);
  const created = once(watcher, 'change');
  const preload = join(temporaryDirectory(), 'stop.cjs');
  writeFileSync(preload, STOP_AFTER_MKDTEMP);
  const first = sandbox.start([...ONE, 'true'], { NODE_OPTIONS: `--require ${preload}` });
  const [, folder] = (await created) as [string, string];
  watcher.close();
  try {
    await sandbox.run([...ONE, 'true']);
    expect(readdirSync(sandbox.path)).toEqual([folder]);
  } finally {
    first.killGroup();
  }
  await first.ended;
  await sandbox.run([...ONE, 'true']);
  expect(sandbox.left()).toEqual([]);
});

test('PATH entries that cannot be searched are skipped', async () => {
  const loop = join(temporaryDirectory(), 'loop');
  symlinkSync(loop, loop);
  const PATH = [loop, '/etc/passwd', `/${'x'.repeat(300)}`, process.env['PATH']].join(':');
  const outcome = await sandbox.run([...ONE, 'sh', '-c', 'echo $0'], { PATH });
  expect(outcome).toMatchObject({ code: 0, stdout: 'sh\n', stderr: '' });
});

describe('a run that cannot start explains why in one line, and leaves nothing behind', () => {
  test.each([
    [
      'an unknown command',
      127,
      'There is no program nonsense on the PATH.',
      ['--', 'nonsense'],
      {},
    ],
    ['a missing file', 127, 'There is no program ./nonsense.', ['--', './nonsense'], {}],
    [
      'a file that is not executable',
      126,
      '/etc/passwd is not executable.',
      ['--', '/etc/passwd'],
      {},
    ],
    ['a missing seed file', 252, '/nowhere.yaml', ['--seed', '/nowhere.yaml', '--', 'true'], {}],
    ['no SoftHSM', 125, '/nowhere.so', [...ONE, 'true'], { KEYSPAN_HSM_MODULE: '/nowhere.so' }],
    ['no temporary directory', 252, '/nowhere', ['--', 'true'], { TMPDIR: '/nowhere' }],
    ['no directory for logs', 252, '/etc/passwd', ['--keep-logs', '/etc/passwd', 'true'], {}],
  ])('%s', async (_, code, reason, words, env) => {
    const outcome = await sandbox.run(words, env);
    expect(outcome).toMatchObject({ code, stdout: '' });
    expect(outcome.stderr).toContain(reason);
    expect(outcome.stderr.trimEnd().split('\n')).toHaveLength(1);
    expect(parseErrorCode(outcome.stderr)).toMatch(/^Keyspan/);
    expect(sandbox.left()).toEqual([]);
  });

  test('a program whose interpreter is missing', async () => {
    const program = join(temporaryDirectory(), 'program');
    writeFileSync(program, '#!/nowhere/python\n', { mode: 0o755 });
    const { code, stderr } = await sandbox.run([...ONE, program]);
    expect([code, parseErrorCode(stderr)]).toEqual([126, 'KeyspanUsage']);
    expect(stderr).toContain('its interpreter is missing');
    expect(sandbox.left()).toEqual([]);
  });

  test('an invalid seed file', async () => {
    const seed = join(temporaryDirectory(), 'seed.yaml');
    writeFileSync(seed, 'keys: [{ id: x }]');
    const { code, stderr } = await sandbox.run(['--seed', seed, ...ONE, 'true']);
    expect([code, stderr.split('\n').length]).toEqual([125, 2]);
    expect(stderr).toContain('keys[0].id');
    expect(sandbox.left()).toEqual([]);
  });

  test('a port that is in use', async () => {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const port = String((server.address() as AddressInfo).port);
    const { code, stderr } = await sandbox.run(['--port', port, ...ONE, 'true']);
    server.close();
    expect([code, stderr.split('\n').length]).toEqual([125, 2]);
    expect(stderr).toContain(port);
    expect(sandbox.left()).toEqual([]);
  });

  test('a full disk', async ({ skip }) => {
    const folder = join(sandbox.path, 'small');
    mkdirSync(folder);
    using disk = smallDisk(folder, 256);
    skip(disk.how !== 'tmpfs', 'this user may not mount a small disk');
    const { code, stderr } = await sandbox.run([...ONE, 'true'], { TMPDIR: folder });
    expect([code, stderr.split('\n').length]).toEqual([125, 2]);
    expect(stderr).toContain('is full');
    expect(readdirSync(folder)).toEqual([]);
  });

  test('a persistent home, which is left unchanged', async () => {
    const home = join(sandbox.path, 'home');
    mkdirSync(join(home, 'store'), { recursive: true });
    writeFileSync(join(home, 'store', 'store.db'), 'data');
    const { code, stderr } = await sandbox.run(['--home', home, '--', 'true']);
    expect([code, parseErrorCode(stderr)]).toEqual([125, 'KeyspanRefused']);
    expect(readdirSync(sandbox.path, { recursive: true })).toHaveLength(3);
  });
});
