// @module-tag acl
// @module-tag linux
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { ALICE, AS_ALICE, BOB, describeFile, prepare, STRANGERS, TEAM } from './output-scene.js';

const setAcl = (...words: string[]) => execFileSync('setfacl', words);
const getAcl = (path: string) => execFileSync('getfacl', ['-cnp', path], { encoding: 'utf8' });

describe.each([
  ['no default ACL', ['-k']],
  ['a default ACL', ['-dm', `u:${BOB}:rw,g:${STRANGERS}:r`]],
])('in a folder with %s', (_, folderAcl) => {
  test.each([
    'u::rw,g::-,o::-',
    `u::rw,u:${ALICE}:r,g::-,m::-,o::-`,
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
    expect(scene.write()).toBe('done');
    expect([describeFile(scene.out), getAcl(scene.out)]).toEqual([
      expect.stringContaining('plaintext'),
      before,
    ]);
  });

  test('a new file gets the ACL that > would give it', () => {
    const scene = prepare();
    setAcl(...folderAcl, scene.folder);
    execFileSync('sh', ['-c', 'umask 022; : > other'], { cwd: scene.folder });
    expect(scene.write()).toBe('done');
    expect(getAcl(scene.out)).toBe(getAcl(join(scene.folder, 'other')));
  });
});

describe('with several users', () => {
  beforeEach(({ skip }) => skip(process.getuid?.() !== 0, 'only root can become another user'));

  test.for([
    [`u::rw,u:${BOB}:r,g::-,o::r`, [ALICE, STRANGERS], 'cannot keep its group'],
    [`u::rw,u:${ALICE}:-,g::r,o::r`, [BOB, TEAM], 'cannot keep that owner'],
  ] as const)('the ACL %s needs the owners %j', ([acl, owners, why]) => {
    const scene = prepare();
    scene.create(0o644, ...owners);
    setAcl('--set', acl, scene.out);
    expect(scene.write({ before: AS_ALICE })).toContain(why);
    expect(scene.list()).toEqual({ out: '3 bytes 644' });
  });
});
