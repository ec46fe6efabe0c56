// @module-tag disk
import { spawn } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  readFileSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { serviceRecord } from '../../../src/audit/service-event.js';
import type { ChainReport } from '../../../src/cli/audit/audit-chain.js';
import { formatAuditLine } from '../../../src/terminal/audit-line.js';
import { packageFile } from '../../../src/core/package-file.js';
import type { Home } from '../../../src/core/home-paths.js';
import { findHome } from '../../../src/home/find-home.js';
import type { Outcome } from '../../support/daemon/command.js';
import { DaemonFixture, eventually } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

let daemon: DaemonFixture;
let KeyId: string;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1 });
  const client = await daemon.client();
  ({ KeyId = '' } = await client.kms.createKey());
  await client.kms.encrypt({ KeyId, Plaintext: Buffer.from('text') });
  const absent = client.kms.encrypt({ KeyId: 'alias/absent', Plaintext: Buffer.from('text') });
  await expect(absent).rejects.toThrow('alias/absent');
  // some tests copy the log's files
  expect(await daemon.auditLog()).toContain('NotFoundException');
});
afterAll(() => daemon[Symbol.asyncDispose]());

const tail = (...more: string[]): Promise<Outcome> =>
  quickKeyspan(['audit', 'tail', ...more], { home: daemon.home.root });
const splitLines = ({ stdout }: Outcome): string[] => stdout.toString().trimEnd().split('\n');
const verify = (home: Home, ...more: string[]): Promise<Outcome> =>
  quickKeyspan(['audit', 'verify', ...more], { home: home.root });

const login = (user: string, code?: string): string =>
  `${JSON.stringify({ time: '2026-01-01T00:00:00.000Z', event: 'user.login', user, code })}\n`;

/** Copies the log into a home that has no daemon. */
function copyOfLog(): { home: Home; path: string } {
  const home = findHome(join(temporaryDirectory(), 'home'));
  mkdirSync(home.root);
  cpSync(daemon.home.audit, home.audit, { recursive: true });
  return { home, path: join(home.audit, 'audit.jsonl') };
}

describe('audit tail', () => {
  test('shows caller, action and result', async () => {
    const { code, stdout } = await tail('--event', 'Encrypt');
    expect(code).toBe(0);
    const [allowed, refused] = stdout.toString().trimEnd().split('\n');
    const who = '\\d{12}:root  Encrypt';
    expect(allowed).toMatch(new RegExp(`^[\\dT:-]+Z  ${who}  key/${KeyId}  allowed  hsm-\\w+$`));
    expect(refused).toMatch(new RegExp(`^[\\dT:-]+Z  ${who}  NotFoundException$`));
  });

  test('filters by number of lines, event and key', async () => {
    expect(splitLines(await tail('-n', '2'))).toHaveLength(2);
    const about = splitLines(await tail('--key', KeyId, '--json'));
    const names = about.map((line) => (JSON.parse(line) as { eventName: string }).eventName);
    expect(names).toEqual(['CreateKey', 'Encrypt']);
    const started = splitLines(await tail('--event', 'daemon.step'));
    expect(started).toEqual([expect.stringContaining('daemon.step  step="started"')]);
    expect(splitLines(await tail('-n', '1000')).join('\n')).not.toContain('audit.seal');
    expect((await tail('-n', '0')).code).toBe(252);
  });

  test('an alias stands for its key, also without a daemon', async () => {
    const { kms } = await daemon.client();
    const { KeyId: other } = await kms.createKey();
    await kms.createAlias({ AliasName: 'alias/release', TargetKeyId: other });
    await kms.disableKey({ KeyId: other });
    const filter = ['--event', 'DisableKey', '--key'];
    await eventually(
      async () => (await tail(...filter, other)).stdout.length || undefined,
      'written',
    );
    for (const { root } of [daemon.home, copyOfLog().home]) {
      for (const alias of ['release', 'alias/release']) {
        const { stdout } = await quickKeyspan(['audit', 'tail', ...filter, alias], { home: root });
        expect(stdout.toString()).toContain(other);
      }
    }
  });

  test("an HSM's start is found by the name of its command", async () => {
    const [{ id }] = await daemon.hsms();
    await quickKeyspan(['hsm', 'start', id], { home: daemon.home.root });
    await eventually(
      async () => (await tail('--event', 'hsm start')).stdout.length || undefined,
      'found',
    );
    expect((await tail('--event', 'hsm run')).stdout.toString()).toBe('');
  });

  test('reads only the end of the log', async () => {
    const { home, path } = copyOfLog();
    appendFileSync(path, login('last'));
    // sparse, and larger than a buffer that Node.js reads a file into
    writeFileSync(join(home.audit, 'audit.1.jsonl'), '');
    truncateSync(join(home.audit, 'audit.1.jsonl'), 3 * 2 ** 30);
    const shown = await quickKeyspan(['audit', 'tail', '-n', '1'], { home: home.root });
    expect(splitLines(shown)).toEqual([expect.stringContaining('user="last"')]);
  });

  test('--errors shows failures with their messages, and -n counts only those', async () => {
    const { home, path } = copyOfLog();
    const errors = (...more: string[]): Promise<Outcome> =>
      quickKeyspan(['audit', 'tail', '--errors', ...more], { home: home.root });
    appendFileSync(path, login('mallory', 'HsmLoginFailed') + login('alice').repeat(30));
    expect(splitLines(await errors('-n', '2'))).toEqual([
      expect.stringMatching(/Encrypt {2}NotFoundException$/),
      expect.stringMatching(/^ {2}Alias .*alias\/absent is not found/),
      '',
      expect.stringContaining('user="mallory"'),
    ]);
    expect(splitLines(await errors('-n', '1', '--json'))).toEqual([
      login('mallory', 'HsmLoginFailed').trim(),
    ]);
    expect((await errors('--event', 'CreateKey')).stderr).toBe('No failed request was found.\n');
  });

  test('--errors --follow prints only the failures that come later', async () => {
    const { home, path } = copyOfLog();
    const args = ['audit', 'tail', '--errors', '-f', '--json', '--home', home.root];
    const child = spawn(process.execPath, [packageFile('dist/cli/keyspan.cjs'), ...args]);
    onTestFinished(() => void child.kill());
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    expect((await lines.next()).value).toContain('NotFoundException');
    appendFileSync(path, login('alice') + login('mallory', 'HsmLoginFailed'));
    expect((await lines.next()).value).toContain('mallory');
  });
});

