// The steady load, whose answers are timed and judged.
import { setImmediate } from 'node:timers/promises';
import { monotonic } from '../../core/clock.js';
import { deadlineIn, pause } from '../../core/deadline.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { LIMITS } from '../../core/limits.js';
import { XksFailure } from '../../protocol/xks/failure.js';
import type { XksOperation } from '../../protocol/xks/operations.js';
import { ProxyClient, type Exchange as ClientExchange } from '../../protocol/xks/proxy-client.js';
import type { XksRequests } from '../../protocol/xks/requests.js';
import { CAUSES } from './advice/causes.js';
import { createData, toDecrypt, toEncrypt } from './kms-calls.js';
import { LoadAnswers, toExchange } from './load-answers.js';
import type { Problem, Violation } from './outcomes.js';
import type { Probe, Sample } from './probe.js';
import { countRequests, measure, type Tally, type TimedRequest } from './timing/tally.js';

export interface Load {
  /** requests per second */
  readonly rate: number;
  readonly seconds: number;
}

interface LoadResult {
  readonly tally: Tally;
  /** by the id of the clause */
  readonly violations: ReadonlyMap<string, Violation>;
}

interface Outcome {
  readonly ended: ClientExchange;
  /** why the answer is wrong, if it is one to Decrypt or is unreadable */
  readonly mistake: string | undefined;
}

/** A sender that has fallen behind reads the answers after this many requests. */
const BURST_MAX = 16;
/** If 1 % of requests fail at random, a sound ciphertext fails all these once in a million. */
const REPEATS = 3;
/** enough for a counter of one byte to wrap around */
const IVS_MIN = 257;
const IVS_AT_ONCE = 8;

/** Starts the turns at a steady rate, whether or not earlier ones have ended, and waits for all. */
async function pace(
  { rate, turns }: { readonly rate: number; readonly turns: number },
  take: (turn: number, dueMs: number) => Promise<unknown>,
): Promise<void> {
  const beganMs = monotonic();
  const pending = new Set<Promise<unknown>>();
  for (let turn = 0; turn < turns; turn += 1) {
    const dueMs = beganMs + (turn * 1_000) / rate;
    if (dueMs > monotonic()) await pause(dueMs - monotonic());
    else if (turn % BURST_MAX === 0) await setImmediate();
    const taken: Promise<unknown> = take(turn, dueMs).then(() => pending.delete(taken));
    pending.add(taken);
  }
  await Promise.all(pending);
}

const isThrottled = ({ ended }: Outcome): boolean => ended.failure?.fault === 'ThrottlingException';

const findError = ({ ended: { failure }, mistake }: Outcome): string | undefined =>
  failure?.isLate ? undefined : (mistake ?? failure?.message);

function classify(outcome: Outcome, ms: number): TimedRequest['result'] {
  if (isThrottled(outcome)) return 'throttled';
  if (findError(outcome) !== undefined) return 'error';
  return outcome.ended.failure?.isLate || ms > XKS_BOUNDS.answer_ms ? 'late' : 'answered';
}

const describeError = ({ plan }: Probe, outcome: Outcome): Problem => ({
  reason: findError(outcome) ?? '',
  advice: outcome.mistake === undefined ? CAUSES.errorsUnderLoad : CAUSES.sharedState,
  exchange: toExchange(plan, outcome.ended),
});

/** Each request is timed from when it was due, so that queueing on our side is included. */
async function timeLoad(
  probe: Probe,
  { rate, seconds }: Load,
  send: (turn: number) => Promise<Outcome>,
): Promise<Tally> {
  let firstError: Problem | undefined;
  const runLoad = async (): Promise<TimedRequest[]> => {
    const requests: TimedRequest[] = [];
    await pace({ rate, turns: Math.max(1, Math.round(rate * seconds)) }, async (turn, dueMs) => {
      const outcome = await send(turn);
      const ms = monotonic() - dueMs;
      const result = classify(outcome, ms);
      if (result === 'error') firstError ??= describeError(probe, outcome);
      requests.push({ beganMs: dueMs, ms, result });
    });
    return requests;
  };
  const tally = await measure(runLoad, probe.watch);
  return { ...tally, firstError: tally.errors > 0 ? firstError : undefined };
}

/** Decrypts the waiting ciphertexts, and tells damaged ones from transient errors. */
async function decryptRest(
  answers: LoadAnswers,
  rate: number,
  decrypt: (sample: Sample) => Promise<Outcome>,
): Promise<void> {
  const decryptNext = (): Promise<Outcome> => decrypt(answers.takeSample());
  await pace({ rate, turns: answers.waiting }, decryptNext);
  for (let repeats = 0; repeats < REPEATS; repeats += 1) {
    answers.repeatDoubted();
    await pace({ rate, turns: answers.waiting }, decryptNext);
  }
  if (answers.doubted === 0) return;
  const { ended } = await decrypt(answers.verified);
  if (!ended.failure) answers.blameDoubted();
}

/** Makes up for a light load. It gives up if the proxy throttles, or gives no further IV. */
async function collectIvs(answers: LoadAnswers, encrypt: () => Promise<Outcome>): Promise<void> {
  while (answers.ivs < IVS_MIN) {
    const before = answers.ivs;
    const outcomes = await Promise.all(Array.from({ length: IVS_AT_ONCE }, encrypt));
    if (answers.ivs === before || outcomes.some(isThrottled)) return;
  }
}

/** Sends new data keys to encrypt, and their ciphertexts to decrypt, in turn. */
export async function applyLoad(probe: Probe, load: Load): Promise<LoadResult> {
  // the load would only repeat what another clause has found
  if (!probe.passed.has('overlapping-requests') || probe.isGone)
    return { tally: countRequests([]), violations: new Map() };
  const { access, settings, keyId } = probe.plan;
  const patienceMs = LIMITS.xks_check_patience_ms;
  const exchanges = new WeakMap<object, ClientExchange>();
  using client = new ProxyClient(access, { ...settings, answerMs: patienceMs }, (ended) =>
    exchanges.set(ended.request, ended),
  );
  const send = async <O extends XksOperation>(operation: O, request: XksRequests[O]) => {
    const demands = { deadline: deadlineIn(patienceMs) };
    await client.ask(operation, keyId, request, demands).catch((error: unknown) => {
      if (!(error instanceof XksFailure)) throw error;
    });
    return exchanges.get(request) as ClientExchange<O>;
  };
  const answers = new LoadAnswers(probe);
  const kmsOperation = probe.passed.has('kms-operations') ? 'GenerateDataKey' : 'Encrypt';
  const encrypt = async (): Promise<Outcome> => {
    const ended = await send('Encrypt', toEncrypt(probe, createData(), { kmsOperation }));
    return { ended, mistake: answers.judgeEncrypt(ended) };
  };
  const decrypt = async (sample: Sample): Promise<Outcome> => {
    const ended = await send('Decrypt', toDecrypt(probe, sample));
    return { ended, mistake: answers.judgeDecrypt(ended, sample) };
  };

  // KMS keeps its connections open
  await encrypt();
  const tally = await timeLoad(probe, load, (turn) =>
    turn % 2 === 0 ? encrypt() : decrypt(answers.takeSample()),
  );
  // these are not timed
  await decryptRest(answers, load.rate, decrypt);
  const unchecked = answers.describeUnchecked();
  if (unchecked) probe.cryptographyNotes.add(unchecked);
  await collectIvs(answers, encrypt);
  return { tally, violations: answers.listViolations() };
}
