// The module on the daemon's TCP port, over loopback.
// @module-tag linux
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { readVersion } from '../../../src/core/package-file.js';
import { CKM, CKR } from '../../../src/core/pkcs11.js';
import { listen } from '../../../src/core/network/server.js';
import { P11_CALLS } from '../../../src/protocol/p11/calls.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { DaemonFixture, signal } from '../../support/daemon/daemon-fixture.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { aesKey, P11Fixture } from '../../support/pkcs11/p11-fixture.js';
import { ModulePrograms, RunningProgram, type Ended } from '../../support/pkcs11/p11-module.js';
import { greetPort, SECRET } from '../../support/pkcs11/p11-port.js';

const programs = new ModulePrograms();
const module = join(programs.folder, 'module.so');
/** what the scenario `calls` prints if both calls return CKR_DEVICE_ERROR */
const BOTH_FAIL = '30 30\n';

/** Lets the daemon's idle limit expire at each SIGUSR2. */
const EXPIRE_IDLE_LIMIT = `
  const { prototype } = require('node:net').Socket;
  const { setTimeout } = prototype;
  prototype.setTimeout = function (ms, ...rest) {
    if (ms === ${LIMITS.p11_port_idle_ms}) process.once('SIGUSR2', () => this.emit('timeout'));
    return setTimeout.call(this, ms, ...rest);
  };`;

let fixture: P11Fixture;
let driver: string;
let aws: string;
let address: string;
let port: number;

beforeAll(async () => {
  const preload = join(programs.folder, 'preload.cjs');
  writeFileSync(preload, EXPIRE_IDLE_LIMIT);
  const env = { KEYSPAN_PKCS11_SECRET: SECRET, NODE_OPTIONS: `--require ${preload}` };
  fixture = await P11Fixture.start({ hsms: 1, pkcs11Port: 0, env });
  ({ aws, pkcs11Address: address = '' } = (await fixture.daemon.status()).endpoints);
  port = Number(address.split(':')[1]);
  const download = await fetch(`${aws}/public/libkeyspan_pkcs11-glibc.so`);
  writeFileSync(module, Buffer.from(await download.arrayBuffer()));
  driver = await programs.program('driver', { isSanitized: false });
});

afterAll(async () => {
  programs[Symbol.dispose]();
  await fixture[Symbol.asyncDispose]();
});

function run(scenario: string, env: Record<string, string> = {}, path = module): Promise<Ended> {
  const variables = { KEYSPAN_PKCS11_ADDRESS: address, KEYSPAN_PKCS11_SECRET: SECRET, ...env };
  // one pipe keeps the module's messages and the application's output in order
  const words = ['sh', '-c', 'exec "$0" "$@" 2>&1', driver, path, scenario, fixture.pin, '0'];
  return new RunningProgram(words, variables).ended;
}

const explained = (at: string, reason: string): string =>
  `Keyspan's PKCS #11 module cannot use ${at}: ${reason}.\n`;

test('an application signs with the downloaded module, in threads and after fork', async () => {
  expect(address).toMatch(/^127\.0\.0\.1:\d+$/);
  expect(await run('threads')).toEqual({ code: 0, output: 'signing\n' });
  const byName = { KEYSPAN_PKCS11_ADDRESS: `localhost:${port}` };
  expect(await run('fork', byName)).toEqual({ code: 0, output: '' });
});

test('a wrong secret is explained once on each side, and the socket is not tried', async () => {
  const env = { KEYSPAN_PKCS11_SECRET: 'guess', KEYSPAN_PKCS11_SOCKET: fixture.socket };
  const reason = "the application's KEYSPAN_PKCS11_SECRET differs from the installation's";
  expect((await run('calls', env)).output).toBe(explained(address, reason) + BOTH_FAIL);
  // an error is clearer than an empty list of slots
  expect((await run('slots', env)).output).toContain('is 0x30, not 0x0');
  await expect.poll(() => fixture.daemon.log()).toContain(reason);
  const shown = fixture.daemon.log() + JSON.stringify(await fixture.daemon.status());
  expect(shown).not.toContain(SECRET);
});

test('a module of another version is explained on each side', async () => {
  const [own, other] = [readVersion(), readVersion().replaceAll(/\d/g, '9')];
  const path = join(programs.folder, 'other.so');
  writeFileSync(path, readFileSync(module, 'latin1').replaceAll(own, other), 'latin1');
  const reason = `the module is from Keyspan ${other}, but the installation runs ${own}`;
  expect((await run('calls', {}, path)).output).toContain(reason);
  await expect.poll(() => fixture.daemon.log()).toContain(reason);
});

test('a malformed address or secret, another server and a silent one are explained', async () => {
  const tell = async (at: string): Promise<string> =>
    (await run('calls', { KEYSPAN_PKCS11_ADDRESS: at })).output;
  const format = 'KEYSPAN_PKCS11_ADDRESS must be HOST:PORT or [IPV6]:PORT';
  for (const at of ['localhost', 'localhost:', ':1', `::1:${port}`, `tcp://${address}`]) {
    expect(await tell(at)).toBe(explained(at, format) + BOTH_FAIL);
  }
  expect(await tell(`127.0.0.1:${port + 65_536}`)).toContain(format);
  expect(await tell(new URL(aws).host)).toContain('another server answered');
  const { output } = await run('calls', { KEYSPAN_PKCS11_SECRET: `${SECRET}\n` });
  expect(output).toContain('KEYSPAN_PKCS11_SECRET contains a line break');

  // as Docker's proxy does while its container starts
  const proxy = createServer((socket) => socket.destroy());
  onTestFinished(() => void proxy.close());
  await listen(proxy, { host: '127.0.0.1', port: 0 });
  const at = `127.0.0.1:${(proxy.address() as { port: number }).port}`;
  const slots = await run('slots', { KEYSPAN_PKCS11_ADDRESS: at });
  expect(slots.output).toBe(`${explained(at, 'the server did not answer')}0\n`);
});

test("the port does not give out an HSM's socket", async () => {
  const requestDirectUse = async (client: P11Client): Promise<number> => {
    const session = await client.open((await client.slots())[0] ?? 0);
    await client.login(session, fixture.pin);
    const [key] = await client.call('C_CreateObject', [session, aesKey(Buffer.alloc(32, 1))]);
    return await client.code('C_DirectUse', [
      session,
      P11_CALLS.C_EncryptInit.id,
      CKM.AES_ECB,
      key,
    ]);
  };
  const remote = await P11Client.over((await greetPort(port)).socket, { offer: P11_DIALECT });
  expect(await requestDirectUse(await fixture.connect(P11_DIALECT))).toBe(CKR.OK);
  expect(await requestDirectUse(remote)).toBe(CKR.FUNCTION_REJECTED);
});

test('the idle limit spares an application that has a session', async () => {
  const open = async (): Promise<P11Client> => await P11Client.over((await greetPort(port)).socket);
  const [busy, empty] = [await open(), await open()];
  const session = await busy.open((await busy.slots())[0] ?? 0);
  await busy.login(session, fixture.pin);
  signal(fixture.daemon.pid, 'SIGUSR2');
  await expect.poll(() => empty.ended).toBe(true);
  await busy.call('C_Logout', [session]);
});

test('a start that would expose the port without a secret is refused', async () => {
  const start = DaemonFixture.ofTest().launch({ pkcs11Port: 0, bind: '0.0.0.0' });
  await expect(start).rejects.toThrow(/needs a secret\. Set KEYSPAN_PKCS11_SECRET/);
});
