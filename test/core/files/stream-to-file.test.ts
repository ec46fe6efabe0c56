// These call the bundled `decryptFile` in a process of its own, which can exit or change user.
// @module-tag acl
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { beforeEach, describe, expect, test } from 'vitest';
import { encryptStream } from '../../../src/client/envelope/envelope.js';
import { replaceWithStream } from '../../../src/core/files/stream-to-file.js';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const [ROOT, ALICE, BOB, TEAM, STRANGERS] = [0, 60_001, 60_002, 60_010, 60_011];
/** several chunks */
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

const WITHOUT_KOFFI = "process.dlopen = () => { throw new Error('left out'); };";
/** Another user may be unable to read the checkout, so koffi is loaded before the change. */
const LOAD_KOFFI = `require('node:module').createRequire(process.argv[1])(
  '@koromix/koffi-' + process.platform + '-' + process.arch);`;

const AS_ALICE = `${LOAD_KOFFI} process.setgroups([${TEAM}]);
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

const MODES = ['600', '644', '640', '440', '660'];

test.each(MODES)(
  'a file of mode %s is replaced, and its hard link keeps the old content',
  (mode) => {
    const scene = prepare();
    scene.create(Number.parseInt(mode, 8));
    fs.linkSync(scene.out, join(scene.folder, 'link'));
    expect(scene.decrypt()).toBe('done');
    expect(scene.list()).toEqual({ out: `plaintext ${mode}`, link: `3 bytes ${mode}` });
  },
);

test.each(['600', '640'])('a kill at any call leaves a file of mode %s old or new', (mode) => {
  const found = new Set<string>();
  // each run is killed after one more call that changes a file, until one is not
  for (let calls = 1, outcome = ''; outcome === '' && calls < 20; calls++) {
    const scene = prepare();
    scene.create(Number.parseInt(mode, 8));
    const before = `let left = ${calls};
      for (const name of ['ftruncateSync', 'writeFileSync', 'fchmodSync', 'rmSync']) {
        const call = fs[name];
        fs[name] = (...values) => {
          call(...values);
          if (--left === 0) process.kill(process.pid, 'SIGKILL');
        };
      }`;
    outcome = scene.decrypt({ before });
    found.add(describeFile(scene.out));
  }
  expect([...found]).toEqual([`3 bytes ${mode}`, `plaintext ${mode}`]);
});

test('of two writers at once, one gives the whole result', async () => {
  const scene = prepare();
  scene.create(0o640);
  const contents = [PLAINTEXT, Buffer.alloc(PLAINTEXT.length + 1)];
  const output = { path: scene.out, name: 'out' };
  await Promise.all(contents.map((content) => replaceWithStream([content], output)));
  const result = fs.readFileSync(scene.out);
  expect(contents.filter((content) => content.equals(result))).toHaveLength(1);
  expect(fs.readdirSync(scene.folder)).toEqual(['out']);
});

test('a rename that fails leaves the old file, and nothing else', () => {
  const scene = prepare();
  scene.create(0o640);
  const before = `fs.promises.rename = async () => {
    throw Object.assign(new Error(), { code: 'ENOSPC' }); };`;
  expect(scene.decrypt({ before })).toMatch(/^ENOSPC /);
  expect(scene.list()).toEqual({ out: '3 bytes 640' });
});

test.each([
  ['600', /^done$/, 'plaintext'],
  ['644', /^done$/, 'plaintext'],
  ['640', /^KeyspanUsage .*ACL cannot be read.*Give it mode 600.*left out/, '3 bytes'],
])('without koffi, a file of mode %s gives %s', (mode, outcome, content) => {
  const scene = prepare();
  scene.create(Number.parseInt(mode, 8));
  expect(scene.decrypt({ before: WITHOUT_KOFFI })).toMatch(outcome);
  expect(scene.list()).toEqual({ out: `${content} ${mode}` });
});

test('a file of mode 600 loads no native code', () => {
  const scene = prepare();
  scene.create(0o600);
  expect(scene.decrypt({ before: "process.dlopen = () => console.log('loaded');" })).toBe('done');
});

const setAcl = (...words: string[]) => execFileSync('setfacl', words);
const getAcl = (path: string) => execFileSync('getfacl', ['-cnp', path], { encoding: 'utf8' });

describe.each([
  ['no default ACL', ['-k']],
  ['a default ACL', ['-dm', `u:${BOB}:rw,g:${STRANGERS}:r`]],
])('in a folder with %s', { tags: 'linux' }, (_, folderAcl) => {
  test.each([
    'u::rw,g::r,o::-',
    'u::rw,g::rw,o::r',
    `u::rw,u:${ALICE}:r,g::-,o::-`,
    `u::r,g:${TEAM}:rw,g::-,m::r,o::-`,
    `u::rw,u:${ALICE}:-,g::r,o::r`,
  ])('the ACL %s stays as it is', (acl) => {
    const scene = prepare();
    scene.create(0o600);
    setAcl('--set', acl, scene.out);
    setAcl(...folderAcl, scene.folder);
    const before = getAcl(scene.out);
    expect(scene.decrypt()).toBe('done');
    expect([describeFile(scene.out), getAcl(scene.out)]).toEqual([
      expect.stringContaining('plaintext'),
      before,
    ]);
  });

  test('a new file gets the ACL that > would give it', () => {
    const scene = prepare();
    setAcl(...folderAcl, scene.folder);
    execFileSync('sh', ['-c', 'umask 022; : > other'], { cwd: scene.folder });
    expect(scene.decrypt()).toBe('done');
    expect(getAcl(scene.out)).toBe(getAcl(join(scene.folder, 'other')));
  });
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
    [ALICE, '640', [ALICE, TEAM], [ALICE, TEAM]],
    [ALICE, '440', [ALICE, TEAM], [ALICE, TEAM]],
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
    ['640', [BOB, TEAM], 'cannot keep that owner'],
    ['660', [BOB, TEAM], 'cannot keep that owner'],
    ['440', [ALICE, STRANGERS], 'cannot keep its group'],
    ['664', [ALICE, STRANGERS], 'cannot keep its group'],
    ['604', [ALICE, STRANGERS], 'cannot keep its group'],
  ])('a user is refused a file of mode %s and owners %j', (mode, owners, why) => {
    const scene = prepare();
    scene.create(Number.parseInt(mode, 8), ...owners);
    const meanwhile = "throw new Error('the work has begun')";
    expect(scene.decrypt({ before: AS_ALICE, meanwhile })).toContain(why);
    expect(scene.list()).toEqual({ out: `3 bytes ${mode}` });
  });

  test.for([
    [`u::rw,u:${BOB}:r,g::-,o::r`, [ALICE, STRANGERS], 'cannot keep its group'],
    [`u::rw,u:${ALICE}:-,g::r,o::r`, [BOB, TEAM], 'cannot keep that owner'],
  ] as const)('the ACL %s needs the owners %j', { tags: 'linux' }, ([acl, owners, why]) => {
    const scene = prepare();
    scene.create(0o644, ...owners);
    setAcl('--set', acl, scene.out);
    expect(scene.decrypt({ before: AS_ALICE })).toContain(why);
    expect(scene.list()).toEqual({ out: '3 bytes 644' });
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
