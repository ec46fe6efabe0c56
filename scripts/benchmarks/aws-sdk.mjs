// @ts-check
// Measures Encrypt through AWS's SDK for JavaScript: over the WebSocket, against Keyspan's HTTP
// endpoint, and against local-kms if BENCH_LOCAL_KMS names that program.
import { KMS } from '@aws-sdk/client-kms';
import { LOCAL_KMS, runIsolated, withLocalKms } from './cold.mjs';
import { middle } from './figures.mjs';

/** @typedef {{ root: string }} Context */

const ROUNDS = 7;
const ROUND_MS = 1_500;
const WARM_UP_MS = 6_000;
const IN_FLIGHT = [32, 1];
const Plaintext = Buffer.alloc(32, 7);

/**
 * @param {() => Promise<unknown>} encrypt
 * @param {number} inFlight
 * @param {number} milliseconds
 */
async function measureRate(encrypt, inFlight, milliseconds) {
  const start = performance.now();
  let count = 0;
  const lane = async () => {
    for (; performance.now() < start + milliseconds; count += 1) await encrypt();
  };
  await Promise.all(Array.from({ length: inFlight }, lane));
  return (count * 1_000) / (performance.now() - start);
}

/** @param {import('@aws-sdk/client-kms').KMSClientConfig} config */
async function prepare(config) {
  const kms = new KMS(config);
  const KeyId = (await kms.createKey({})).KeyMetadata?.KeyId;
  const encrypt = () => kms.encrypt({ KeyId, Plaintext });
  await measureRate(encrypt, 32, WARM_UP_MS);
  return encrypt;
}

/**
 * @param {string} name
 * @param {() => Promise<unknown>} own
 * @param {() => Promise<unknown>} other
 */
async function compare(name, own, other) {
  const figures = [];
  for (const inFlight of IN_FLIGHT) {
    const rounds = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      const value = await measureRate(own, inFlight, ROUND_MS);
      const reference = await measureRate(other, inFlight, ROUND_MS);
      rounds.push({ value, reference, ratio: value / reference });
    }
    figures.push(middle(`${name} ${inFlight}`, 'requests/s', rounds));
  }
  return figures;
}

/** @param {Context} context */
export async function measureAll(context) {
  /** @type {typeof import('../../src/testing/testing.js')} */
  const { startKeyspan } = await import(import.meta.resolve('keyspan/testing'));
  const keyspan = await startKeyspan({ hsms: 3 });
  try {
    const own = await prepare((await keyspan.client()).awsConfig);
    const figures = await compare('http', own, await prepare(keyspan.aws));
    if (!LOCAL_KMS) return figures;
    /** @param {{ port: number }} server */
    const compareWithLocalKms = async ({ port }) => {
      const other = await prepare({ ...keyspan.aws, endpoint: `http://127.0.0.1:${port}` });
      return await compare('local-kms', own, other);
    };
    return [...figures, ...(await withLocalKms(context, compareWithLocalKms))];
  } finally {
    await keyspan.stop();
  }
}

/** @param {Context} context */
export const awsSdk = (context) =>
  LOCAL_KMS ? runIsolated(import.meta.url, context) : measureAll(context);
