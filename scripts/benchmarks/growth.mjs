// @ts-check
// Measures the CPU time and memory of a daemon and three HSMs with 20,000 KMS keys, against 200.
// Creating the keys takes minutes. BENCH_HOMES names a folder that keeps them for the next run.
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { waitFor } from './deadlines.mjs';
import { median } from './figures.mjs';
import { readCpuMs, readMemoryMib } from './process-usage.mjs';

/**
 * @typedef {import('../../src/client/client.js').KeyspanClient} Client
 * @typedef {{ name: string, unit: string, value: number }} Figure
 * @typedef {object} Context
 * @property {string} root
 * @property {(home: string, ...words: string[]) => string} cli
 * @property {(home: string) => Promise<Client>} connect
 */

const FEW = 200;
const MANY = 20_000;
const IN_FLIGHT = 16;
/** keeps the small tokens below 250 objects, above which HSMs delete in another way */
const DELETIONS = 25;
const DELETION_ROUNDS = 5;
/** all background work has begun this long after a start, including the first repair round */
const BACKGROUND_DELAY_MS = 32_000;
const QUIET_CPU_MS_PER_SECOND = 30;

/**
 * @template T
 * @param {T[]} items
 * @param {(item: T) => Promise<unknown>} work
 */
async function forEachConcurrently(items, work) {
  const remaining = items.values();
  const lane = async () => {
    for (const item of remaining) await work(item);
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, lane));
}

/**
 * Creates keys until there are `count`, and returns the ids of all.
 * @param {Client} client
 * @param {number} count
 */
export async function fill(client, count) {
  const keys = await listKeys(client);
  await forEachConcurrently(Array.from({ length: count - keys.length }), async () => {
    const { KeyId } = await client.kms.createKey();
    keys.push(KeyId);
  });
  return keys;
}

/**
 * @param {Client} client
 * @param {string} [Marker]
 * @returns {Promise<string[]>}
 */
async function listKeys(client, Marker) {
  const result = await client.kms.listKeys({ Limit: 1_000, ...(Marker && { Marker }) });
  const rest = result.NextMarker ? await listKeys(client, result.NextMarker) : [];
  return [...result.Keys.map(({ KeyId }) => KeyId), ...rest];
}

/**
 * @param {string} home
 * @param {() => Promise<unknown>} work
 */
async function measureCpuMs(home, work) {
  const before = readCpuMs(home);
  await work();
  return readCpuMs(home) - before;
}

/** @param {string} home */
async function waitUntilQuiet(home) {
  const isQuiet = async () =>
    (await measureCpuMs(home, () => pause(1_000))) <= QUIET_CPU_MS_PER_SECOND;
  await waitFor('the background work to end', isQuiet);
}

/**
 * The CPU seconds of a start, including the background work that follows it.
 * @param {Context} context
 * @param {string} home
 */
async function measureStart({ cli }, home) {
  cli(home, 'up', '--detach', '--port', '0');
  await pause(BACKGROUND_DELAY_MS);
  await waitUntilQuiet(home);
  return readCpuMs(home) / 1_000;
}

/**
 * The CPU milliseconds for destroying a crypto-user's key, which has no waiting period.
 * @param {Context} context
 * @param {string} home
 * @param {Client} client
 */
async function measureDeletion({ cli }, home, client) {
  const [username, password] = JSON.parse(cli(home, 'env', '--json')).CLOUDHSM_PIN.split(':');
  const user = await client.session({ username, password });
  const generate = () =>
    user.generateKey({ spec: { type: 'aes', length: 32 }, key: { label: 'k' } });
  const rounds = [];
  for (let round = 0; round < DELETION_ROUNDS; round += 1) {
    const generated = await Promise.all(Array.from({ length: DELETIONS }, generate));
    await waitUntilQuiet(home);
    const deleteAll = async () => {
      for (const key of generated) await user.deleteKey(key['key-reference']);
      await waitUntilQuiet(home);
    };
    rounds.push((await measureCpuMs(home, deleteAll)) / DELETIONS);
  }
  return median(rounds);
}

/** @param {string} home */
export function removeManifests(home) {
  const hsms = join(home, 'hsms');
  for (const hsm of readdirSync(hsms)) rmSync(join(hsms, hsm, 'manifest'), { force: true });
}

/**
 * @param {Context} context
 * @param {string} home
 * @param {string[]} keys
 * @returns {Promise<Figure[]>}
 */
async function measureRunning(context, home, keys) {
  const idleMs = await measureCpuMs(home, () => pause(60_000));
  const client = await context.connect(home);
  const Plaintext = Buffer.alloc(32, 7);
  await forEachConcurrently(keys, (KeyId) => client.call('Encrypt', { KeyId, Plaintext }));
  await waitUntilQuiet(home);
  const memory = readMemoryMib(home);
  const deletion = await measureDeletion(context, home, client);
  await client.close();
  return [
    { name: 'memory, used', unit: 'MiB', value: memory },
    { name: 'destroy a key', unit: 'CPU ms', value: deletion },
    { name: 'idle minute', unit: 'CPU s', value: idleMs / 1_000 },
  ];
}

/**
 * @param {Context} context
 * @param {number} count
 * @returns {Promise<Figure[]>}
 */
async function measureHome(context, count) {
  const { root, cli, connect } = context;
  const home = join(process.env.BENCH_HOMES ?? root, `home-${count}`);
  try {
    cli(home, 'up', '--detach', '--port', '0');
    const client = await connect(home);
    const keys = await fill(client, count);
    await client.close();
    cli(home, 'down');

    const start = { name: 'start', unit: 'CPU s', value: await measureStart(context, home) };
    const memory = { name: 'memory', unit: 'MiB', value: readMemoryMib(home) };
    const running = await measureRunning(context, home, keys);
    cli(home, 'down');

    removeManifests(home);
    const value = await measureStart(context, home);
    return [start, { name: 'no manifest', unit: 'CPU s', value }, memory, ...running];
  } finally {
    cli(home, 'down');
  }
}

/** @param {Context} context */
export async function growth(context) {
  const references = await measureHome(context, FEW);
  const figures = await measureHome(context, MANY);
  return figures.map((figure, at) => {
    const reference = references[at]?.value ?? NaN;
    return { ...figure, reference, ratio: figure.value / reference };
  });
}
