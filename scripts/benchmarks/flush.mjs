// What flushing adds to CreateKey: a persistent home against a temporary one on the same disk.
import { closeSync, fsyncSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { median, middle } from './figures.mjs';

const ROUNDS = 7;
const MANY_KEYS = 10_000;
const LOADS = [
  { inflight: 1, count: 20 },
  { inflight: 32, count: 128 },
];

/** @returns the milliseconds for each key */
async function createKeys(client, { inflight, count }) {
  let left = count;
  const create = async () => {
    while (left > 0) {
      left -= 1;
      await client.call('CreateKey', {});
    }
  };
  const start = performance.now();
  await Promise.all(Array.from({ length: inflight }, create));
  return (performance.now() - start) / count;
}

/** @returns the milliseconds that this disk needs to flush a new file and its folder */
function timeTwoFlushes(folder, name) {
  const start = performance.now();
  writeFileSync(join(folder, name), Buffer.alloc(1_024), { flush: true });
  const descriptor = openSync(folder, 'r');
  fsyncSync(descriptor);
  closeSync(descriptor);
  return performance.now() - start;
}

async function compare(name, [persistent, temporary]) {
  const figures = [];
  for (const load of LOADS) {
    const rounds = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      const reference = await createKeys(temporary, load);
      const value = await createKeys(persistent, load);
      rounds.push({ value, reference, ratio: value / reference, above: value - reference });
    }
    figures.push(middle(`${name} x${load.inflight}`, 'ms', rounds));
  }
  return figures;
}

export async function flush({ root, cli, connect }) {
  const homes = [join(root, 'persistent'), join(root, 'temporary')];
  cli(homes[0], 'up', '--detach', '--port', '0');
  cli(homes[1], 'up', '--detach', '--port', '0', '--ephemeral');
  const clients = await Promise.all(homes.map((home) => connect(home)));
  try {
    const few = await compare('flush', clients);
    for (const client of clients) await createKeys(client, { inflight: 32, count: MANY_KEYS });
    const many = await compare('flush 10k', clients);
    const value = median(Array.from({ length: 51 }, (_, n) => timeTwoFlushes(root, `file-${n}`)));
    const lines = [`This disk flushes a new file and its folder in ${value.toFixed(2)} ms.`];
    return [...few, ...many, { name: 'two flushes', unit: 'ms', value, lines }];
  } finally {
    for (const client of clients) await client[Symbol.asyncDispose]();
    for (const home of homes) cli(home, 'down', '--delete', '--yes');
  }
}
