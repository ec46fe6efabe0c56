import { spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createConnection } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { openPkcs11Stream } from '../../../src/client/pkcs11-stream.js';
import { CKA, CKM, CKR, CKU } from '../../../src/core/pkcs11.js';
import { SOFTHSM_HANDSHAKE } from '../../../src/protocol/p11/softhsm-configuration.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { loadModuleProfile } from '../../../src/token/softhsm.js';
import { DaemonFixture, eventually } from '../../support/daemon/daemon-fixture.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { template, type OpenedSession } from '../../support/pkcs11/p11-fixture.js';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import {
  createAes,
  dataObject,
  findLabels,
  generateEc,
  listLabels,
  PIN,
  SO_PIN,
  SoftHsmFixture,
} from '../../support/pkcs11/softhsm-fixture.js';

const REAL = loadModuleProfile().library;
const programs = new ModulePrograms();
let fixture: SoftHsmFixture;
let ours: string;
beforeAll(async () => {
  [fixture, ours] = await Promise.all([
    SoftHsmFixture.start({ softhsm: true, faults: true, hsms: 2 }),
    programs.softHsmModule(),
  ]);
}, 120_000);
afterAll(async () => {
  programs[Symbol.dispose]();
  await fixture[Symbol.asyncDispose]();
});

/** A working directory with a configuration and an empty token directory. */
class Project {
  // `#` and `=` cannot appear in a setting
  readonly root = mkdtempSync(join(tmpdir(), 'keyspan-#='));
  readonly tokens = join(this.root, 'tokens');
  readonly text: string;
  /** with one character for each byte, like `text` */
  cwd = this.root;

  constructor(settings = '') {
    this.text = `directories.tokendir = tokens # relative\n${settings}`;
    mkdirSync(this.tokens);
    writeFileSync(join(this.root, 'softhsm2.conf'), this.text);
    onTestFinished(() => rmSync(this.root, { recursive: true }));
  }

  /** @returns the exit code and output */
  run(program: string, args: readonly string[], env: object = {}): string {
    const socket = fixture.daemon.home.pkcs11Socket;
    const { status, stdout, stderr } = spawnSync(program, args, {
      cwd: this.root,
      env: {
        PATH: process.env['PATH'],
        SOFTHSM2_CONF: 'softhsm2.conf',
        KEYSPAN_PKCS11_SOCKET: socket,
        ...env,
      },
      encoding: 'utf8',
    });
    return `${status} ${stdout}${stderr}`;
  }

  tool(module: string, args: string, env?: object): string {
    return this.run('pkcs11-tool', ['--module', module, ...args.split(' ')], env);
  }

  initToken(module: string, label = 'a'): this {
    const args = `--init-token --free --label ${label} --pin ${PIN} --so-pin ${SO_PIN}`;
    expect(this.run('softhsm2-util', ['--module', module, ...args.split(' ')])).toMatch(/^0 /);
    return this;
  }

