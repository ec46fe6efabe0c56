// @ts-check
// Measures the time from `up --detach` to the first Encrypt after a clean stop, against the same
// start without the HSMs' manifests.
import { join } from 'node:path';
import { middle } from './figures.mjs';
import { fill, removeManifests } from './growth.mjs';

/** @typedef {import('./growth.mjs').Context} Context */

const KEY_COUNTS = [500, 5_000];
const ROUNDS = 5;

/**
 * Stops the installation again, which writes new manifests.
 * @param {Context} context
 * @param {string} home
 * @param {string} KeyId
 */
async function measureStartMs({ cli, connect }, home, KeyId) {
  const began = performance.now();
  cli(home, 'up', '--detach', '--port', '0');
  const client = await connect(home);
  await client.call('Encrypt', { KeyId, Plaintext: Buffer.alloc(32, 7) });
  const ms = performance.now() - began;
  await client.close();
  cli(home, 'down');
  return ms;
}

/**
 * @param {Context} context
 * @param {string} home
 * @param {number} count
 */
async function measureHome(context, home, count) {
  const { cli, connect } = context;
  cli(home, 'up', '--detach', '--port', '0');
  const client = await connect(home);
  const keys = await fill(client, count);
  await client.close();
  cli(home, 'down');

  const rounds = [];
  for (const key of keys.slice(-ROUNDS)) {
    const value = await measureStartMs(context, home, key);
    removeManifests(home);
    const reference = await measureStartMs(context, home, key);
    rounds.push({ value, reference, ratio: value / reference });
  }
  return middle(`start, ${count}`, 'ms', rounds);
}

/** @param {Context} context */
export async function manifest(context) {
  const home = join(context.root, 'manifest');
  const figures = [];
  try {
    for (const count of KEY_COUNTS) figures.push(await measureHome(context, home, count));
    return figures;
  } finally {
    context.cli(home, 'down');
  }
}
