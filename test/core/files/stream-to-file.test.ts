import * as fs from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { replaceWithStream } from '../../../src/core/files/stream-to-file.js';
import {
  ALICE,
  AS_ALICE,
  BOB,
  describeFile,
  PLAINTEXT,
  prepare,
  ROOT,
  STRANGERS,
  TEAM,
} from './output-scene.js';

test.each([
  ['022', 'plaintext 644'],
  ['077', 'plaintext 600'],
])('a new file follows the umask %s', (umask, out) => {
  const scene = prepare();
  expect(scene.write({ before: `process.umask(0o${umask})` })).toBe('done');
  expect(scene.list()).toEqual({ out });
});

const MODES = ['600', '644', '640', '660'];

test.each(MODES)(
  'a file of mode %s is replaced, and its hard link keeps the old content',
  (mode) => {
    const scene = prepare();
    scene.create(Number.parseInt(mode, 8));
    fs.linkSync(scene.out, join(scene.folder, 'link'));
    expect(scene.write()).toBe('done');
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
    outcome = scene.write({ before });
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
  expect(scene.write({ before })).toMatch(/^ENOSPC /);
  expect(scene.list()).toEqual({ out: '3 bytes 640' });
});

const WITHOUT_KOFFI = "process.dlopen = () => { throw new Error('left out'); };";

test.each([
  ['600', /^done$/, 'plaintext'],
  ['644', /^done$/, 'plaintext'],
  ['640', /^KeyspanUsage .*ACL cannot be read.*Give it mode 600.*left out/, '3 bytes'],
])('without koffi, a file of mode %s gives %s', (mode, outcome, content) => {
  const scene = prepare();
  scene.create(Number.parseInt(mode, 8));
  expect(scene.write({ before: WITHOUT_KOFFI })).toMatch(outcome);
  expect(scene.list()).toEqual({ out: `${content} ${mode}` });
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
  expect(scene.write({ meanwhile })).toBe('');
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
  expect(scene.write({ meanwhile })).toContain(outcome);
  expect(scene.list()).toEqual(files);
});

describe('with several users', () => {
  beforeEach(({ skip }) => skip(process.getuid?.() !== 0, 'only root can become another user'));
  const findOwners = (path: string) => [fs.statSync(path).uid, fs.statSync(path).gid];

  test('a refusal comes before the work', () => {
    const scene = prepare();
    scene.create(0o600, BOB, TEAM);
    const meanwhile = "throw new Error('the work has begun')";
    expect(scene.write({ before: AS_ALICE, meanwhile })).toContain('cannot keep that owner');
  });

  test('a file that is write-protected meanwhile is refused', () => {
    const scene = prepare();
    scene.create(0o644, ALICE, ALICE);
    const meanwhile = "fs.chmodSync('out', 0o444)";
    expect(scene.write({ before: AS_ALICE, meanwhile })).toContain('write-protected');
    expect(scene.list()).toEqual({ out: '3 bytes 444' });
  });

  test("a folder's setgid bit does not change the group of a file", () => {
    const scene = prepare();
    fs.chownSync(scene.folder, ROOT, STRANGERS);
    fs.chmodSync(scene.folder, 0o2777);
    scene.create(0o664, ALICE, TEAM);
    expect(scene.write({ before: AS_ALICE })).toBe('done');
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
    expect(scene.write(script)).toMatch(why);
    expect(scene.list()).toEqual({ out: '3 bytes 644' });
  });

  test("a file of the shared folder's owner is not planted", () => {
    const scene = prepare(0o1777);
    fs.chownSync(scene.folder, BOB, BOB);
    expect(scene.write({ before: PLANT })).toBe('done');
  });
});
