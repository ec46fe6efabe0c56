import { spawnSync } from 'node:child_process';
import { chmodSync, copyFileSync, existsSync, mkdtempSync, readdirSync } from 'node:fs';
import { rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { diagnose } from '../../../src/cli/pkcs11/doctor.js';
import { formatSocketAddress, applicationSocket } from '../../../src/native-files/client-module.js';
import { applicationModule } from '../../../src/native-files/own-module.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';

const isRoot = process.getuid?.() === 0;
/** a group that the daemon is allowed to assign files to */
const group = isRoot ? 54_321 : (process.getgid?.() ?? 0);
const STRANGER = 54_322;

const GREET = `
  const socket = require('node:net').createConnection(process.argv[1]);
  socket.on('error', ({ code }) => console.log(code));
  socket.on('data', () => { console.log('lets in'); socket.destroy(); });
  socket.write(Buffer.of(0));`;

/** Connects to a socket from another user's process, and returns the outcome. */
function connectAsStranger(socket: string, of: { readonly gid: number }): string {
  const options = { uid: STRANGER, gid: of.gid, cwd: '/', encoding: 'utf8' } as const;
  return spawnSync(process.execPath, ['-e', GREET, socket], options).stdout.trim();
}

test('a group can use the PKCS #11 socket, and nothing else', async () => {
  await using daemon = DaemonFixture.prepare();
  const { home } = daemon;
  const { endpoints } = await daemon.up({ hsms: 1, pkcs11Group: String(group) });
  const { pkcs11: socket } = endpoints;
  expect([applicationSocket(home), dirname(socket)]).toEqual([
    socket,
    expect.not.stringContaining(home.runtime) as string,
  ]);
  expect(statSync(socket)).toMatchObject({ gid: group });
  expect(statSync(socket).mode & 0o777).toBe(0o660);
  expect(statSync(dirname(socket)).mode & 0o777).toBe(0o710);
  expect(statSync(home.runtime).mode & 0o777).toBe(0o700);
  // the original address still works for the daemon's own user
  expect(await (await P11Client.connect(home.pkcs11Socket)).slots()).toHaveLength(1);
  const [, found, address] = await diagnose(home, {
    P11_KIT_SERVER_ADDRESS: formatSocketAddress(socket),
  });
  expect(found?.what).toBe(`${socket} is accessible to you and group ${group}, and responds`);
  expect(address?.isFine).toBe(true);

  await daemon.down();
  expect(existsSync(dirname(socket))).toBe(false);
});

test('an unknown group is refused before anything is created', async () => {
  await using daemon = DaemonFixture.prepare();
  const starting = daemon.up({ hsms: 1, pkcs11Group: 'no-such-group' });
  await expect(starting).rejects.toMatchObject({
    code: 'KeyspanConfig',
    message: expect.stringContaining('to the group no-such-group') as string,
  });
  expect(readdirSync(daemon.home.hsms)).toEqual([]);
  writeFileSync(daemon.home.config, 'pkcs11Group: -x\n');
  await expect(daemon.up()).rejects.toThrow('pkcs11Group must be the name or number of a group');
});

test('another user gets in only as a member of the group, and only there', async ({ skip }) => {
  if (!isRoot) skip('it needs root to act as another user');
  await using daemon = DaemonFixture.prepare();
  const { endpoints } = await daemon.up({ hsms: 1, pkcs11Group: String(group) });
  expect(connectAsStranger(endpoints.pkcs11, { gid: group })).toBe('lets in');
  expect(connectAsStranger(endpoints.pkcs11, { gid: STRANGER })).toBe('EACCES');
  for (const path of [daemon.home.operatorSocket, daemon.home.pkcs11Socket]) {
    expect(connectAsStranger(path, { gid: group })).toBe('EACCES');
  }
});

test('the module names --pkcs11-group to another user, once', async ({ skip }) => {
  if (!isRoot) skip('it needs root to act as another user');
  await using daemon = DaemonFixture.prepare();
  const { endpoints } = await daemon.up({ hsms: 1, pkcs11Group: String(group) });
  const folder = mkdtempSync('/tmp/keyspan-module-');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const module = join(folder, 'module.so');
  copyFileSync((await applicationModule()).path, module);
  for (const path of [folder, module]) chmodSync(path, 0o755);
  const listSlots = (gid: number, socket = endpoints.pkcs11) => {
    const env = { PATH: process.env['PATH'], KEYSPAN_PKCS11_SOCKET: socket };
    const options = { uid: STRANGER, gid, cwd: '/', env, encoding: 'utf8' } as const;
    const words = ['-c', 'exec pkcs11-tool --module "$0" --list-slots', module];
    const { stdout, stderr } = spawnSync('/bin/sh', words, options);
    return [stdout.includes('token label'), stderr.match(/--pkcs11-group/g)?.length ?? 0];
  };
  expect(listSlots(STRANGER)).toEqual([false, 1]);
  expect(listSlots(group)).toEqual([true, 0]);
  expect(listSlots(STRANGER, join(folder, 'missing.sock'))).toEqual([false, 0]);
});
