// @module-tag valgrind
import { createHash, createPublicKey, verify } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import pkcs11 from 'pkcs11js';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fetchMetrics } from '../../../src/installation/operator-client.js';
import { TIMEOUT_ADVICE } from '../../../src/core/limits/timeouts.js';
import { CKA, CKF, CKM, CKU } from '../../../src/core/pkcs11.js';
import type { P11Values } from '../../../src/protocol/p11/calls.js';
import { writeReply } from '../../../src/protocol/p11/codec.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { signal } from '../../support/daemon/daemon-fixture.js';
import { P11Fixture } from '../../support/pkcs11/p11-fixture.js';
import { ModulePrograms, RunningProgram, type Ended } from '../../support/pkcs11/p11-module.js';

const programs = new ModulePrograms();
/** relative to the folder in which the applications run */
const CONFIGURATION = 'pkcs11.conf';
const configuration = join(programs.folder, CONFIGURATION);
/** long enough for a request to wait until an HSM has restarted on a busy machine */
const CALL_TIMEOUT_MS = 15_000;
const VALGRIND = ['valgrind', '-q', '--error-exitcode=9'];
const GOOD: Ended = { code: 0, output: '' };

let fixture: P11Fixture;
let plain: string;
let sanitized: string;
let driver: string;
let plainDriver: string;

beforeAll(async () => {
  [fixture, plain, sanitized] = await Promise.all([
    P11Fixture.start({ hsms: 2 }),
    programs.module(),
    programs.sanitizedModule([
      `-DCONFIGURATION="${CONFIGURATION}"`,
      `-DCALL_TIMEOUT_MS=${CALL_TIMEOUT_MS}`,
    ]),
  ]);
  driver = await programs.program('driver');
  plainDriver = await programs.program('driver', { isSanitized: false });
});

afterAll(async () => {
  programs[Symbol.dispose]();
  await fixture[Symbol.asyncDispose]();
});

const sha256 = (data: Uint8Array): string => createHash('sha256').update(data).digest('hex');

/** Starts an application. By default it connects to the daemon's socket. */
const start = (
  scenario: string,
  more = '',
  env: Readonly<Record<string, string>> = { KEYSPAN_PKCS11_SOCKET: fixture.socket },
): RunningProgram =>
  new RunningProgram([driver, sanitized, scenario, fixture.pin, more], env, programs.folder);

/** The total number of operations that all HSMs have performed. */
async function operations(): Promise<number> {
  const text = await fetchMetrics(fixture.daemon.home);
  const counts = text.matchAll(/^keyspan_hsm_operations_total\{.*\} (\d+)$/gm);
  return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
}

