// The rules of both writers. test/cli/files/outputs.slow.test.ts has a row for each command.
import * as fs from 'node:fs';
import { beforeEach, describe, expect, test } from 'vitest';
import { loadKoffiBinary } from '../../../src/core/files/optional-package.js';
import { ALICE, AS_ALICE, BOB, prepare, ROOT, STRANGERS, TEAM, WRITERS } from './output-scene.js';

const [OWN_ACL, DEFAULT_ACL] = ['system.posix_acl_access', 'system.posix_acl_default'];
const bind = (declaration: string) => loadKoffiBinary().load(null).func(declaration);

/** An ACL with an entry for Bob, in Linux's format, because this tier has no setfacl. */
function encodeAcl(rights: { bob: number; mask: number; others: number }): Buffer {
  const { bob, mask, others } = rights;
  const entries = [
    { tag: 0x01, allows: 6, id: -1 },
    { tag: 0x02, allows: bob, id: BOB },
    { tag: 0x04, allows: 4, id: -1 },
    { tag: 0x10, allows: mask, id: -1 },
    { tag: 0x20, allows: others, id: -1 },
  ];
  const words = entries.flatMap(({ tag, allows, id }) => [tag | (allows << 16), id]);
  return Buffer.from(Int32Array.of(2, ...words).buffer);
}

function setAcl(path: string, name: string, acl: Buffer): void {
  const set = bind('int setxattr(const char *, const char *, const void *, size_t, int)');
  expect(set(path, name, acl, acl.length, 0)).toBe(0);
}

function getAcl(path: string): Buffer | undefined {
  const get = bind('long getxattr(const char *, const char *, void *, size_t)');
  const value = Buffer.alloc(256);
  const length = Number(get(path, OWN_ACL, value, value.length));
  return length < 0 ? undefined : value.subarray(0, length);
}

describe.each(WRITERS)('the writer of a %s', (writer) => {
  function prepareFile(mode: string, owners: readonly number[] = [], folderMode = 0o777) {
    const scene = prepare(folderMode, writer);
    scene.create(Number.parseInt(mode, 8), ...owners);
    return scene;
  }

  describe('in a folder with a default ACL', { tags: 'linux' }, () => {
    test.each([
      ['644', 'an entry that denies a user', encodeAcl({ bob: 0, mask: 4, others: 4 })],
      ['600', 'a masked entry', encodeAcl({ bob: 4, mask: 0, others: 0 })],
      ['600', 'no ACL', undefined],
    ])('keeps mode %s with %s', (mode, _, acl) => {
      const scene = prepareFile(mode);
      if (acl) setAcl(scene.out, OWN_ACL, acl);
      setAcl(scene.folder, DEFAULT_ACL, encodeAcl({ bob: 6, mask: 6, others: 0 }));
      expect(scene.write()).toBe('done');
      expect([scene.list(), getAcl(scene.out)]).toEqual([{ out: `plaintext ${mode}` }, acl]);
    });
  });

  test.each([
    ['EINVAL', /^done$/],
    ['EBADF', /^done$/],
    ['EIO', /^EIO /],
  ])("answers %s from a folder's flush with %s", (code, outcome) => {
    const before = `const failFolder = (fd) => {
        if (fs.fstatSync(fd).isDirectory()) throw Object.assign(new Error(), { code: '${code}' });
      };
      const { openSync } = fs;
      fs.openSync = (...values) => { const fd = openSync(...values); failFolder(fd); return fd; };
      require('node:module').syncBuiltinESMExports();`;
    expect(prepareFile('644').write({ before })).toMatch(outcome);
  });

  describe('with several users', () => {
    beforeEach(({ skip }) => skip(process.getuid?.() !== 0, 'only root can become another user'));

    test.each([
      [ROOT, '600', [BOB, TEAM], '600', [BOB, TEAM]],
      [ROOT, '640', [BOB, TEAM], '640', [BOB, TEAM]],
      [ROOT, '444', [BOB, TEAM], '444', [BOB, TEAM]],
      [ALICE, '640', [ALICE, TEAM], '640', [ALICE, TEAM]],
      [ALICE, '664', [BOB, TEAM], '664', [ALICE, TEAM]],
      [ALICE, '644', [BOB, STRANGERS], '644', [ALICE, ALICE]],
      [ALICE, '600', [ALICE, STRANGERS], '600', [ALICE, ALICE]],
      [ALICE, '664', [ALICE, STRANGERS], '644', [ALICE, ALICE]],
      [ALICE, '775', [ALICE, STRANGERS], '755', [ALICE, ALICE]],
    ])('lets user %i replace mode %s of %j', (user, mode, owners, newMode, newOwners) => {
      const scene = prepareFile(mode, owners);
      expect(scene.write({ before: user === ALICE ? AS_ALICE : '' })).toBe('done');
      const { uid, gid } = fs.statSync(scene.out);
      expect([scene.list(), [uid, gid]]).toEqual([{ out: `plaintext ${newMode}` }, newOwners]);
    });

    test.each([
      ['400', [ALICE, ALICE], 'write-protected'],
      ['444', [BOB, TEAM], 'write-protected'],
      ['600', [BOB, TEAM], 'cannot keep that owner'],
      ['640', [BOB, TEAM], 'cannot keep that owner'],
      ['660', [BOB, TEAM], 'cannot keep that owner'],
      ['640', [ALICE, STRANGERS], 'cannot keep its group'],
      ['604', [ALICE, STRANGERS], 'cannot keep its group'],
    ])('refuses a user mode %s of %j', (mode, owners, why) => {
      const scene = prepareFile(mode, owners);
      expect(scene.write({ before: AS_ALICE })).toContain(why);
      expect(scene.list()).toEqual({ out: `3 bytes ${mode}` });
    });

    test('writes into a folder that the user cannot open', () => {
      const scene = prepareFile('644', [ALICE, ALICE], 0o733);
      expect(scene.write({ before: AS_ALICE })).toBe('done');
    });
  });
});
