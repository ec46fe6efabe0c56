import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import type { StatusDocument } from '../../src/protocol/keyspan/operator.js';
import {
  DaemonFixture,
  eventually,
  signal,
  type FixtureOptions,
} from '../support/daemon/daemon-fixture.js';
import { freePort } from '../support/free-port.js';

const PLAINTEXT = Buffer.from('kept');
async function start(options: FixtureOptions = {}): Promise<DaemonFixture> {
  const fixture = DaemonFixture.ofTest();
  await fixture.up({ hsms: 1, ...options });
  return fixture;
}

/** Creates a key on every HSM and an alias for it, and returns a ciphertext encrypted with it. */
async function createTestData(daemon: DaemonFixture): Promise<Uint8Array> {
  await using client = await daemon.client();
  const { KeyId } = await client.kms.createKey();
  await client.kms.createAlias({ name: 'alias/kept', targetKeyId: KeyId });
  const request = { KeyId: 'alias/kept', Plaintext: PLAINTEXT };
  return (await client.kms.encrypt(request)).CiphertextBlob;
}

async function expectDecrypts(daemon: DaemonFixture, CiphertextBlob: Uint8Array): Promise<void> {
  await using client = await daemon.client();
  const { Plaintext } = await client.kms.decrypt({ CiphertextBlob });
  expect(Buffer.from(Plaintext)).toEqual(PLAINTEXT);
  await client.kms.encrypt({ KeyId: 'alias/kept', Plaintext: PLAINTEXT });
}

const getHsmIds = (status: StatusDocument): string[] => status.cluster.hsms.map(({ id }) => id);

/** Starts the daemon, expects the start to fail, and returns the error. */
async function refusal(
  daemon: DaemonFixture,
  options: FixtureOptions = {},
): Promise<{ code: string; message: string }> {
  return await daemon.up(options).then(
    () => expect.unreachable('it started'),
    (error: unknown) => error as { code: string; message: string },
  );
}

