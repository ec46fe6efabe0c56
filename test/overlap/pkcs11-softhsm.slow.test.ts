// @module-tag long
import { afterAll, beforeAll } from 'vitest';
import { change } from '../support/overlap/operations.js';
import { P11Scene, SO_PIN } from '../support/overlap/p11-scene.js';
import { createPinTable, ONE_KEY, ONE_PROGRAM } from '../support/overlap/p11-tables.js';
import { testPairs } from '../support/overlap/pairs.js';

let scene: P11Scene;
beforeAll(async () => {
  scene = await P11Scene.open('softhsm');
});
afterAll(() => scene[Symbol.asyncDispose]());

const changePin = (role: 'user' | 'so') =>
  change<P11Scene>(
    `the operator changes the PIN as the ${role}`,
    ({ endpoints, serial, pin, newPins }, place) =>
      endpoints.operate('TokenChangePin', {
        serial,
        role,
        pin: role === 'so' ? SO_PIN : pin,
        newPin: newPins[place],
      }),
  );

const PINS = createPinTable(changePin('user'), changePin('so'));

for (const table of [{ ...ONE_PROGRAM, regressions: [] }, ONE_KEY, PINS])
  testPairs(() => scene, table);
