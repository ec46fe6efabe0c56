import { batch, computed, effect, signal, type ReadonlySignal } from '@preact/signals';
import { CLOSED_LINE, type LiveFrame } from '../../../protocol/console/frames.js';
import { request } from './api.js';
import { forgetSecret, secret } from './secret.js';

const RETRY_MS = 500;
/** A connection without a frame for this long is given up, because the daemon may be frozen. */
const SILENCE_MS = 10_000;
export const HISTORY_MS = 60_000;

/** The latest frame. A component that reads it is drawn again for every frame. */
export const frame = signal<LiveFrame>();
export const connection = signal<'connecting' | 'open' | 'lost' | 'closed'>('connecting');

interface RateReading {
  readonly atMs: number;
  /** by HSM id, and under `all` the rate of all requests */
  readonly rates: Readonly<Record<string, number>>;
}
/** The rates of the last minute, oldest first. */
export const rateHistory = signal<readonly RateReading[]>([]);

/** A part of the frames, as a signal that changes only when that part does. */
function select<T>(pick: (latest: LiveFrame) => T): ReadonlySignal<T | undefined> {
  const text = computed(() => frame.value && JSON.stringify(pick(frame.value)));
  return computed(() => (text.value === undefined ? undefined : (JSON.parse(text.value) as T)));
}

export const installation = select(({ state, version, home, account, region }) => ({
  state,
  version,
  home,
  account,
  region,
}));

const clusterStates = select((latest) =>
  latest.clusters.map(
    ({ hsms, traffic: _traffic, requests: _requests, failovers: _failovers, ...cluster }) => ({
      ...cluster,
      hsms: hsms.map(({ id, az, state }) => ({ id, az, state })),
    }),
  ),
);
/** The clusters without their measurements. */
export const clusters = computed(() => clusterStates.value ?? []);
export type Cluster = (typeof clusters.value)[number];

/** The simulated time of the latest frame. Reading it does not subscribe to frames. */
export const simulatedMs = (): number => (frame.peek()?.atMs ?? 0) + (frame.peek()?.offsetMs ?? 0);

/** Receives frames for as long as there is a secret. */
export function followFrames(): void {
  effect(() => {
    if (secret.value === undefined) return undefined;
    const signedOut = new AbortController();
    void keepConnected(signedOut.signal);
    return () => signedOut.abort();
  });
}

async function keepConnected(signedOut: AbortSignal): Promise<void> {
  while (!signedOut.aborted) {
    // every failure means the same here, and the next attempt follows
    await readFrames(signedOut).catch(() => undefined);
    if (!signedOut.aborted) connection.value = 'lost';
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

async function readFrames(signedOut: AbortSignal): Promise<void> {
  const silent = new AbortController();
  let timer = setTimeout(() => silent.abort(), SILENCE_MS);
  const { body } = await request('live', { signal: AbortSignal.any([signedOut, silent.signal]) });
  const reader = (body as ReadableStream<BufferSource>)
    .pipeThrough(new TextDecoderStream())
    .getReader();
  let rest = '';
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    clearTimeout(timer);
    timer = setTimeout(() => silent.abort(), SILENCE_MS);
    const lines = (rest + read.value).split('\n');
    rest = lines.pop() ?? '';
    const newest = lines.at(-1);
    if (newest === CLOSED_LINE) return signOut();
    if (newest !== undefined) accept(JSON.parse(newest) as LiveFrame);
  }
}

function signOut(): void {
  connection.value = 'closed';
  forgetSecret();
}

function accept(latest: LiveFrame): void {
  const { atMs, clusters } = latest;
  const hsms = clusters.flatMap((cluster) => cluster.hsms);
  const rates = {
    ...Object.fromEntries(clusters.map(({ id, traffic }) => [id, traffic.rate])),
    ...Object.fromEntries(hsms.map(({ id, rate }) => [id, rate])),
  };
  const recent = rateHistory.peek().filter((reading) => reading.atMs > atMs - HISTORY_MS);
  batch(() => {
    frame.value = latest;
    rateHistory.value = [...recent, { atMs, rates }];
    connection.value = 'open';
  });
}
