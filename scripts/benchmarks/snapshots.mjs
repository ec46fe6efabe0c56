// Measures what it costs to start every test from the same state: taking and restoring a snapshot
// of 100 KMS keys. The reference is starting a new cluster, the only alternative to snapshots.
import { startKeyspan } from '../../dist/testing/testing.js';
import { execFileSync } from './deadlines.mjs';
import { median } from './figures.mjs';

const KEYS = 100;
/** the number of keys that a test creates, and also destroys */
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

/** @param context `program`: the path of the CLI */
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