describe('an application', () => {
  test('signs through pkcs11js, which does not request locking', () => {
    process.env['KEYSPAN_PKCS11_SOCKET'] = fixture.socket;
    const module = new pkcs11.PKCS11();
    module.load(plain);
    module.C_Initialize();
    const [slot = Buffer.alloc(0)] = module.C_GetSlotList(true);
    const session = module.C_OpenSession(slot, CKF.SERIAL_SESSION | CKF.RW_SESSION);
    module.C_Login(session, CKU.USER, fixture.pin);
    const { publicKey, privateKey } = module.C_GenerateKeyPair(
      session,
      { mechanism: CKM.RSA_PKCS_KEY_PAIR_GEN },
      [{ type: CKA.MODULUS_BITS, value: 2_048 }],
      [{ type: CKA.SIGN, value: true }],
    );
    const read = [{ type: CKA.MODULUS }, { type: CKA.PUBLIC_EXPONENT }];
    const [n, e] = module
      .C_GetAttributeValue(session, publicKey, read)
      .map(({ value }) => value.toString('base64url'));
    const key = createPublicKey({ key: { kty: 'RSA', n, e }, format: 'jwk' });
    const data = Buffer.from('an order of ten');
    const mechanism = { mechanism: CKM.SHA256_RSA_PKCS };
    // the second and third time, the key and the mechanism are known
    for (let i = 0; i < 3; i += 1) {
      module.C_SignInit(session, mechanism, privateKey);
      expect(verify('sha256', data, key, module.C_Sign(session, data, Buffer.alloc(256)))).toBe(
        true,
      );
    }
    module.C_SignInit(session, mechanism, privateKey);
    expect(() => module.C_SignInit(session, mechanism, privateKey)).toThrow('OPERATION_ACTIVE');
    module.C_DestroyObject(session, privateKey);
    expect(() => module.C_Sign(session, data, Buffer.alloc(256))).toThrow('KEY_HANDLE_INVALID');
    expect(() => module.C_SignInit(session, mechanism, privateKey)).toThrow('KEY_HANDLE_INVALID');
    module.C_Finalize();
    module.close();
  });

  test('may initialize the module with any options, and more than once', async () => {
    expect(await start('initialize').ended).toEqual(GOOD);
  });

  test('finds the function lists of versions 2.40 and 3.0', async () => {
    expect(await start('interfaces').ended).toEqual(GOOD);
  });

  test('sees the operation states that the standard describes', async () => {
    expect(await start('operations').ended).toEqual(GOOD);
  });

  test('may call from many threads, while an HSM dies', async () => {
    const running = start('threads', '1500');
    await running.says('signing');
    const [victim] = await fixture.daemon.hsms();
    signal(victim?.pid, 'SIGKILL');
    expect(await running.ended).toEqual({ code: 0, output: 'signing\n' });
    await fixture.daemon.allActive();
  });

  test('keeps using its HSM while the daemon hangs, and fails over when that HSM hangs', async () => {
    const before = await operations();
    const running = start('counting');
    const more = async (): Promise<void> => {
      // wait for two lines, because the first may have been nearly due already
      for (let i = 0; i < 2; i += 1) await running.saysMore();
    };
    // by then, each key has been used often enough to go directly to an HSM
    await more();
    await more();
    signal(fixture.daemon.pid, 'SIGSTOP');
    await more();
    signal(fixture.daemon.pid, 'SIGCONT');
    for (const { pid } of await fixture.daemon.hsms()) {
      signal(pid, 'SIGSTOP');
      await more();
      signal(pid, 'SIGCONT');
      await fixture.daemon.allActive();
    }
    running.signal('SIGTERM');
    const { code, output } = await running.ended;
    expect({ code, output: output.replaceAll('a hundred\n', '') }).toEqual(GOOD);
    // the daemon's metrics include operations that bypassed it
    const hundreds = output.split('\n').length - 2;
    expect((await operations()) - before).toBeGreaterThan(100 * hundreds);
  });

  test('can use triple DES, and gets the same ML-DSA signatures as OpenSSL, even while an HSM dies', async () => {
    const vectors = JSON.parse(readFileSync('test/vectors/post-quantum.json', 'utf8')) as {
      mlDsa: { ML_DSA_44: { withContext: string; hashed: string } };
    };
    const { withContext, hashed } = vectors.mlDsa.ML_DSA_44;
    const words = [await programs.program('mechanisms'), sanitized, fixture.pin];
    const running = new RunningProgram(words, { KEYSPAN_PKCS11_SOCKET: fixture.socket });
    await running.says('killing');
    const [victim] = await fixture.daemon.hsms();
    signal(victim?.pid, 'SIGKILL');
    const { code, output } = await running.ended;
    // compare signatures by their hashes, because they are long
    const said = output
      .split('\n')
      .map((line) => (line.length < 1_000 ? line : sha256(Buffer.from(line, 'hex'))));
    expect({ code, said }).toEqual({ code: 0, said: [withContext, hashed, 'killing', ''] });
    await fixture.daemon.allActive();
  });

  test('may fork, with or without C_Initialize in the child', async () => {
    expect(await start('fork').ended).toEqual(GOOD);
  });

  test('may fork while its threads are making calls', async () => {
    // a child can inherit AddressSanitizer's allocator locked, so valgrind checks the memory
    const words = [plainDriver, plain, 'busy-fork', fixture.pin, ''];
    const env = { KEYSPAN_PKCS11_SOCKET: fixture.socket };
    expect(await new RunningProgram(words, env).ended).toEqual(GOOD);
    if (process.platform !== 'linux') return;
    expect(await new RunningProgram([...VALGRIND, ...words], env).ended).toEqual(GOOD);
  });

  test('may have two modules, one of them with RTLD_DEEPBIND', async () => {
    const copy = join(programs.folder, 'copy.so');
    copyFileSync(plain, copy);
    const env = { KEYSPAN_PKCS11_SOCKET: fixture.socket };
    const words = [plainDriver, plain, 'copies', fixture.pin, copy];
    expect(await new RunningProgram(words, env).ended).toEqual(GOOD);
  });

  test('gains no thread and less than a megabyte of memory', async () => {
    const env = { KEYSPAN_PKCS11_SOCKET: fixture.socket };
    const words = [plainDriver, plain, 'size', fixture.pin, ''];
    expect(await new RunningProgram(words, env).ended).toEqual(GOOD);
  });

  test('has no errors or leaks under valgrind', { tags: 'linux' }, async () => {
    const env = { KEYSPAN_PKCS11_SOCKET: fixture.socket };
    const words = [
      ...VALGRIND,
      '--leak-check=full',
      plainDriver,
      plain,
      'threads',
      fixture.pin,
      '0',
    ];
    const { code, output } = await new RunningProgram(words, env).ended;
    expect({ code, output }).toEqual({ code: 0, output: 'signing\n' });
  });

  test('reconnects to a daemon that was killed and restarted, and keeps its sessions and keys', async () => {
    const running = start('loss');
    await running.says('signing');
    await fixture.daemon.kill();
    await running.says('lost');
    await fixture.daemon.up({ hsms: 2 });
    expect(await running.ended).toEqual({ code: 0, output: 'signing\nlost\n' });
  });
});

