// Measures RSA-2048 signatures through one client session against two bare processes, one per core,
// that sign directly with the module.
import { join } from 'node:path';
import { run } from './deadlines.mjs';
import { middle } from './figures.mjs';

const BARE = new URL('./bare.mjs', import.meta.url).pathname;
const BARE_PROCESSES = 2;
const IN_FLIGHT = 32;
const WARM_UP_MS = 6_000;
const ROUND_MS = 3_000;
const ROUNDS = 7;

/** Total signatures per second with all bare processes signing concurrently. */
async function bareRate(root, round) {
  const rates = Array.from({ length: BARE_PROCESSES }, async (_, index) => {
    const directory = join(root, `sign-${round}-${index}`);
    const { stdout } = await run(process.execPath, [BARE, 'sign', directory, String(ROUND_MS)]);
    return JSON.parse(stdout).perSecond;
  });
  return (await Promise.all(rates)).reduce((sum, rate) => sum + rate, 0);
}

async function rate(session, key, milliseconds) {
  const request = {
    key,
    mechanism: { name: 'rsa-pkcs', hash: 'sha256' },
    data: Buffer.alloc(32, 7),
  };
  const begin = performance.now();
  let count = 0;
  const lane = async () => {
    while (performance.now() - begin < milliseconds) {
      await session.sign(request);
      count += 1;
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, lane));
  return (count * 1_000) / (performance.now() - begin);
}

/** @param context `root`; `connect()`; `credentials()` */
export async function signatures({ root, connect, credentials }) {
  const client = await connect();
  const session = await client.session(credentials().cryptoUser);
  const { privateKey } = await session.generateKeyPair({
    spec: { type: 'rsa', bits: 2_048 },
    publicKey: { label: 'bench', attributes: { verify: true } },
    privateKey: { label: 'bench', attributes: { sign: true } },
  });
  const key = privateKey['key-reference'];
  await rate(session, key, WARM_UP_MS);
  const rounds = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const reference = await bareRate(root, round);
    const value = await rate(session, key, ROUND_MS);
    rounds.push({ value, reference, ratio: value / reference });
  }
  await session.logout();
  await client[Symbol.asyncDispose]();
  return middle('sign', 'signatures/s', rounds);
}
