// @module-tag disk
// @module-tag loop-disk
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findHome } from '../../src/home/find-home.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { keyspan } from '../support/daemon/command.js';
import { mountLoopDisk } from '../support/faults/loop-disk.js';

const DATA = Buffer.from('kept');
const PIN = '123456';

async function startOn(folder: string, hsms: number) {
  const daemon = DaemonFixture.on(findHome(join(folder, 'home')));
  onTestFinished(() => daemon[Symbol.asyncDispose]());
  await daemon.up({ hsms, port: 0, pkcs11Profile: 'softhsm' });
  await daemon.allActive();
  const client = await daemon.client();
  const { admin, cryptoUser } = await callOperator(daemon.home, 'Credentials');
  return {
    daemon,
    client,
    home: daemon.home,
    admin: await client.session({ ...admin, role: 'admin' }),
    user: await client.session({ ...cryptoUser, role: 'crypto-user' }),
  };
}

type Installation = Awaited<ReturnType<typeof startOn>>;
/** Asserts that another installation has an acknowledged change. */
type Check = (copy: Installation) => Promise<unknown>;
type Write = (original: Installation, name: string) => Promise<Check>;

const createKmsKey: Write = async ({ client }) => {
  const { KeyId } = (await client.kms.createKey({})).KeyMetadata;
  const { CiphertextBlob } = await client.kms.encrypt({ KeyId, Plaintext: DATA });
  return async (copy) => {
    const { Plaintext } = await copy.client.kms.decrypt({ CiphertextBlob });
    expect(Buffer.from(Plaintext)).toEqual(DATA);
  };
};

const changePassword: Write = async ({ admin }, username) => {
  const login = { username, role: 'crypto-user', password: 'second-password' } as const;
  await admin.createUser({ ...login, password: 'first-password' });
  await admin.changePassword(login);
  return async (copy) => await (await copy.client.session(login)).logout();
};

const deleteUser: Write = async ({ admin }, username) => {
  await admin.createUser({ username, role: 'crypto-user', password: 'first-password' });
  await admin.deleteUser({ username, role: 'crypto-user' });
  return async (copy) => {
    expect((await copy.admin.listUsers()).map((user) => user.username)).not.toContain(username);
  };
};

const createToken: Write = async ({ home }, label) => {
  await callOperator(home, 'TokenCreate', { label, pin: PIN, soPin: PIN });
  return async (copy) => {
    const { tokens } = await callOperator(copy.home, 'TokenList');
    expect(tokens.map((token) => token.label)).toContain(label);
  };
};

/** A generic secret shares one object with its record, so each change replaces the key's file. */
async function prepareRenaming({ user }: Installation): Promise<Write> {
  const created = await user.generateKey({
    spec: { type: 'generic-secret', length: 32 },
    key: { label: 'first' },
  });
  const key = created['key-reference'];
  return async (_, value) => {
    await user.setAttribute({ key, name: 'label', value });
    return (copy) => copy.user.setAttribute({ key, name: 'label', value });
  };
}

/** Repeats each write until it is stopped, and collects the checks of the acknowledged ones. */
function startWriters(original: Installation, writes: readonly Write[]) {
  const checks = writes.map((): Check[] => []);
  const stopping = new AbortController();
  const running = Promise.all(
    writes.map(async (write, index) => {
      while (!stopping.signal.aborted)
        checks[index].push(await write(original, `w${index}_${checks[index].length}`));
    }),
  );
  return {
    async waitForMore(): Promise<Check[]> {
      const before = checks.map(({ length }) => length);
      const haveAllWritten = () => checks.every(({ length }, index) => length > before[index]);
      const waiting = async () => await expect.poll(haveAllWritten, { timeout: 60_000 }).toBe(true);
      await Promise.race([running, waiting()]);
      return checks.flat();
    },
    async stop(): Promise<void> {
      stopping.abort();
      await running;
    },
  };
}

test.each([
  { hsms: 3, keys: 0 },
  // a token of this size is watched, and has no other HSM that could repair it
  { hsms: 1, keys: 250 },
])(
  'a power failure loses no acknowledged change, with $hsms HSMs',
  { timeout: 300_000 },
  async ({ hsms, keys }) => {
    const disk = await mountLoopDisk();
    const original = await startOn(disk.folder, hsms);
    const failures = [{ checks: [] as Check[], folder: await disk.copy() }];
    for (let count = 0; count < keys; count += 1) await original.client.kms.createKey({});

    const renameKey = await prepareRenaming(original);
    const writes = [createKmsKey, createKmsKey, changePassword, deleteUser, createToken, renameKey];
    const writers = startWriters(original, writes);
    for (let count = 0; count < 3; count += 1) {
      failures.push({ checks: await writers.waitForMore(), folder: await disk.copy() });
    }
    await writers.stop();
    await original.daemon[Symbol.asyncDispose]();

    for (const { checks, folder } of failures) {
      const copy = await startOn(folder, hsms);
      for (const check of checks) await check(copy);
      // this also proves every file of every token
      const checked = await keyspan(['cluster', 'check', '--repair'], { home: copy.home.root });
      expect(checked.code, String(checked.stdout) + checked.stderr).toBe(0);
      await copy.daemon[Symbol.asyncDispose]();
    }
  },
);