  labels(module: string): string[] {
    return (this.tool(module, `--pin ${PIN} -O`).match(/(?<=^ {2}label: +'?)\w+/gm) ?? []).sort();
  }

  async connect(
    stream: Duplex = createConnection(fixture.daemon.home.pkcs11Socket),
  ): Promise<P11Client> {
    const client = await P11Client.over(stream, { offer: P11_DIALECT, initialize: false });
    onTestFinished(() => client.close());
    const handshake = [
      SOFTHSM_HANDSHAKE,
      randomUUID(),
      '',
      '22',
      this.cwd,
      'softhsm2.conf',
      this.text,
    ].join('\0');
    await client.call('C_Initialize', [Buffer.from(handshake, 'latin1'), 0, null]);
    return client;
  }

  async open(): Promise<OpenedSession> {
    const client = await this.connect();
    const [slot = 0] = await client.slots();
    const session = await client.open(slot);
    await client.login(session, PIN);
    return { client, slot, session };
  }
}

const lastReason = async (): Promise<string | undefined> =>
  (await fixture.operate('Pkcs11Refusals')).calls.at(-1)?.reason;

/** Finds the HSM that serves an application, from the trace of a refused call. */
async function findHost({ client, session }: OpenedSession): Promise<string> {
  await refusal(client.destroy(session, 0));
  return (await fixture.operate('Pkcs11Refusals')).calls.at(-1)?.hsm ?? '';
}

async function killHost(user: OpenedSession): Promise<void> {
  const id = await findHost(user);
  await fixture.operate('HsmKill', { id });
  onTestFinished(async () => void (await fixture.operate('HsmStart', { id })));
}

describe("a program that loads Keyspan in SoftHSM2's place", () => {
  test('sees the same library, slots, tokens and mechanisms, with its settings', () => {
    const project = new Project(
      'slots.removable = true\nslots.mechanisms = CKM_SHA256,CKM_AES_CBC',
    );
    project.initToken(REAL).initToken(ours, 'b');
    expect(project.tool(ours, '-I -L -M')).toBe(project.tool(REAL, '-I -L -M'));
    expect(project.tool(ours, '-M')).not.toContain('RSA');
  });

  test('can link to the same functions', () => {
    const list = (module: string): unknown =>
      new Project().run('nm', ['-D', '--defined-only', module]).match(/\bC_\w+/g);
    expect(list(ours)).toEqual(list(REAL));
  });

  test('shares its directory with SoftHSM2, which can copy and empty it', () => {
    const [project, copy] = [new Project().initToken(REAL), new Project()];
    const generate = `--pin ${PIN} --keygen --key-type AES:16 --label`;
    project.tool(REAL, `${generate} old`);
    cpSync(project.tokens, copy.tokens, { recursive: true });
    project.tool(ours, `${generate} new`);
    expect([project.labels(REAL), copy.labels(ours)]).toEqual([['new', 'old'], ['old']]);
    project.run('softhsm2-util', ['--module', ours, '--delete-token', '--token', 'a']);
    expect(readdirSync(project.tokens)).toEqual([]);
    expect(project.tool(ours, '-L')).toBe(project.tool(REAL, '-L'));
  });

  test('finds the objects in the order of their files, as SoftHSM2 reads them', async () => {
    const project = new Project().initToken(REAL);
    const writer = await project.open();
    for (const letter of 'abcdefgh')
      await writer.client.create(
        writer.session,
        dataObject(`label-${letter}`, { [CKA.PRIVATE]: false }),
      );
    const folder = join(project.tokens, readdirSync(project.tokens)[0] ?? '');
    const files = readdirSync(folder)
      .sort()
      .map((name) => readFileSync(join(folder, name), 'latin1'));
    await writer.client.close();
    // the first readers may get that order by chance, while the HSM's heap is still tidy
    for (let round = 0; round < 5; round += 1) {
      const reader = await project.open();
      expect(await findLabels(reader)).toEqual(files.join().match(/label-[a-h]/g));
      await reader.client.close();
    }
  });

  test("finds the configuration in the user's home", () => {
    const project = new Project().initToken(REAL, 'at-home');
    cpSync(
      join(project.root, 'softhsm2.conf'),
      join(project.root, '.config/softhsm2/softhsm2.conf'),
    );
    const env = { SOFTHSM2_CONF: undefined, HOME: project.root };
    expect(project.tool(ours, '-L', env)).toContain('at-home');
  });

  test.each(['false', 'true'])('forks in the same way, with reset_on_fork = %s', async (resets) => {
    const project = new Project(`library.reset_on_fork = ${resets}`).initToken(REAL);
    project.tool(REAL, `--pin ${PIN} --keygen --key-type AES:16 --label key`);
    const program = await programs.program('forker', { isSanitized: false });
    const real = project.run(program, [REAL]);
    expect(real).toContain(resets === 'true' ? 'encrypt 190' : 'encrypt 0');
    expect(project.run(program, [ours])).toBe(real);
  });

  test.each([
    ['a missing file', '', { SOFTHSM2_CONF: 'missing.conf' }, 'missing.conf'],
    ['a missing directory', 'directories.tokendir = /missing', {}, '/missing'],
    ['an unknown backend', 'objectstore.backend = tape', {}, 'a setting is wrong'],
  ])("gets SoftHSM2's error for %s", async (_, settings, env, reason) => {
    const project = new Project(settings);
    expect(project.tool(ours, '-L', env)).toBe(project.tool(REAL, '-L', env));
    expect(await lastReason()).toContain(reason);
  });
});

describe('after the loss of its HSM, an application', () => {
  test('keeps its login, its operation and the handles of identical objects', async () => {
    const project = new Project().initToken(REAL);
    const user = await project.open();
    const { client, session } = user;
    const [pairs, data] = [[await generateEc(user), await generateEc(user)], Buffer.alloc(32)];
    await client.call('C_SignInit', [session, { type: CKM.ECDSA }, pairs[0]?.privateKey ?? 0]);
    await killHost(user);
    await client.call('C_Sign', [session, data, 64]);
    for (const { publicKey, privateKey } of pairs) {
      const signature = await client.sign(session, { type: CKM.ECDSA }, privateKey, data);
      await client.verify(session, { type: CKM.ECDSA }, publicKey, { data, signature });
    }
  });

  test('keeps its handles in a directory whose path is not UTF-8', async () => {
    const [made, project] = [new Project(), new Project('directories.tokendir = l\xe9\xa0')];
    project.cwd += '/\x85\xff';
    mkdirSync(Buffer.from(project.cwd, 'latin1'));
    renameSync(made.initToken(REAL).tokens, Buffer.from(`${project.cwd}/l\xe9\xa0`, 'latin1'));
    const user = await project.open();
    const object = await user.client.create(user.session, dataObject('kept'));
    await killHost(user);
    expect(await user.client.label(user.session, object)).toBe('kept');
  });

  test('has no handle for a key that another program has replaced', async () => {
    const project = new Project().initToken(REAL);
    const [user, other] = [await project.open(), await project.open()];
    const { privateKey } = await generateEc(user);
    for (const one of await other.client.find(other.session))
      await other.client.destroy(other.session, one);
    await generateEc(other);
    await killHost(user);
    expect(await refusal(user.client.destroy(user.session, privateKey))).toBe(
      CKR.OBJECT_HANDLE_INVALID,
    );
  });

  test('keeps the slot ids of the token that it initialized, and of the free slot', async () => {
    const project = new Project();
    const client = await project.connect();
    await client.call('C_InitToken2', [0, Buffer.from(SO_PIN), 'first']);
    const session = await client.open(0);
    await client.login(session, SO_PIN, CKU.SO);
    expect(await client.slots()).toEqual([0, 1]);
    await killHost({ client, session, slot: 0 });
    await client.call('C_InitPIN', [session, Buffer.from(PIN)]);
    expect(await client.slots()).toEqual([0, 1]);
    await client.call('C_InitToken2', [1, Buffer.from(SO_PIN), 'second']);
    expect(await client.slots()).toEqual([0, 1, 2]);
    expect((await client.call('C_GetTokenInfo', [0]))[0]).toBe('first');
  });

  test.each(['before', 'after'])('has one object if it crashed %s the write', async (when) => {
    const project = new Project().initToken(REAL);
    const user = await project.open();
    const rule = { operation: 'partition-call', when, nth: 1, times: 1, action: { do: 'crash' } };
    await fixture.operate('FaultAdd', { hsm: await findHost(user), rule });
    const object = await user.client.create(user.session, dataObject('once'));
    expect(await user.client.label(user.session, object)).toBe('once');
    expect(project.labels(REAL)).toEqual(['once']);
    await fixture.daemon.allActive();
  });

  test('has one object if the HSM was paused before the write, and then resumed', async () => {
    const project = new Project().initToken(REAL);
    const user = await project.open();
    const { id, pid } = await fixture.daemon.hsm(await findHost(user));
    process.kill(pid as number, 'SIGSTOP');
    await user.client.create(user.session, dataObject('once'));
    process.kill(pid as number, 'SIGCONT');
    await fixture.daemon.hsm(id);
    expect(await listLabels(user)).toEqual(['once']);
  });

  test('gets the key pair that was being generated when the HSM was killed', async () => {
    const project = new Project().initToken(REAL);
    const user = await project.open();
    const id = await findHost(user);
    const privateKey = template({ [CKA.TOKEN]: true, [CKA.LABEL]: 'pair' });
    const publicKey = [...privateKey, ...template({ [CKA.MODULUS_BITS]: 4_096 })];
    const mechanism = { type: CKM.RSA_PKCS_KEY_PAIR_GEN };
    const { runtime } = fixture.daemon.home;
    const isBegun = (name: string): boolean =>
      name.startsWith('receipt-') &&
      !before.includes(name) &&
      statSync(join(runtime, name)).size === 0;
    const before = readdirSync(runtime);
    const generating = user.client.generateKeyPair(user.session, mechanism, {
      publicKey,
      privateKey,
    });
    await eventually(async () => readdirSync(runtime).find(isBegun), 'the HSM has begun');
    await fixture.operate('HsmKill', { id });
    expect(await user.client.label(user.session, (await generating).privateKey)).toBe('pair');
    expect(project.labels(REAL)).toEqual(['pair', 'pair']);
    await fixture.operate('HsmStart', { id });
  });
});

const HOLD_LOCKS = `
import fcntl, glob, sys
files = [open(name, 'r+') for name in glob.glob(sys.argv[1])]
for file in files: fcntl.lockf(file, getattr(fcntl, sys.argv[2]))
print(flush=True)
sys.stdin.read()`;

describe('while another process holds a lock, only its directory waits', () => {
  type Work = (user: OpenedSession, object: number, project: Project) => Promise<unknown>;
  const create: Work = ({ client, session }) => client.create(session, dataObject('new'));
  const read: Work = ({ client, session }, object) => client.label(session, object);

  test.each<[string, string, string, Work]>([
    ['a write', 'generation', 'LOCK_SH', create],
    ['a read', '*-*.object', 'LOCK_EX', read],
    ['a search', '*-*.object', 'LOCK_EX', (user) => findLabels(user)],
    ['C_GetTokenInfo', 'token.object', 'LOCK_EX', (u) => u.client.call('C_GetTokenInfo', [u.slot])],
    ['C_Initialize', '*-*.object', 'LOCK_EX', (_user, _object, project) => project.connect()],
  ])('in %s', async (_, files, kind, work) => {
    await fixture.daemon.allActive();
    const [project, elsewhere] = [new Project().initToken(REAL), new Project().initToken(REAL)];
    // one on each HSM
    const others = [await elsewhere.open(), await elsewhere.open()];
    const keys = await Promise.all(others.map((one) => createAes(one, 1, { [CKA.TOKEN]: false })));
    const user = await project.open();
    const object = await user.client.create(user.session, dataObject('old'));
    const holder = spawn('python3', ['-c', HOLD_LOCKS, `${project.tokens}/*/${files}`, kind]);
    onTestFinished(() => void holder.kill());
    await once(holder.stdout, 'data');

    let isDone = false;
    const waiting = work(user, object, project).finally(() => (isDone = true));
    for (let round = 0; round < 20; round += 1) {
      for (const [i, { client, session }] of others.entries())
        await client.label(session, keys[i] ?? 0);
    }
    expect(isDone).toBe(false);
    holder.stdin.end();
    await waiting;
    expect(await listLabels(user)).toEqual(work === create ? ['new', 'old'] : ['old']);
  });
});

describe('a program that lists objects and mechanisms', () => {
  test("gets SoftHSM2's answers", () => {
    const project = new Project().initToken(REAL);
    project.tool(REAL, `--pin ${PIN} --keypairgen --key-type rsa:1024 --label ${'x'.repeat(200)}`);
    project.tool(REAL, `--pin ${PIN} --keygen --key-type AES:16 --id 01`);
    const list = (module: string): string[] =>
      project.tool(module, `--pin ${PIN} -O -M`).split('\n').sort();
    expect([list(ours), list(ours)]).toEqual([list(REAL), list(REAL)]);
  });

  test('needs few calls to the HSM, and still sees the changes of others', async () => {
    const project = new Project().initToken(REAL);
    const user = await project.open();
    const { client, session, slot } = user;
    const key = await createAes(user, 1, { [CKA.ID]: Buffer.of(1), [CKA.LABEL]: 'y'.repeat(600) });
    const read = (type: number) => client.attribute(session, key, type);
    const [type = 0] = await client.mechanisms(slot);
    const info = await client.call('C_GetMechanismInfo', [slot, type]);
    const hsm = await findHost(user);
    await read(CKA.CLASS);
    await read(CKA.KEY_TYPE);

    const action = { do: 'error', ckr: 'CKR_DEVICE_ERROR' };
    onTestFinished(async () => void (await fixture.operate('FaultClear')));
    for (const operation of ['partition-call', 'directory-call']) {
      await fixture.operate('FaultAdd', {
        hsm,
        rule: { operation, when: 'before', nth: 1, times: 1, action },
      });
    }
    expect(await read(CKA.ID)).toEqual(Buffer.of(1));
    expect(await client.call('C_GetMechanismInfo', [slot, type])).toEqual(info);
    await fixture.operate('FaultClear');

    expect(await client.label(session, key)).toHaveLength(600);
    project.tool(REAL, `--pin ${PIN} --type secrkey --id 01 --set-id 02`);
    expect(await read(CKA.ID)).toEqual(Buffer.of(2));
  });
});

test('keys are not used directly, because other programs can destroy them', async () => {
  const project = new Project().initToken(REAL);
  const user = await project.open();
  const key = await createAes(user, 1);
  const direct = user.client.call('C_DirectUse', [user.session, 29, CKM.AES_ECB, key]);
  expect(await refusal(direct)).toBe(CKR.FUNCTION_REJECTED);
});

test('applications that start at the same time are spread over the HSMs', async () => {
  await fixture.daemon.allActive();
  const project = new Project().initToken(REAL);
  const action = { do: 'delay', ms: 300 };
  const rule = { operation: 'directory-open', when: 'before', nth: 1, times: 4, action };
  for (const { id } of await fixture.daemon.allActive())
    await fixture.operate('FaultAdd', { hsm: id, rule });
  onTestFinished(async () => void (await fixture.operate('FaultClear')));
  const hosts = new Set<string>();
  for (const user of await Promise.all([1, 2, 3, 4].map(() => project.open())))
    hosts.add(await findHost(user));
  expect(hosts.size).toBe(2);
});

test('faults reach calls in a session as partition-call, and others as directory-call', async () => {
  const user = await new Project().initToken(REAL).open();
  const { client, session, slot } = user;
  const hsm = await findHost(user);
  const action = { do: 'error', ckr: 'CKR_DEVICE_ERROR' };
  const inject = (operation: string): Promise<unknown> =>
    fixture.operate('FaultAdd', {
      hsm,
      rule: { operation, when: 'before', nth: 1, times: 1, action },
    });
  await inject('directory-call');
  await client.create(session, dataObject('spared'));
  expect(await refusal(client.call('C_GetTokenInfo', [slot]))).toBe(CKR.DEVICE_ERROR);
  await inject('partition-call');
  await client.call('C_GetTokenInfo', [slot]);
  expect(await refusal(client.create(session, dataObject('hit')))).toBe(CKR.DEVICE_ERROR);
});

test('a refusal names Keyspan only if it has not passed the parameter on', async () => {
  const user = await new Project().initToken(REAL).open();
  const { client, session } = user;
  const key = await createAes(user, 1, { [CKA.WRAP]: true, [CKA.EXTRACTABLE]: true });
  const wrap = (type: number): Promise<unknown> =>
    client.call('C_WrapKey', [session, { type, parameter }, key, key, 64]);
  const parameter = { kind: 'bytes', bytes: Buffer.alloc(3) } as const;
  expect(await refusal(wrap(CKM.RSA_PKCS))).toBe(CKR.ARGUMENTS_BAD);
  expect(await lastReason()).toBe('Keyspan cannot pass a parameter of CKM_RSA_PKCS to SoftHSM2');
  expect(await refusal(wrap(CKM.AES_KEY_WRAP))).toBe(CKR.ARGUMENTS_BAD);
  expect((await lastReason()) ?? '').not.toContain('Keyspan');
});

test('the check for CloudHSM sees the calls', async () => {
  await fixture.operate('Pkcs11CheckStart');
  new Project().initToken(REAL).tool(ours, `--pin ${PIN} --keypairgen --key-type rsa:1024`);
  expect(JSON.stringify(await fixture.operate('Pkcs11CheckReport'))).toContain('1024');
});

describe('a directory cannot be named', () => {
  test('through an ENI', async () => {
    const endpoints = [
      await fixture.daemon.endpoint((await fixture.daemon.allActive())[0]?.id ?? ''),
    ];
    const stream = await openPkcs11Stream({ endpoints, ...fixture.daemon.pems() });
    expect(await refusal(new Project().connect(stream))).toBe(CKR.GENERAL_ERROR);
    expect(await lastReason()).toContain('only local applications');
  });

  test('without the setting', async () => {
    await using daemon = await DaemonFixture.start({ hsms: 1 });
    const socket = createConnection(daemon.home.pkcs11Socket);
    expect(await refusal(new Project().connect(socket))).toBe(CKR.GENERAL_ERROR);
  });

  test("by a group's members", async () => {
    const options = { softhsm: true, pkcs11Group: String(process.getgid?.()) };
    await expect(DaemonFixture.start(options)).rejects.toThrow('cannot be combined');
  });
});

test("the softhsm profile reports SoftHSM2's version", async () => {
  const project = new Project();
  const findVersion = (module: string): unknown =>
    /\(ver .*\)/.exec(project.tool(module, '-I'))?.[0];
  expect(findVersion(await programs.module())).toBe(findVersion(REAL));
}, 60_000);