describe('audit verify', () => {
  test("finds the daemon's newest seal in an intact log", async () => {
    const { code, stdout } = await verify(daemon.home);
    expect(stdout.toString()).toMatch(/^Intact: \d+ lines, numbers 1 to \d+\.\n/);
    expect(stdout.toString()).toContain("The log contains the daemon's newest seal.");
    expect(code).toBe(0);
    const report = JSON.parse((await verify(daemon.home, '--json')).stdout.toString()) as unknown;
    expect(report).toMatchObject({ whole: true, anchored: true, first: 1 });
  });

  test('names the first line where the chain breaks', async () => {
    const { home, path } = copyOfLog();
    expect((await verify(home)).stdout.toString()).toContain('No daemon is running');
    const text = readFileSync(path, 'utf8');
    writeFileSync(path, text.replace('"errorCode":"NotFoundException"', '"errorCode":"None"'));
    const { code, stdout } = await verify(home, '--json');
    expect(code).toBe(1);
    const report = JSON.parse(stdout.toString()) as ChainReport;
    expect(report.break).toMatchObject({ kind: 'altered', file: 'audit.jsonl' });
    const line = text.split('\n').findIndex((one) => one.includes('NotFoundException')) + 1;
    expect(report.break?.line).toBeLessThanOrEqual(line);
    expect(report.break?.lastLine ?? 0).toBeGreaterThanOrEqual(line);
    expect((await verify(home)).stdout.toString()).toMatch(/^BROKEN at lines? \d+/);
  });

  test('fails if there is no log', async () => {
    const home = findHome(join(temporaryDirectory(), 'home'));
    expect((await verify(home)).code).toBe(252);
    expect((await quickKeyspan(['audit', 'tail'], { home: home.root })).code).toBe(252);
  });
});

test('formats any line', () => {
  expect(formatAuditLine('{"time":"20')).toBe('{"time":"20');
  expect(formatAuditLine('{"time":"t","event":"hsm.state","hsm":"h","sequence":3}')).toBe(
    't  hsm.state  hsm="h"',
  );
  const key = { arn: 'arn:aws:kms:r:0:key/k', account: '0', region: 'r' };
  const rotated = `${serviceRecord({ action: 'RotateKey', key }, 't')}}`;
  expect(formatAuditLine(rotated)).toBe('t  AWS Internal  RotateKey  key/k');
});