describe('a permanent home', () => {
  test('keeps keys, aliases, certificates and addresses across a restart', async () => {
    // another daemon could take the default port during the restart
    const port = await freePort();
    const daemon = await start({ port, hsms: 2 });
    const before = await daemon.status();
    const pems = daemon.pems();
    const ciphertext = await createTestData(daemon);
    expect(await daemon.down()).toBe(0);
    await daemon.noProcesses();
    expect(existsSync(daemon.home.runtime)).toBe(false);
    // the number of HSMs counts only for a new cluster
    const after = await daemon.up({ port, hsms: 5 });
    expect(after.cluster.id).toBe(before.cluster.id);
    expect(getHsmIds(after)).toEqual(getHsmIds(before));
    expect(after.endpoints).toEqual(before.endpoints);
    expect(after.cluster.region).toBe(before.cluster.region);
    expect(daemon.pems()).toEqual(pems);
    await expectDecrypts(daemon, ciphertext);
  });

  test('has one daemon: a second one is refused with advice', async () => {
    const daemon = await start();
    const ciphertext = await createTestData(daemon);
    const second = await refusal(daemon);
    expect(second.code).toBe('StoreInUse');
    expect(second.message).toMatch(/^Another Keyspan daemon .*keyspan down.*--home/);
    const third = await refusal(daemon, { ephemeral: true });
    expect(third.code).toBe('KeyspanConfig');
    expect(third.message).toContain('permanent');
    await expectDecrypts(daemon, ciphertext);
  });

  test('survives kill -9 of its daemon, even with a hung HSM', async () => {
    const daemon = await start({ hsms: 2 });
    const ciphertext = await createTestData(daemon);
    for (const stopped of [false, true]) {
      const [first] = await daemon.allActive();
      const before = daemon.processes();
      expect(before).toHaveLength(2);
      if (stopped) signal(first?.pid, 'SIGSTOP');
      await daemon.kill();
      await daemon.up();
      await daemon.allActive();
      const gone = await eventually(async () => {
        const left = daemon.processes().filter((pid) => before.includes(pid));
        return left.length === 0 ? true : undefined;
      }, "the killed daemon's processes exit");
      expect(gone).toBe(true);
      await expectDecrypts(daemon, ciphertext);
    }
  });

  test("kills a paused HSM's process after kill -9 of the daemon, and does not restart that HSM", async () => {
    const daemon = await start({ hsms: 2 });
    const [paused] = await daemon.allActive();
    const id = paused?.id ?? '';
    await callOperator(daemon.home, 'HsmPause', { id });
    await daemon.hsm(id, 'PAUSED');
    await daemon.kill();
    await daemon.up();
    await eventually(
      async () => (daemon.processes().includes(paused?.pid ?? 0) ? undefined : true),
      'the paused process exits',
    );
    expect((await daemon.hsms())[0]).toMatchObject({ id, state: 'STOPPED', pid: null });
    await callOperator(daemon.home, 'HsmResume', { id });
    await daemon.hsm(id);
  });

  test('does not restart HSMs that the operator killed, even the last one', async () => {
    const daemon = await start({ hsms: 2 });
    const ciphertext = await createTestData(daemon);
    const ids = getHsmIds(await daemon.status());
    const [first = ''] = ids;
    await callOperator(daemon.home, 'HsmKill', { id: first });
    await daemon.hsm(first, 'KILLED');
    await daemon.down();
    const degraded = await daemon.up();
    expect(degraded.state).toBe('DEGRADED');
    expect(degraded.cluster.hsms.map(({ state }) => state)).toEqual(['KILLED', 'ACTIVE']);
    await expectDecrypts(daemon, ciphertext);
    for (const id of ids.slice(1)) await callOperator(daemon.home, 'HsmKill', { id });
    await daemon.down();
    const withoutHsms = await daemon.up();
    expect(withoutHsms.state).toBe('UNAVAILABLE');
    await daemon.noProcesses();
    await callOperator(daemon.home, 'HsmStart', { id: first });
    await daemon.hsm(first);
    await eventually(async () => {
      const { endpoints } = await daemon.status();
      return endpoints.websocket.length > 0 ? true : undefined;
    }, 'the endpoints are listening');
    await expectDecrypts(daemon, ciphertext);
  });

  test('continues with the HSMs whose tokens are left, and does not start without any', async () => {
    const daemon = await start({ hsms: 2 });
    const ciphertext = await createTestData(daemon);
    const ids = getHsmIds(await daemon.status());
    const [lost = ''] = ids;
    await daemon.down();
    rmSync(join(daemon.home.hsms, lost, 'tokens'), { recursive: true });
    const status = await daemon.up();
    expect(status.state).toBe('DEGRADED');
    expect(status.cluster.hsms[0]?.state).toBe('FAILED');
    await expectDecrypts(daemon, ciphertext);
    expect(readdirSync(join(daemon.home.hsms, lost, 'tokens'))).toEqual([]);

    await daemon.down();
    for (const id of ids) rmSync(join(daemon.home.hsms, id), { recursive: true });
    const { code, message } = await refusal(daemon);
    expect(code).toBe('KeyspanRefused');
    expect(message).toContain('No HSM could be brought into service');
    for (const id of ids) {
      expect(message).toContain(id);
      expect(readdirSync(join(daemon.home.hsms, id, 'tokens'))).toEqual([]);
    }
    await daemon.noProcesses();
  });
});

describe('a passphrase', () => {
  const env = { KEYSPAN_PASSPHRASE: 'correct horse' };

  test('is required at the next start, and must be correct', async () => {
    const daemon = await start({ env });
    const ciphertext = await createTestData(daemon);
    await daemon.down();
    const wrong = await refusal(daemon, { env: { KEYSPAN_PASSPHRASE: 'battery staple' } });
    expect(wrong.code).toBe('KeyspanConfig');
    expect(wrong.message).toMatch(/KEYSPAN_PASSPHRASE does not decrypt/);
    const missing = await refusal(daemon);
    expect(missing.message).toMatch(/needs a passphrase: set KEYSPAN_PASSPHRASE/);
    await daemon.up({ env });
    await expectDecrypts(daemon, ciphertext);
    expect(daemon.log()).not.toContain(env.KEYSPAN_PASSPHRASE);
  });
});

