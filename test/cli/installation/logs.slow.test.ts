// @module-tag long
import { spawn } from 'node:child_process';
import { appendFileSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { packageFile } from '../../../src/core/package-file.js';
import { removeHome } from '../../../src/home/home-contents.js';
import { findHome } from '../../../src/home/find-home.js';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture, eventually } from '../../support/daemon/daemon-fixture.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

interface Logged {
  readonly name: string;
  readonly msg: string;
  readonly requestId?: string;
  readonly action?: string;
  readonly operation?: string;
  readonly code?: string;
  readonly hsm?: string;
  readonly ms?: number;
}

test('merges the logs of all processes by time', async () => {
  const home = findHome(join(temporaryDirectory(), 'home'));
  mkdirSync(home.logs, { recursive: true });
  const line = (second: number, msg: string): string =>
    `{"level":30,"time":"2030-01-01T00:00:0${second}.000Z","msg":"${msg}"}\n`;
  const hsm = (id: string): string => join(home.logs, `${id}.log`);
  writeFileSync(home.daemonLog, line(1, 'one') + line(4, 'four') + 'not of ours\n');
  writeFileSync(hsm('hsm-aaaaaaaaaaa'), line(0, 'zero') + line(5, 'five'));
  writeFileSync(hsm('hsm-bbbbbbbbbbb'), line(2, 'two') + '  at a stack\n' + line(3, 'three'));
  const read = async (...options: string[]): Promise<string[]> => {
    const { code, stdout } = await keyspan(['logs', ...options], { home: home.root });
    expect(code).toBe(0);
    return stdout
      .toString()
      .trimEnd()
      .split('\n')
      .map((text) => text.replace(/^.*info +/, ''));
  };
  const all = ['zero', 'one', 'two', '  at a stack', 'three', 'four', 'not of ours', 'five'];
  expect(await read()).toEqual(all);
  expect(await read('--hsm', 'hsm-bbbbbbbbbbb')).toEqual(['two', '  at a stack', 'three']);
  expect(await read('--request', 'thr')).toEqual(['three']);
  expect(await read('-n', '3')).toEqual(all.slice(-3));
  expect(await read('--lines', '100')).toEqual(all);
  expect(await read('-n', '0')).toEqual(['']);
  expect(await read('-n', '1', '--hsm', 'hsm-bbbbbbbbbbb')).toEqual(['three']);
  appendFileSync(hsm('hsm-bbbbbbbbbbb'), line(9, 'an end without a line').trimEnd());
  expect((await read()).at(-1)).toBe('an end without a line');
});

test('with --follow, -n limits only the lines that are already there', async () => {
  const home = findHome(join(temporaryDirectory(), 'home'));
  mkdirSync(home.logs, { recursive: true });
  writeFileSync(home.daemonLog, 'one\ntwo\n');
  const words = [packageFile('dist/cli/keyspan.cjs'), 'logs', '-f', '-n', '1', '--home', home.root];
  const child = spawn(process.execPath, words);
  onTestFinished(() => void child.kill());
  let output = '';
  child.stdout.on('data', (text: Buffer) => (output += text.toString()));
  await eventually(async () => output || undefined, 'the last line');
  appendFileSync(home.daemonLog, 'three\nfour\n');
  await eventually(async () => output.includes('four') || undefined, 'the new lines');
  expect(output).toBe('two\nthree\nfour\n');
});

test.each(['-1', '1.5', 'all', '', '100001'])('-n refuses "%s"', async (value) => {
  const { code, stderr } = await keyspan(['logs', '-n', value], { home: temporaryDirectory() });
  expect(stderr).toContain('It must be a number from 0 to 100000.');
  expect(code).not.toBe(0);
});

test('finds the lines of a request in the logs of the daemon and the HSMs', async () => {
  const env = { KEYSPAN_LOG_LEVEL: 'debug' };
  await using daemon = await DaemonFixture.start({ hsms: 2, env });
  const client = await daemon.client();
  const { KeyId } = await client.kms.createKey();
  await client.kms.encrypt({ KeyId, Plaintext: Buffer.from('text') });
  const logged = async (...options: string[]): Promise<Logged[]> => {
    const args = ['logs', '--json', ...options];
    const { stdout } = await keyspan(args, { home: daemon.home.root });
    const lines = stdout.toString().trimEnd().split('\n');
    return lines.map((text) => JSON.parse(text) as Logged);
  };
  const requests = (await logged()).filter(({ msg }) => msg === 'a request');
  const id = (action: string): string =>
    requests.find((one) => one.action === action)?.requestId ?? 'none';
  const ended = { name: 'daemon', action: 'Encrypt', ms: expect.any(Number) as unknown };
  const lines = await eventually(async () => {
    const found = await logged('--request', id('Encrypt'));
    return found.length < 2 ? undefined : found;
  }, 'log lines from both processes');
  expect(lines).toHaveLength(2);
  const asked = lines.find(({ name }) => name === 'hsm');
  expect(asked).toMatchObject({ requestId: id('Encrypt'), operation: 'encrypt' });
  expect(asked?.ms).toBeGreaterThanOrEqual(0);
  expect(lines).toContainEqual(expect.objectContaining({ ...ended, hsm: asked?.hsm }));
  // one HSM creates the key, and both store it
  const made = await eventually(async () => {
    const found = (await logged('--request', id('CreateKey'))).filter(({ name }) => name === 'hsm');
    return found.length < 3 ? undefined : found;
  }, 'the log lines of a key creation');
  const by = (wanted: string): (string | undefined)[] =>
    made.filter(({ operation }) => operation === wanted).map(({ hsm }) => hsm);
  expect(made).toHaveLength(3);
  expect(by('generate')).toHaveLength(1);
  const ids = (await daemon.hsms()).map((hsm) => hsm.id);
  expect(new Set(by('insert'))).toEqual(new Set(ids));
});

test('successful requests are not logged at level info', async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1, env: { KEYSPAN_LOG_LEVEL: 'info' } });
  const client = await daemon.client();
  await client.kms.createKey();
  const { stdout } = await keyspan(['logs', '--json'], { home: daemon.home.root });
  expect(stdout.toString()).toContain('the daemon is ready');
  expect(stdout.toString()).not.toContain('requestId');
});

test('the daemon and its HSMs rotate full logs, and the older files are shown', async () => {
  const daemon = DaemonFixture.ofTest();
  const { id } = (await daemon.up({ hsms: 1, port: 0 })).cluster.hsms[0] ?? expect.unreachable();
  await daemon.down();
  const logs = [daemon.home.daemonLog, join(daemon.home.logs, `${id}.log`)];
  const filler = `${'x'.repeat(1_023)}\n`.repeat(LIMITS.log_file_max_bytes / 1_024);
  for (const path of logs) appendFileSync(path, `an old line\n${filler}`);
  await daemon.up({ port: 0, env: { KEYSPAN_LOG_LEVEL: 'debug' } });
  await (await daemon.client()).kms.createKey();
  for (const path of logs) await expect.poll(() => statSync(path).size).toBeLessThan(1 << 20);
  const count = async (text: string): Promise<number> => {
    const { stdout } = await keyspan(['logs', '--request', text], { home: daemon.home.root });
    return stdout.toString().split(text).length - 1;
  };
  expect([await count('an old line'), await count('the daemon is ready')]).toEqual([2, 2]);
  await daemon.down();
  expect(removeHome(daemon.home)).toEqual([]);
});
