// In CI, softhsm.slow.test.ts and module.slow.test.ts cover the module.
// @module-tag long
import { writeSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { data, mechanism, number } from './comparison/arguments.js';
import { Comparison } from './comparison/comparison.js';
import { signWithEmptyDsaKey, useDamagedKey } from './comparison/damaged-keys.js';
import { writeEpisode, writeTour } from './comparison/episodes.js';
import { useOwnKeys } from './comparison/operations.js';
import { Random } from './comparison/random.js';
import { Script } from './comparison/script.js';
import { begin } from './comparison/tokens.js';

/** `CALLS[:SEED]`; see test/README.md */
const [count = '10000', SEED = 'keyspan'] = process.env['TESTS_COMPARISON']?.split(':') ?? [];
const CALLS = Number(count);
/** An HSM is killed three times in a short run, and less often in a long one. */
const CALLS_PER_KILL = Math.min(CALLS / 3, 40_000);
const DIFFERENCES_MAX = 25;
/** SoftHSM2 lists single DES even where its OpenSSL lacks it. */
const SINGLE_DES = [0x120, 0x121, 0x122, 0x125, 0x1100, 0x1101];

const comparison = new Comparison();
beforeAll(() => comparison.start());
afterAll(() => comparison[Symbol.asyncDispose]());

test(
  'random calls get the same results as from SoftHSM2, also while an HSM is killed',
  { timeout: 300_000 + 15 * CALLS },
  async () => {
    const { counts, differences, listedMechanisms, provenMechanisms } = comparison;
    await comparison.run('the tour', writeTour(SEED));
    for (let i = 0; counts.calls < CALLS && differences.length < DIFFERENCES_MAX; i += 1) {
      const isDurable = counts.calls > (counts.kills + 0.5) * CALLS_PER_KILL;
      const seed = `${SEED}/${i}`;
      await comparison.run(seed, writeEpisode(seed, { calls: isDurable ? 400 : 1_500, isDurable }));
    }
    if (process.env['TESTS_COMPARISON']) writeSync(1, `${JSON.stringify(counts)}\n`);
    expect(differences.splice(0).join('\n\n')).toBe('');
    expect(counts.kills).toBeGreaterThan(0);
    expect(counts.successes).toBeGreaterThanOrEqual(counts.calls / 2);
    expect(listedMechanisms.size).toBeGreaterThan(60);
    const unproven = [...listedMechanisms].filter((type) => !provenMechanisms.has(type));
    expect(unproven.filter((type) => !SINGLE_DES.includes(type))).toEqual([]);
  },
);

test.each([
  ['a search that fails at its start stays active', 'long-a/73'],
  ['a repeated Init fails with an empty OAEP label that is not NULL', 'long-b/46'],
  ['an RSA key with the wrong exponent signs', 'long-f/2'],
])('%s, as in SoftHSM2', async (_, seed) => {
  await comparison.run(seed, writeEpisode(seed, { calls: 1_500, isDurable: false }));
  expect(comparison.differences.splice(0).join('\n\n')).toBe('');
});

test("a parameter that SoftHSM2 ignores may hold another mechanism's struct", async () => {
  const script = new Script(new Random(SEED), { isDurable: false });
  script.carefully(() => {
    begin(script);
    // EdDSA, cofactor ECDH, SP 800-108, HKDF, and CloudHSM's GCM and SP 800-108
    for (const type of [0x1057, 0x1051, 0x3ac, 0x402a, 0x8000_1087, 0x8000_0001]) {
      for (let words = 1; words <= 9; words += 1) {
        // as a pointer, 1 is invalid
        const parameter = Array.from({ length: words }, () => 1);
        script.inSession('C_DigestInit', mechanism(type, parameter));
      }
    }
  });
  await comparison.run('ignored parameters', script);
  expect(comparison.differences.splice(0).join('\n\n')).toBe('');
});

test('C_InitToken checks the PIN before a missing label, as SoftHSM2 does', async () => {
  const script = new Script(new Random(SEED), { isDurable: false });
  script.carefully(() => {
    script.call('C_Initialize', number(0));
    for (const pin of ['123', '1234', 'p'.repeat(256)]) {
      script.call('C_InitToken', number(0), data(pin), number(0));
    }
  });
  await comparison.run('missing label', script);
  expect(comparison.differences.splice(0).join('\n\n')).toBe('');
});

test('damaged keys that crash SoftHSM2 get an error, and no HSM is lost', async () => {
  const { counts, differences } = comparison;
  const { crashes } = counts;
  const scenarios = [signWithEmptyDsaKey, ...Array.from({ length: 12 }, () => useDamagedKey)];
  for (const [i, scenario] of scenarios.entries()) {
    const seed = `${SEED}/damaged/${i}`;
    const script = new Script(new Random(seed), { isDurable: false });
    script.carefully(() => {
      begin(script);
      for (let round = 0; round < 12; round += 1) script.play(scenario);
    });
    await comparison.run(seed, script);
  }
  expect(differences.splice(0).join('\n\n')).toBe('');
  expect(counts.crashes).toBeGreaterThan(crashes);
});

test('threads that create, use and destroy keys get the results of a single thread', async () => {
  const threads = 8;
  const script = new Script(new Random(SEED), { isDurable: false });
  script.carefully(() => begin(script));
  const setup = script.calls.splice(0).map(({ line }) => line);
  for (let i = 0; i < 4; i += 1) script.carefully(() => script.play(useOwnKeys));
  const work = script.calls.map(({ line }) => line);
  const alone = await comparison.startSoftHsm().send(setup).send(work).finish();
  const keyspan = await comparison.startKeyspan();
  const together = await keyspan.send([...setup, `threads n${threads}`, ...work]).finish();
  const expected = Array.from({ length: threads }, () => alone.slice(setup.length)).flat();
  expect(expected).toHaveLength(threads * work.length);
  expect(together.slice(setup.length)).toEqual(expected);
});
