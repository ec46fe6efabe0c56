// @module-tag p11-kit
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { TOOLS } from '../../../src/cli/pkcs11/configuration.js';
import { diagnose } from '../../../src/cli/pkcs11/doctor.js';
import {
  formatSocketAddress,
  clientVersion,
  findClientModule,
  findModuleFile,
  refersToSocket,
} from '../../../src/native-files/client-module.js';
import { pipeLocal } from '../../../src/cloudhsm-client/bridge/stdio.js';
import { findHome } from '../../../src/home/find-home.js';
import { Duplex } from 'node:stream';
import { packageFile } from '../../../src/core/package-file.js';
import { keyspan, type Outcome } from '../../support/daemon/command.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { P11Fixture } from '../../support/pkcs11/p11-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

let fixture: P11Fixture;
let folder = '';
beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 2 });
  folder = mkdtempSync(join(tmpdir(), 'keyspan-p11-'));
});
afterAll(async () => {
  rmSync(folder, { recursive: true, force: true });
  await fixture[Symbol.asyncDispose]();
});

const run = (...words: string[]): Promise<Outcome> =>
  quickKeyspan(['pkcs11', ...words], { home: fixture.daemon.home.root });

describe('keyspan pkcs11 env', () => {
  test('prints the environment variables for applications in three formats', async () => {
    const printed = JSON.parse((await run('env', '--json')).stdout.toString()) as object;
    expect(printed).toEqual({
      P11_KIT_SERVER_ADDRESS: `unix:path=${fixture.socket}`,
      KEYSPAN_PKCS11_SOCKET: fixture.socket,
      KEYSPAN_PKCS11_MODULE: packageFile('dist/pkcs11-module/libkeyspan_pkcs11.so'),
      KEYSPAN_P11_PIN: fixture.pin,
      KEYSPAN_P11_TOKEN: (await fixture.daemon.status()).cluster.id,
      KEYSPAN_P11_SLOT: '1',
    });
    const stock = JSON.parse((await run('env', '--json', '--stock')).stdout.toString()) as object;
    expect(stock).toEqual({ ...printed, KEYSPAN_PKCS11_MODULE: findClientModule() });
    const lines = (await run('env')).stdout.toString();
    expect(lines).toContain(`export KEYSPAN_P11_PIN='${fixture.pin}'`);
    expect((await run('env', '--github')).stdout.toString()).toMatch(/^KEYSPAN_P11_PIN=/m);
    const all = await quickKeyspan(['env', '--json'], { home: fixture.daemon.home.root });
    expect(JSON.parse(all.stdout.toString())).toMatchObject(printed);
  });

  test('prints the variables for a forwarded socket without a daemon', async () => {
    const words = ['pkcs11', 'env', '--json', '--socket', '/run/p11.sock'];
    const { stdout } = await quickKeyspan(words, { home: join(folder, 'nobody') });
    expect(JSON.parse(stdout.toString())).toEqual({
      P11_KIT_SERVER_ADDRESS: 'unix:path=/run/p11.sock',
      KEYSPAN_PKCS11_SOCKET: '/run/p11.sock',
      KEYSPAN_PKCS11_MODULE: packageFile('dist/pkcs11-module/libkeyspan_pkcs11.so'),
    });
  });

  test('encodes special characters in an address', () => {
    expect(formatSocketAddress('/tmp/a b/é;x.sock')).toBe('unix:path=/tmp/a%20b/%C3%A9%3Bx.sock');
    expect(findClientModule([folder])).toBeUndefined();
  });
});

