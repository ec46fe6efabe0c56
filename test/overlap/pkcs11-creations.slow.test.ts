// @module-tag long
import { afterAll, beforeAll } from 'vitest';
import { P11_TABLES } from '../support/overlap/p11-files.js';
import { P11Scene } from '../support/overlap/p11-scene.js';
import { testPairs } from '../support/overlap/pairs.js';

let scene: P11Scene;
beforeAll(async () => {
  scene = await P11Scene.open('cloudhsm');
});
afterAll(() => scene[Symbol.asyncDispose]());

for (const table of P11_TABLES.creations) testPairs(() => scene, table);
