// @module-tag jdk
// @module-tag linux
// @module-tag long
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readCheck, startCheck, startRecord } from '../support/daemon/records.js';
import { JavaScene } from '../support/programs/java-scene.js';

let scene: JavaScene;
beforeAll(async () => {
  scene = await JavaScene.start({ hsms: 1 }, ['Habits']);
});
afterAll(() => scene[Symbol.asyncDispose]());

test("--program java finds a program's habits", async () => {
  const { home } = scene.daemon;
  await startRecord(home, { check: 'cloudhsm', programs: ['java'] });
  await scene.java(['Habits', 'wasteful']);
  expect((await readCheck(home)).waste).toMatchObject([
    { rule: 'session-keys', program: 'java', advice: expect.stringContaining('destroy()') },
    { rule: 'repeated-search', count: 52, advice: expect.stringContaining('KeyStore') },
  ]);
});

test("the provider's own sessions do not count against the program", async () => {
  const { home } = scene.daemon;
  await startCheck(home);
  // a slow answer makes each thread take a new session
  await scene.keyspan('fault add --call C_Sign --delay 2000 --times 200');
  await scene.java(['Habits', 'threads']);
  const { waste, functions } = await readCheck(home);
  expect(functions?.['C_OpenSession']).toBeGreaterThan(50);
  expect(waste).toEqual([]);
});