describe('keyspan pkcs11 config', () => {
  test.each(Object.keys(TOOLS))('writes the configuration of %s for this machine', async (tool) => {
    const printed = (await run('config', tool)).stdout.toString();
    expect(printed).not.toMatch(/@\w+@/);
    const hasSocket = tool === 'p11-kit' || tool === 'module';
    expect(printed).toContain(hasSocket ? fixture.socket : 'libkeyspan_pkcs11.so');
    const stock = (await run('config', tool, '--stock')).stdout.toString();
    expect(stock).toContain(hasSocket ? fixture.socket : (findClientModule() ?? ''));
    const file = join(folder, tool);
    await run('config', tool, '--out', file);
    expect(readFileSync(file, 'utf8').trimEnd()).toBe(printed.trimEnd());
  });

  test("gives p11-kit the module's path if the module can find the installation automatically", async () => {
    const home = join(folder, 'home');
    const env = { HOME: home };
    const words = ['pkcs11', 'config', 'p11-kit', '--home', join(home, '.keyspan')];
    const { stdout } = await keyspan(words, { env });
    expect(stdout.toString()).toMatch(/^module: \/.+\/libkeyspan_pkcs11\.so$/m);
  });

  test("writes Java's even if the daemon cannot be asked for its profile", async () => {
    const home = findHome(join(folder, 'unreachable'));
    mkdirSync(home.runtime, { recursive: true, mode: 0o700 });
    onTestFinished(() => rmSync(home.runtime, { recursive: true }));
    await using server = createServer((socket) => socket.destroy());
    await once(server.listen(home.operatorSocket), 'listening');
    const { stdout } = await keyspan(['pkcs11', 'config', 'java'], { home: home.root });
    expect(stdout.toString()).toContain('CKA_SENSITIVE = false');
  });

  test('refuses unknown tools', async () => {
    expect((await run('config', 'netscape')).code).toBe(252);
  });
});

describe('keyspan doctor', () => {
  const words = async (
    env: Readonly<Record<string, string>>,
    home = fixture.daemon.home,
  ): Promise<string[]> =>
    (await diagnose(home, env)).map(({ what, isFine }) => `${isFine ? 'ok' : 'wrong'} ${what}`);

  test('finds no problem in a working installation', async () => {
    const env = {
      P11_KIT_SERVER_ADDRESS: formatSocketAddress(fixture.socket),
      PATH: process.env['PATH'] ?? '',
    };
    const printed = await words(env);
    expect(printed.filter((one) => one.startsWith('wrong'))).toEqual([]);
    expect(printed[0]).toMatch(/^ok cluster-\w+ is a slot; 2 of 2 HSMs are active$/);
    expect(clientVersion()?.version).toMatch(/^\d+\.\d+\.\d+$/);
    const { home } = fixture.daemon;
    expect((await keyspan(['doctor', '--json'], { home: home.root, env })).code).toBe(0);
  });

  test('reports problems that affect applications', async () => {
    expect(await words({})).toContain('wrong P11_KIT_SERVER_ADDRESS is not set');
    const itself = { KEYSPAN_HOME: fixture.daemon.home.root };
    expect(await words(itself)).toContain("ok Keyspan's PKCS #11 module finds this installation");
    const given = { KEYSPAN_PKCS11_SOCKET: fixture.socket };
    expect(await words(given)).toContain('ok KEYSPAN_PKCS11_SOCKET refers to this installation');
    const elsewhere = { P11_KIT_SERVER_ADDRESS: 'unix:path=/elsewhere' };
    expect(await words(elsewhere)).toContain(
      'wrong P11_KIT_SERVER_ADDRESS is unix:path=/elsewhere',
    );
    const empty = findHome(join(folder, 'nobody'));
    const printed = await words({}, empty);
    expect(printed[0]).toBe('wrong no daemon is running');
    expect(printed[1]).toBe(`wrong ${empty.pkcs11Socket} does not exist`);
    const long = { ...empty, pkcs11Socket: `/tmp/${'x'.repeat(120)}` };
    expect((await words({}, long))[1]).toMatch(/is too long for a socket$/);
    const open = { ...empty, pkcs11Socket: join(folder, 'open.sock') };
    writeFileSync(open.pkcs11Socket, '');
    chmodSync(open.pkcs11Socket, 0o666);
    expect((await words({}, open))[1]).toBe(`wrong other users can open ${open.pkcs11Socket}`);
    chmodSync(open.pkcs11Socket, 0o600);
    expect((await words({}, open))[1]).toBe(`wrong nothing responds on ${open.pkcs11Socket}`);
    expect((await quickKeyspan(['pkcs11', 'doctor'], { home: empty.root })).code).toBe(1);
  });
});