describe('the daemon', () => {
  const slots = async (env: Readonly<Record<string, string>>): Promise<string> =>
    (await start('slots', '', env).ended).output;

  test("is found through its socket, its home, the user's default home, or the configuration file", async () => {
    const { root } = fixture.daemon.home;
    expect(await slots({ KEYSPAN_PKCS11_SOCKET: fixture.socket })).toBe('1\n');
    expect(await slots({ KEYSPAN_HOME: root })).toBe('1\n');
    expect(await slots({ KEYSPAN_HOME: programs.folder })).toBe('0\n');
    const home = join(programs.folder, 'home');
    mkdirSync(home);
    expect(await slots({ HOME: home })).toBe('0\n');
    symlinkSync(root, join(home, '.keyspan'));
    expect(await slots({ HOME: home })).toBe('1\n');
    writeFileSync(configuration, `# of this machine\nsocket = ${fixture.socket}  \n`);
    expect(await slots({})).toBe('1\n');
    expect(await slots({ KEYSPAN_HOME: programs.folder })).toBe('0\n');
    rmSync(configuration);
    expect(await slots({})).toBe('0\n');
  });
});

/** The reply to the greeting, followed by the reply to C_Initialize. */
const HELLO = Buffer.from('4b0000000100000000000000080000000100000000', 'hex');

/**
 * Runs an application that makes two calls to a mock server, and returns its result. `message`
 * counts from 0.
 */
async function callMockServer(
  answer: (socket: Socket, request: Buffer, message: number) => void,
  env: Readonly<Record<string, string>> = {},
): Promise<Ended> {
  const path = join(programs.folder, 'server.sock');
  let messages = 0;
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (request) => {
      messages += 1;
      answer(socket, request, messages - 1);
    });
  });
  await new Promise<void>((resolve) => server.listen(path, resolve));
  try {
    return await start('calls', '', { KEYSPAN_PKCS11_SOCKET: path, ...env }).ended;
  } finally {
    server.close();
  }
}

describe('another server', () => {
  const DEVICE_ERROR = '30';

  test("is refused if it is p11-kit's or does not respond", async () => {
    const both = { code: 0, output: `${DEVICE_ERROR} ${DEVICE_ERROR}\n` };
    expect(await callMockServer((socket) => socket.write(Buffer.of(2)))).toEqual(both);
    const silent = await callMockServer(() => undefined, { KEYSPAN_TIMEOUT_FACTOR: '0.01' });
    expect(silent.output).toContain(`not established within 0.15 s. ${TIMEOUT_ADVICE}\n`);
    expect(silent.output).toContain(both.output);
  });

  test('that disconnects during a call, or never replies, fails only that call', async () => {
    const version = { major: 1, minor: 0 };
    const info: P11Values<'C_GetSlotInfo'> = ['a slot', 'a maker', 1, version, version];
    const serve = (fail: (socket: Socket) => void) =>
      callMockServer((socket, request, message) => {
        if (message % 2 === 0) socket.write(HELLO);
        else if (message === 1) fail(socket);
        else socket.write(writeReply(request.readUInt32BE(0), 'C_GetSlotInfo', info, P11_DIALECT));
      });
    const first = { code: 0, output: `${DEVICE_ERROR} 0\n` };
    expect(await serve((socket) => socket.destroy())).toEqual(first);
    const { output } = await serve(() => undefined);
    expect(output).toContain(`did not answer a call within 15 s. ${TIMEOUT_ADVICE}
`);
    expect(output).toContain(first.output);
  });
});