describe('one HSM', () => {
  test('acknowledges keys alone, and reports it', async () => {
    const daemon = await start();
    expect((await daemon.status()).cluster.keyAvailabilityCheck).toBe(false);
    const ciphertext = await createTestData(daemon);
    await expectDecrypts(daemon, ciphertext);
  });

  test('is not enough to acknowledge a key in a cluster of two', async () => {
    const daemon = await start({ hsms: 2 });
    expect((await daemon.status()).cluster.keyAvailabilityCheck).toBe(true);
    const [one] = await daemon.allActive();
    await callOperator(daemon.home, 'HsmStop', { id: one?.id ?? '' });
    await daemon.hsm(one?.id ?? '', 'STOPPED');
    await using client = await daemon.client();
    await expect(client.kms.createKey({}, { retries: false })).rejects.toThrow(/enough HSMs/);
  });
});

describe('an ephemeral home', () => {
  test('is not cleared by a second daemon, and leaves nothing behind when its own stops', async () => {
    const daemon = await start({ ephemeral: true });
    const ciphertext = await createTestData(daemon);
    for (const options of [{ ephemeral: true }, {}]) {
      const { code, message } = await refusal(daemon, options);
      expect(code).toBe('StoreInUse');
      expect(message).toContain('keyspan down');
    }
    await expectDecrypts(daemon, ciphertext);

    const { root, runtime } = daemon.home;
    expect(await daemon.down()).toBe(0);
    expect(existsSync(root) ? readdirSync(root) : []).toEqual([]);
    expect(existsSync(runtime)).toBe(false);
    await daemon.noProcesses();
  });

  test('is empty after kill -9, and kills the hung processes that were left in it', async () => {
    const daemon = await start({ ephemeral: true });
    const before = await daemon.status();
    await createTestData(daemon);
    const [stopped] = daemon.processes();
    signal(stopped, 'SIGSTOP');
    await daemon.kill();
    const after = await daemon.up({ hsms: 1 });
    expect(after.ephemeral).toBe(false);
    expect(after.cluster.id).not.toBe(before.cluster.id);
    expect(daemon.processes()).not.toContain(stopped);
    await using client = await daemon.client();
    expect((await client.kms.listKeys()).Keys).toEqual([]);
  });
});

test('two homes run side by side', async () => {
  const [one, two] = await Promise.all([start(), start()]);
  const [firstCiphertext] = await Promise.all([createTestData(one), createTestData(two)]);
  expect((await one.status()).endpoints).not.toEqual((await two.status()).endpoints);
  await using client = await two.client();
  await expect(client.kms.decrypt({ CiphertextBlob: firstCiphertext })).rejects.toMatchObject({
    code: 'AccessDeniedException',
  });
});

test('HSMs on consecutive ports of one address', async () => {
  const daemon = await start({ hsms: 2, eniMode: 'ports', bind: '127.0.0.1' });
  const ports = (await daemon.status()).endpoints.websocket.map((url) => new URL(url).port);
  expect(Number(ports[1])).toBe(Number(ports[0]) + 1);
  await expectDecrypts(daemon, await createTestData(daemon));
});

/**
 * Tells a starting daemon to stop.
 * @returns the error of the start, or undefined if the start finished first
 */
async function cancelStart(): Promise<unknown> {
  const daemon = DaemonFixture.ofTest();
  const starting = daemon.up({ ephemeral: true, hsms: 3 }).then(
    () => undefined,
    (error: unknown) => error,
  );
  await eventually(
    async () => (existsSync(daemon.home.operatorSocket) ? true : undefined),
    'the daemon responds to operator requests',
  );
  await callOperator(daemon.home, 'Shutdown');
  const failure = await starting;
  await daemon.down();
  await daemon.noProcesses();
  return failure;
}

test('a cancelled start ends cleanly', async () => {
  const failure = await eventually(cancelStart, 'a start that is cancelled in time');
  expect(failure).toMatchObject({ code: 'KeyspanRefused' });
});
