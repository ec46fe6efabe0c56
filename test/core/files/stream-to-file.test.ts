// These call the bundled `decryptFile` in a process of its own, which can exit or change user.
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { beforeEach, describe, expect, test } from 'vitest';
import { encryptStream } from '../../../src/client/envelope/envelope.js';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const [ROOT, ALICE, BOB, TEAM, STRANGERS] = [0, 60_001, 60_002, 60_010, 60_011];
/** more than two steps of a copy */
const PLAINTEXT = randomBytes(2_500_000);
const generateDataKey = async () => ({
  Plaintext: Buffer.alloc(32, 9),
  CiphertextBlob: Buffer.from('blob'),
});
const SEALED = await buffer(encryptStream({ generateDataKey }, PLAINTEXT, { keyId: 'k' }));

interface Script {
  /** runs before the call */
  readonly before?: string;
  /** runs while the partial file exists */
  readonly meanwhile?: string;
}

const AS_ALICE = `process.setgroups([${TEAM}]);
  process.setgid(${ALICE}); process.setuid(${ALICE});`;

function prepare(folderMode = 0o777) {
  const root = temporaryDirectory();
  fs.chmodSync(root, 0o755);
  fs.writeFileSync(join(root, 'sealed'), SEALED);
  fs.chmodSync(join(root, 'sealed'), 0o644);
  const folder = join(root, 'folder');
  fs.mkdirSync(folder);
  fs.chmodSync(folder, folderMode);
  const out = join(folder, 'out');
  return {
    folder,
    out,
    create(mode: number, uid = -1, gid = -1): void {
      fs.writeFileSync(out, 'old');
      fs.chownSync(out, uid, gid);
      fs.chmodSync(out, mode);
    },
    /** @returns `done`, or the error's code and message */
    decrypt({ before = '', meanwhile = '' }: Script = {}): string {
      const script = `const fs = require('node:fs');
        const { decryptFile } = require(process.argv[1]);
        process.umask(0o022);
        ${before}
        const decrypt = async () => { ${meanwhile}; return { Plaintext: Buffer.alloc(32, 9) }; };
        decryptFile({ decrypt }, '../sealed', 'out').then(
          () => console.log('done'), (error) => console.log(error.code, error.message));`;
      const args = ['-e', script, packageFile('dist/library/client.cjs')];
      return spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' }).stdout.trim();
    },
    /** Each file of the folder, by its name without the random part. */
    list: () =>
      Object.fromEntries(
        fs
          .readdirSync(folder)
          .map((name) => [name.replace(/\.\w{12}\./, '.'), describeFile(join(folder, name))]),
      ),
  };
}

function describeFile(path: string): string {
  const content = fs.readFileSync(path);
  const what = content.equals(PLAINTEXT) ? 'plaintext' : `${content.length} bytes`;
  return `${what} ${(fs.statSync(path).mode & 0o777).toString(8)}`;
}

test.each([
  ['022', 'plaintext 644'],
  ['077', 'plaintext 600'],
])('a new file follows the umask %s', (umask, out) => {
  const scene = prepare();
  expect(scene.decrypt({ before: `process.umask(0o${umask})` })).toBe('done');
  expect(scene.list()).toEqual({ out });
});

test.each([
  ['600', 'renamed'],
  ['644', 'renamed'],
  ['640', 'copied'],
  ['440', 'copied'],
])('over a file of mode %s, the result is %s', (mode, how) => {
  const scene = prepare();
  scene.create(Number.parseInt(mode, 8));
  fs.linkSync(scene.out, join(scene.folder, 'link'));
  expect(scene.decrypt()).toBe('done');
  const link = `${how === 'copied' ? 'plaintext' : '3 bytes'} ${mode}`;
  expect(scene.list()).toEqual({ out: `plaintext ${mode}`, link });
});

test('a copy leaves nothing of a longer file', () => {
  const scene = prepare();
  scene.create(0o640);
  fs.truncateSync(scene.out, 2 * PLAINTEXT.length);
  scene.decrypt();
  expect(scene.list()).toEqual({ out: 'plaintext 640' });
});

test.each([
  ['an exit', 'process.exit()', {}],
  [
    'an uncaught error',
    'setImmediate(() => { throw new Error(); }); await new Promise(() => {})',
    {},
  ],
  ['SIGKILL', "process.kill(process.pid, 'SIGKILL')", { '.out.partial': '0 bytes 600' }],
  [
    'an unhandled signal',
    "process.kill(process.pid, 'SIGTERM')",
    { '.out.partial': '0 bytes 600' },
  ],
])('%s leaves at most a private partial file', (_, meanwhile, left) => {
  const scene = prepare();
  scene.create(0o644);
  expect(scene.decrypt({ meanwhile })).toBe('');
  expect(scene.list()).toEqual({ out: '3 bytes 644', ...left });
});

test('an exit finishes a copy that has begun', () => {
  const scene = prepare();
  scene.create(0o640);
  const before = `const { ftruncateSync } = fs;
    fs.ftruncateSync = (fd) => { ftruncateSync(fd); setImmediate(() => process.exit()); };`;
  expect(scene.decrypt({ before })).toBe('');
  expect(scene.list()).toEqual({ out: 'plaintext 640' });
});

