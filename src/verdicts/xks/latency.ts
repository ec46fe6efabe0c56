import { monotonic } from '../../core/clock.js';
import { deadlineIn, pause } from '../../core/deadline.js';
import { equalConstantTime } from '../../core/bytes.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { LIMITS } from '../../core/limits.js';
import { count } from '../../record/record-text.js';
import { XksFailure } from '../../xks/failure.js';
import { ProxyClient } from '../../xks/proxy-client.js';
import { ALL_ROUTES, createData, findSample, toDecrypt, toEncrypt } from './kms-calls.js';
import type { Probe } from './probe.js';

export interface Load {
  /** requests per second */
  readonly rate: number;
  readonly seconds: number;
}

/** How a proxy kept up with a load. Times in milliseconds. */
export interface LatencyReport extends Load {
  /** 0 if it was not measured */
  readonly requests: number;
  /** requests that got an error, or no response in time */
  readonly failed: number;
  /** those of them that were only late */
  readonly late: number;
  /** A proxy may throttle, so these have not failed. */
  readonly throttled: number;
  readonly median: number;
  readonly p99: number;
  readonly max: number;
  /** whether at least 99% of the requests were answered within the time that KMS allows */
  readonly passed: boolean;
  /** why it failed. Absent if it passed, or was not tested */
  readonly reason?: string | undefined;
}

interface Timed {
  readonly ms: number;
  readonly failure: XksFailure | undefined;
}

const findPercentile = (times: readonly number[], share: number): number =>
  Math.round((times.toSorted((a, b) => a - b)[Math.ceil(times.length * share) - 1] ?? 0) * 10) / 10;

/**
 * Sends data keys to encrypt and decrypt in turn, at a steady rate, whether or not the proxy keeps
 * up. Each request is timed from when it was due, so that queueing on our side is included.
 */
async function applyLoad(proxy: Probe, { rate, seconds }: Load): Promise<Timed[]> {
  const { access, settings, keyId } = proxy.plan;
  const patienceMs = LIMITS.xks_check_patience_ms;
  using client = new ProxyClient(access, { ...settings, answerMs: patienceMs });
  const sample = findSample(proxy);
  const kmsOperation = proxy.passed.has('kms-operations') ? 'GenerateDataKey' : 'Encrypt';
  const ask = async (turn: number): Promise<void> => {
    const demands = { deadline: deadlineIn(patienceMs) };
    if (turn % 2 === 0)
      return void (await client.ask(
        'Encrypt',
        keyId,
        toEncrypt(proxy, createData(), { kmsOperation }),
        demands,
      ));
    const { plaintext } = await client.ask('Decrypt', keyId, toDecrypt(proxy, sample), demands);
    if (!equalConstantTime(plaintext, sample.plaintext))
      throw new XksFailure('WrongPlaintext', 'Decrypt returns a different plaintext');
  };
  const time = async (turn: number, dueMs: number): Promise<Timed> => {
    const failure = await ask(turn).then(
      () => undefined,
      (error: unknown) => {
        if (error instanceof XksFailure) return error;
        throw error;
      },
    );
    return { ms: monotonic() - dueMs, failure };
  };
  // KMS keeps its connections open
  await time(0, 0);
  const beganMs = monotonic();
  const pending: Promise<Timed>[] = [];
  for (let turn = 0; turn < Math.max(1, Math.round(rate * seconds)); turn += 1) {
    const dueMs = beganMs + (turn * 1_000) / rate;
    if (dueMs > monotonic()) await pause(dueMs - monotonic());
    pending.push(time(turn, dueMs));
  }
  return await Promise.all(pending);
}

/** The load has no health checks and no new keys, but KMS allows those no more time. */
function findSlowness({ unanswered, answers }: Probe): string | undefined {
  const [first] = unanswered;
  if (first) return `${count(unanswered.length, 'request')} timed out, the first was ${first}`;
  const medians = ALL_ROUTES.map((operation) => {
    const own = answers.filter((one) => one.operation === operation && one.status === 200);
    return {
      operation,
      ms: findPercentile(
        own.map(({ ms }) => ms),
        0.5,
      ),
    };
  });
  const slow = medians.find(({ ms }) => ms > XKS_BOUNDS.answer_ms);
  return slow && `half of the answers to ${slow.operation} took ${slow.ms} ms or more`;
}

export async function measureLatency(proxy: Probe, load: Load): Promise<LatencyReport> {
  // the load would only repeat what another clause has found
  const canMeasure = proxy.passed.has('overlapping-requests') && !proxy.isGone;
  const all = canMeasure ? await applyLoad(proxy, load) : [];
  const served = all.filter(({ failure }) => failure?.fault !== 'ThrottlingException');
  const errors = served.flatMap(({ failure }) =>
    failure && !failure.isLate ? failure.message : [],
  );
  const late = served.filter(
    ({ ms, failure }) => failure?.isLate ?? ms > XKS_BOUNDS.answer_ms,
  ).length;
  const failed = errors.length + late;
  const problems = [
    late > 0 && `${count(late, 'answer')} came late, which a busy machine can cause too`,
    errors.length > 0 &&
      `${count(errors.length, 'request')} failed, the first because ${errors[0]}`,
  ];
  const reason =
    findSlowness(proxy) ??
    (failed > served.length / 100 ? problems.filter(Boolean).join('; ') : undefined);
  const [median = 0, p99 = 0, max = 0] = [0.5, 0.99, 1].map((share) =>
    findPercentile(
      served.map(({ ms }) => ms),
      share,
    ),
  );
  const counts = { requests: all.length, failed, late, throttled: all.length - served.length };
  return { ...load, ...counts, median, p99, max, passed: served.length > 0 && !reason, reason };
}
