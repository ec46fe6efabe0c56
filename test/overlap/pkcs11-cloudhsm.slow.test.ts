import { afterAll, beforeAll } from 'vitest';
import { P11Scene } from '../support/overlap/p11-scene.js';
import { createPinTable, ONE_KEY, ONE_PROGRAM, SEARCHES } from '../support/overlap/p11-tables.js';
import { testPairs } from '../support/overlap/pairs.js';

let scene: P11Scene;
beforeAll(async () => {
  scene = await P11Scene.open('cloudhsm');
});
afterAll(() => scene[Symbol.asyncDispose]());

for (const table of [SEARCHES, ONE_PROGRAM, ONE_KEY, createPinTable()])
  testPairs(() => scene, table);