test('a copy that fails keeps the result, and names it', () => {
  const scene = prepare();
  scene.create(0o640);
  const before =
    "fs.writeFileSync = () => { throw Object.assign(new Error(), { code: 'ENOSPC' }); };";
  const [, kept] =
    /^ENOSPC .* is now incomplete.* is in (.*)$/.exec(scene.decrypt({ before })) ?? [];
  expect(describeFile(kept)).toBe('plaintext 600');
});

test.each([
  ['gets a stricter mode', "fs.chmodSync('out', 0o600)", 'done', { out: 'plaintext 600' }],
  ['is deleted', "fs.rmSync('out')", 'done', { out: 'plaintext 600' }],
  [
    'becomes a link',
    "fs.renameSync('out', 'other'); fs.symlinkSync('other', 'out')",
    'taken its place',
    { out: '3 bytes 644', other: '3 bytes 644' },
  ],
])('the output %s meanwhile', (_, meanwhile, outcome, files) => {
  const scene = prepare();
  scene.create(0o644);
  expect(scene.decrypt({ meanwhile })).toContain(outcome);
  expect(scene.list()).toEqual(files);
});

describe('with several users', () => {
  beforeEach(({ skip }) => skip(process.getuid?.() !== 0, 'only root can become another user'));
  const findOwners = (path: string) => [fs.statSync(path).uid, fs.statSync(path).gid];

  test.each([
    [ROOT, '600', [BOB, TEAM], [BOB, TEAM]],
    [ROOT, '640', [BOB, TEAM], [BOB, TEAM]],
    [ROOT, '644', [BOB, TEAM], [BOB, TEAM]],
    [ALICE, '440', [ALICE, STRANGERS], [ALICE, STRANGERS]],
    [ALICE, '660', [BOB, TEAM], [BOB, TEAM]],
    [ALICE, '664', [BOB, TEAM], [ALICE, TEAM]],
    [ALICE, '644', [BOB, STRANGERS], [ALICE, ALICE]],
    [ALICE, '600', [ALICE, STRANGERS], [ALICE, ALICE]],
  ])('user %i replaces a file of mode %s and owners %j', (user, mode, owners, expected) => {
    const scene = prepare();
    scene.create(Number.parseInt(mode, 8), ...owners);
    expect(scene.decrypt({ before: user === ALICE ? AS_ALICE : '' })).toBe('done');
    expect([scene.list(), findOwners(scene.out)]).toEqual([{ out: `plaintext ${mode}` }, expected]);
  });

  test.each([
    ['600', [BOB, TEAM], 'cannot keep that owner'],
    ['640', [BOB, TEAM], 'EACCES'],
    ['664', [ALICE, STRANGERS], 'cannot keep its group'],
    ['604', [ALICE, STRANGERS], 'cannot keep its group'],
  ])('a user is refused a file of mode %s and owners %j', (mode, owners, why) => {
    const scene = prepare();
    scene.create(Number.parseInt(mode, 8), ...owners);
    expect(scene.decrypt({ before: AS_ALICE })).toContain(why);
    expect(scene.list()).toEqual({ out: `3 bytes ${mode}` });
  });

  test("a folder's setgid bit does not change the group of a file", () => {
    const scene = prepare();
    fs.chownSync(scene.folder, ROOT, STRANGERS);
    fs.chmodSync(scene.folder, 0o2777);
    scene.create(0o664, ALICE, TEAM);
    expect(scene.decrypt({ before: AS_ALICE })).toBe('done');
    expect(findOwners(scene.out)).toEqual([ALICE, TEAM]);
  });

  const PLANT = `fs.writeFileSync('out', 'old'); fs.chownSync('out', ${BOB}, ${BOB});`;
  const LINK = `${PLANT} fs.renameSync('out', '../bobs'); fs.symlinkSync('../bobs', 'out');
    fs.lchownSync('out', ${BOB}, ${BOB});`;

  test.each([
    ['a file in a shared folder', 0o1777, { before: PLANT }, /shared folder/],
    ["a file in a group's shared folder", 0o1770, { before: PLANT }, /shared folder/],
    // with fs.protected_symlinks, Linux refuses it first
    ['a link in a shared folder', 0o1777, { before: LINK }, /shared folder|EACCES/],
    ['a file that appears in a shared folder', 0o1777, { meanwhile: PLANT }, /shared folder/],
    ['a file that appears in another folder', 0o777, { meanwhile: PLANT }, /taken its place/],
  ])("root refuses another user's plant: %s", (_, folderMode, script, why) => {
    const scene = prepare(folderMode);
    expect(scene.decrypt(script)).toMatch(why);
    expect(scene.list()).toEqual({ out: '3 bytes 644' });
  });

  test("a file of the shared folder's owner is not planted", () => {
    const scene = prepare(0o1777);
    fs.chownSync(scene.folder, BOB, BOB);
    expect(scene.decrypt({ before: PLANT })).toBe('done');
  });
});
