// A record which says that earlier changes are complete must not reach the disk before they do.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { newMaskingKeyId } from '../../src/core/ids.js';
import { DataObjectStore } from '../../src/hsm/state/data-object-store.js';
import { Flusher } from '../../src/hsm/token/flusher.js';
import { isObjectFile, tokenFolders } from '../../src/hsm/token/softhsm.js';
import { InProcessHsm, PASSWORDS } from '../support/hsm/in-process-hsm.js';

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

/** @returns a set that collects the inodes of all that is flushed with a blocking call */
function watchFlushes(): Set<number> {
  const inodes = new Set<number>();
  vi.spyOn(fs, 'fsyncSync').mockImplementation((descriptor) => {
    inodes.add(fs.fstatSync(descriptor).ino);
  });
  syncBuiltinESMExports();
  return inodes;
}

/** Checks that a change flushes its new files and their folder before it writes `record`. */
async function expectFlushBefore(
  record: string,
  { tokens }: InProcessHsm,
  change: () => Promise<unknown>,
): Promise<void> {
  const [folder] = tokenFolders(tokens.directory);
  const listObjects = (): string[] => fs.readdirSync(folder).filter(isObjectFile);
  const old = new Set(listObjects());
  const flushed = watchFlushes();
  let added: string[] = [];
  let unflushed: string[] = [];
  // oxlint-disable-next-line typescript/unbound-method -- the spy supplies `this`
  const { put } = DataObjectStore.prototype;
  vi.spyOn(DataObjectStore.prototype, 'put').mockImplementation(function (
    this: DataObjectStore,
    id,
    body,
  ) {
    if (id === record) {
      added = listObjects().filter((name) => !old.has(name));
      unflushed = [...added, '.'].filter(
        (name) => !flushed.has(fs.statSync(join(folder, name)).ino),
      );
    }
    put.call(this, id, body);
  });
  tokens.token.flusher = new Flusher(tokens.directory);

  await change();
  expect(added).not.toEqual([]);
  expect(unflushed).toEqual([]);
}

test('an HSM flushes its keys and users before it records that it is a member', async () => {
  using hsm = new InProcessHsm();
  await expectFlushBefore('member', hsm, () =>
    hsm.ask('found', {
      maskingKeyId: newMaskingKeyId(),
      certificates: ['certificate'],
      root: 'root',
      appUser: { username: 'app_user', password: PASSWORDS.app_user },
      admin: { username: 'admin', password: PASSWORDS.admin },
    }),
  );
});

test('an HSM flushes the users that it is given before it writes their watermark', async () => {
  using hsm = await InProcessHsm.active();
  const { sealed } = await hsm.as('app_user', 'users-extract', { stamp: 20 });
  const change = { username: 'bob', role: 'crypto-user', password: 'another-password' };
  await hsm.as('admin', 'user-change-password', change);
  await expectFlushBefore('users', hsm, () =>
    hsm.as('app_user', 'users-apply', { sealed, stamp: 20, below: 21 }),
  );
});
