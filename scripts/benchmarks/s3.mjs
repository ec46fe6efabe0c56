// Measures S3 with SSE-KMS against a bare server that hashes, encrypts and stores the same bytes,
// and against MinIO with its encryption on.
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { median, middle } from './figures.mjs';
import { load } from './kms.mjs';
import { checksumOf } from './s3-client.mjs';
import { startBare, startKeyspan, startMinio } from './s3-servers.mjs';

const MIB = 1 << 20;
const ROUNDS = 5;
const SMALL_INFLIGHT = 16;
const SMALL_ROUND_MS = 1_500;

async function timed(work) {
  const begin = performance.now();
  await work();
  return performance.now() - begin;
}

/** Alternates between Keyspan and each reference, after a round to warm up. */
async function compare(name, unit, measure, keyspan, references) {
  const rounds = [];
  for (let round = 0; round <= ROUNDS; round += 1) {
    const measured = [await measure(keyspan)];
    for (const server of Object.values(references)) measured.push(await measure(server));
    if (round > 0) rounds.push(measured);
  }
  return Object.keys(references).map((other, at) => {
    const pairs = rounds.map(([value, ...others]) => ({ value, reference: others[at] }));
    const ratios = pairs.map((pair) => ({ ...pair, ratio: pair.value / pair.reference }));
    return middle(`${name} ${other}`.trim(), unit, ratios);
  });
}

const inParallel = (count, work) => Promise.all(Array.from({ length: count }, (_, at) => work(at)));

/** Requests per second. Each of the concurrent senders has an object of its own. */
async function rate(send) {
  const end = performance.now() + SMALL_ROUND_MS;
  let count = 0;
  const ms = await timed(() =>
    inParallel(SMALL_INFLIGHT, async (at) => {
      for (; performance.now() < end; count += 1) await send(`/bench/small-${at}`);
    }),
  );
  return (1_000 * count) / ms;
}

/** @param context `root`: a directory; `cli(home, …words)` runs a command */
export async function s3(context) {
  const [large, small] = [randomBytes(64 * MIB), randomBytes(4_096)];
  const [ofLarge, ofSmall] = [checksumOf(large), checksumOf(small)];
  const speed = async (transfer) => (1_000 * 64) / (await timed(transfer));
  const putLarge = ({ client }) => speed(() => client.put('/bench/large', large, ofLarge));
  const getLarge = ({ client }) => speed(() => client.send('GET', '/bench/large'));
  const putSmall = ({ client }) => rate((target) => client.put(target, small, ofSmall));
  const getSmall = ({ client }) => rate((target) => client.send('GET', target));
  const servers = [startKeyspan, startBare, startMinio].map((start) => start(context));
  const [keyspan, bare, minio] = await Promise.all(servers);
  try {
    return [
      ...(await compare('put 64M', 'MiB/s', putLarge, keyspan, { bare, minio })),
      ...(await compare('get 64M', 'MiB/s', getLarge, keyspan, { bare, minio })),
      ...(await compare('put 4K', 'requests/s', putSmall, keyspan, { minio })),
      ...(await compare('get 4K', 'requests/s', getSmall, keyspan, { minio })),
      await encryptDuring(keyspan, () => putLarge(keyspan)),
    ];
  } finally {
    for (const { stop } of [keyspan, bare, minio]) stop();
  }
}

/** The latency of Encrypt while uploads run, compared with that of an idle daemon. */
async function encryptDuring({ client, kms }, upload) {
  const request = kms.request('Encrypt', { KeyId: client.kmsKey, Plaintext: 'aGVsbG8=' });
  const latency = async () => (await load(kms.port, request, { connections: 1 })).medianMs;
  await latency();
  const rounds = [];
  for (let round = 0; round < 3; round += 1) {
    const reference = await latency();
    const state = { isMeasuring: true };
    const keepUploading = async () => {
      while (state.isMeasuring) await upload();
    };
    const measuring = latency().finally(() => (state.isMeasuring = false));
    const [value] = await Promise.all([measuring, keepUploading()]);
    rounds.push({ value, reference, ratio: value / reference });
  }
  return middle('upload+kms', 'ms', rounds);
}

/** A page from the middle of 100,000 objects, compared with an installation that has 1,000. */
export async function s3Listing(context) {
  const name = (at) => `object-${String(at).padStart(6, '0')}`;
  const fill = async (count) => {
    const server = await startKeyspan(context);
    await inParallel(50, async (first) => {
      for (let at = first; at < count; at += 50) await server.client.put(`/bench/${name(at)}`);
    });
    return { ...server, after: count > 1_000 ? name(count / 2) : 'a' };
  };
  const [many, few] = [await fill(100_000), await fill(1_000)];
  const page = async ({ client, after }) => {
    const samples = [];
    const list = () => client.send('GET', `/bench?list-type=2&start-after=${after}`);
    for (let count = 0; count < 21; count += 1) samples.push(await timed(list));
    return median(samples);
  };
  try {
    return await compare('list page', 'ms', page, many, { '': few });
  } finally {
    for (const { stop } of [many, few]) stop();
  }
}

/** The daemon's peak memory after it has stored and served 5 GiB, compared with 256 MiB. */
export async function s3Memory(context) {
  const { client, pid, stop } = await startKeyspan(context);
  const block = randomBytes(MIB);
  const peakAfter = async (mebibytes) => {
    const body = Readable.from(Array.from({ length: mebibytes }, () => block));
    await client.put('/bench/huge', body, { 'content-length': String(mebibytes * MIB) });
    const length = await client.send('GET', '/bench/huge');
    if (length !== mebibytes * MIB) throw new Error(`got only ${length} bytes`);
    return Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) / 1_024;
  };
  try {
    const [reference, value] = [await peakAfter(256), await peakAfter(5 * 1_024)];
    return { name: '5 GiB memory', unit: 'MiB', value, reference, ratio: value / reference };
  } finally {
    stop();
  }
}
