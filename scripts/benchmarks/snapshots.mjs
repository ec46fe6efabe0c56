// What a test pays for starting from the same state as the others: a snapshot of 100 KMS keys, and
// restores. The reference is another cluster instead, the only way without them.
import { startKeyspan } from '../../dist/testing/testing.js';
import { execFileSync } from './deadlines.mjs';
import { median } from './figures.mjs';

const KEYS = 100;
/** made by a test, and as many destroyed */
const CHANGED = 5;
const ROUNDS = 5;
const WEEK = '7d1h';

async function timed(work) {
  const begin = performance.now();
  await work();
  return performance.now() - begin;
}

async function destroy({ kms }, clock, ids) {
  for (const KeyId of ids) await kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 });
  await clock.advance(WEEK);
}

/** @param context `program`: the command line's file */
export async function snapshots({ program }) {
  const rounds = Array.from({ length: 3 }, () => {
    const begin = performance.now();
    execFileSync(process.execPath, [program, 'run', '--', 'true']);
    return performance.now() - begin;
  });
  const reference = median(rounds);
  const keyspan = await startKeyspan();
  try {
    const samples = await measure(keyspan);
    return Object.entries(samples).map(([what, times]) => {
      const value = median(times);
      return { name: `snapshot ${what}`, unit: 'ms', value, reference, ratio: value / reference };
    });
  } finally {
    await keyspan.stop();
  }
}

async function measure(keyspan) {
  const client = await keyspan.client();
  const ids = [];
  for (let made = 0; made < KEYS; made += 1) ids.push((await client.kms.createKey()).KeyId);
  const samples = { take: [], undo: [], all: [] };
  for (let round = 0; round < ROUNDS; round += 1) {
    let snapshot;
    samples.take.push(await timed(async () => (snapshot = await keyspan.snapshot())));
    const restore = () => timed(() => keyspan.restore(snapshot));
    for (let made = 0; made < CHANGED; made += 1) await client.kms.createKey();
    await destroy(client, keyspan.clock, ids.slice(0, CHANGED));
    samples.undo.push(await restore());
    await destroy(client, keyspan.clock, ids);
    samples.all.push(await restore());
    await snapshot.delete();
  }
  return samples;
}
