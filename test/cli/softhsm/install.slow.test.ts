// @module-tag long
import { execFileSync, spawnSync } from 'node:child_process';
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { waitForExit } from '../../../src/installation/daemon-process.js';
import { findHome } from '../../../src/home/find-home.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { keyspan } from '../../support/daemon/command.js';
import { listCallers, prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** These tests never touch the machine's own library: each has a copy under a prefix. */
function newPrefix(): { prefix: string; library: string } {
  const prefix = realpathSync(temporaryDirectory());
  const library = join(prefix, 'usr/lib/softhsm/libsofthsm2.so');
  mkdirSync(dirname(library), { recursive: true });
  return { prefix, library };
}

async function softhsm(verb: string, prefix: string): Promise<string> {
  const { code, stderr } = await keyspan(['softhsm', verb, '--prefix', prefix]);
  return code === 0 ? 'done' : stderr;
}

test('the installed library finds a running installation without variables, or is SoftHSM2', async () => {
  const { prefix, library } = newPrefix();
  copyFileSync(findModuleLibrary(), library);
  expect(await softhsm('install', prefix)).toBe('done');
  const env = { PATH: process.env['PATH'], ...prepareToken(prefix) };
  const words = ['--module', library, '-L'];
  const listAlone = (): string => execFileSync('pkcs11-tool', words, { env }).toString();
  expect(listAlone()).toContain('prepared');

  const options = { home: join(prefix, 'home'), env: { KEYSPAN_HSM_MODULE: library } };
  const up = (...flags: string[]): Promise<unknown> =>
    keyspan(['up', '--detach', '--hsms', '1', '--port', '0', ...flags], options);
  const callers = (): Promise<string[]> =>
    listCallers(options.home, ['pkcs11-tool', ...words], env);
  const diagnose = async (): Promise<string> =>
    (await keyspan(['doctor'], options)).stdout.toString();
  onTestFinished(async () => void (await keyspan(['down', '--delete'], options)));
  await up('--softhsm');
  expect(await callers()).toEqual(['pkcs11-tool']);
  expect(await diagnose()).toContain(`module is ${library}.real`);

  appendFileSync(`${library}.keyspan-module`, 'older');
  expect(await diagnose()).toContain('from another version');
  expect(await softhsm('install', prefix)).toBe('done');
  expect(await diagnose()).toContain(`Keyspan is installed as ${library}\n`);

  // a killed daemon leaves its registration, and the next one has the same socket
  const { pid } = await callOperator(findHome(options.home), 'Status');
  process.kill(pid, 'SIGKILL');
  await waitForExit(pid, 30_000);
  // its socket stays open until its last thread has exited too
  await expect.poll(listAlone).toContain('prepared');
  await up();
  expect(await callers()).toEqual([]);

  expect(await softhsm('uninstall', prefix)).toBe('done');
  expect(readdirSync(dirname(library))).toEqual(['libsofthsm2.so']);
  expect(readFileSync(library).equals(readFileSync(findModuleLibrary()))).toBe(true);
}, 120_000);

test('it exports the functions that SoftHSM2 exports', async () => {
  const { prefix, library } = newPrefix();
  copyFileSync(findModuleLibrary(), library);
  const list = (): unknown =>
    spawnSync('nm', ['-D', '--defined-only', library])
      .stdout.toString()
      .match(/\bC_\w+/g);
  const real = list();
  expect(real).toContain('C_Sign');
  expect(await softhsm('install', prefix)).toBe('done');
  expect(list()).toEqual(real);
});

test('install names the variable that a prefix needs, and uninstall warns of a lost library', async () => {
  const { prefix, library } = newPrefix();
  copyFileSync(findModuleLibrary(), library);
  const installed = await keyspan(['softhsm', 'install', '--prefix', prefix]);
  expect(installed.stdout.toString()).toContain(`--softhsm and KEYSPAN_HSM_MODULE=${library},`);
  rmSync(`${library}.real`);
  const { code, stderr } = await keyspan(['softhsm', 'uninstall', '--prefix', prefix]);
  expect(code).toBe(0);
  expect(stderr).toContain(`Warning: ${library}.real is missing`);
  expect(readdirSync(dirname(library))).toEqual([]);
});

test("it leaves alone what is not SoftHSM2's or Keyspan's, or is outside the prefix", async () => {
  const { prefix, library } = newPrefix();
  expect(await softhsm('install', prefix)).toContain('has no SoftHSM2 library');
  writeFileSync(library, 'another library');
  expect(await softhsm('install', prefix)).toContain("is not SoftHSM2's library");
  copyFileSync(findModuleLibrary(), library);
  writeFileSync(`${library}.real`, 'a backup');
  expect(await softhsm('install', prefix)).toContain('would be overwritten');
  expect(await softhsm('uninstall', prefix)).toContain('Keyspan is not installed');
  const other = newPrefix();
  symlinkSync(library, other.library);
  expect(await softhsm('install', other.prefix)).toContain('outside --prefix');
  expect(readdirSync(dirname(library))).toEqual(['libsofthsm2.so', 'libsofthsm2.so.real']);
});