describe("the socket's address", () => {
  test('is recognized in any notation', () => {
    const socket = "/run/a b/p11's.sock";
    for (const [address, isThat] of [
      [formatSocketAddress(socket), true],
      [`unix:path=${socket}`, true],
      ['unix:path=/run/a%20b/p11%27s.sock', true],
      ['unix:path=/run/a', false],
      ['unix:path=%zz', false],
      ['vsock:cid=2;port=1', false],
    ] as const) {
      expect([address, refersToSocket(socket, address)]).toEqual([address, isThat]);
    }
  });

  test("is found in p11-kit's module files", () => {
    const modules = join(folder, 'modules');
    mkdirSync(modules);
    writeFileSync(join(modules, 'other.module'), 'remote: |keyspan pkcs11 stdio\n');
    writeFileSync(join(modules, 'ours.txt'), `remote: ${formatSocketAddress(fixture.socket)}\n`);
    const find = (): string | undefined =>
      findModuleFile(fixture.socket, [join(folder, 'nowhere'), modules]);
    expect(find()).toBeUndefined();
    const file = join(modules, 'ours.module');
    writeFileSync(file, `# ours\nremote: ${formatSocketAddress(fixture.socket)}\n`);
    expect(find()).toBe(file);
  });
});

describe('keyspan pkcs11 stdio', () => {
  test('keeps an application connected until it closes its input', async () => {
    const [input, output] = [new PassThrough(), new PassThrough()];
    const piped = pipeLocal(fixture.socket, { input, output });
    const client = await P11Client.over(Duplex.from({ readable: output, writable: input }));
    expect(await client.slots()).toHaveLength(1);
    input.end();
    await piped;
  });

  test('delivers responses even if the application closes its input immediately', async () => {
    const [input, output] = [new PassThrough(), new PassThrough()];
    const piped = pipeLocal(fixture.socket, { input, output });
    input.end(Buffer.of(2));
    await piped;
    expect(output.read()).toEqual(Buffer.of(2));
  });

  test('connects to the ENIs in the environment if no daemon is running', async () => {
    const { endpoints } = await fixture.daemon.status();
    const { customerCa, clientCertificate, clientKey } = fixture.daemon.home;
    const dead = 'wss://127.0.0.1:1/v1/us-east-1';
    const env = {
      KEYSPAN_ENDPOINTS: [dead, ...endpoints.websocket].join(','),
      KEYSPAN_CA: customerCa,
      KEYSPAN_CERTIFICATE: clientCertificate,
      KEYSPAN_PRIVATE_KEY: clientKey,
    };
    const options = { home: join(folder, 'nobody'), input: Buffer.of(1), env };
    const { code, stdout, stderr } = await keyspan(['pkcs11', 'stdio'], options);
    expect([code, stderr]).toEqual([0, '']);
    expect(stdout).toEqual(Buffer.of(1));
  });

  test('reports that no daemon is listening', async () => {
    const nowhere = keyspan(['pkcs11', 'stdio'], {
      home: join(folder, 'nobody'),
      env: { KEYSPAN_ENDPOINTS: '' },
    });
    const { code, stderr } = await nowhere;
    expect([code, stderr.includes('No daemon is listening')]).toEqual([255, true]);
    const words = ['pkcs11', 'stdio', '--endpoint', 'wss://127.0.0.1:1/v1/us-east-1'];
    const without = await keyspan(words, { home: folder, env: { KEYSPAN_CA: '' } });
    expect(without.code).not.toBe(0);
  });
});
