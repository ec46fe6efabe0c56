import { monotonic } from '../../core/clock.js';
import { deadlineIn, pause } from '../../core/deadline.js';
import { equalConstantTime } from '../../core/bytes.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { LIMITS } from '../../core/limits.js';
import { count } from '../analysis/record-text.js';
import { writeXksBody } from '../../protocol/xks/body.js';
import { XksFailure } from '../../protocol/xks/failure.js';
import { writeXksPath } from '../../protocol/xks/operations.js';
import { ProxyClient, type Exchange as ClientExchange } from '../../protocol/xks/proxy-client.js';
import { CAUSES } from './advice/causes.js';
import { describeExchange, type Exchange, type ReportedExchange } from './exchange.js';
import { ALL_ROUTES, createData, findSample, toDecrypt, toEncrypt } from './kms-calls.js';
import type { Advice } from './outcomes.js';
import type { Probe } from './probe.js';
import { hideSecrets } from '../../protocol/xks/secrets.js';

export interface Load {
  /** requests per second */
  readonly rate: number;
  readonly seconds: number;
}

/** How a proxy kept up with a load. Times in milliseconds. Only a failure has advice. */
export interface LatencyReport extends Load, Partial<Advice> {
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
  /** a request that shows the failure */
  readonly exchange?: ReportedExchange | undefined;
}

interface Problem {
  readonly reason: string;
  readonly advice: Advice;
  readonly exchange: Exchange | undefined;
}

interface Timed {
  readonly ms: number;
  readonly failure: XksFailure | undefined;
}

const findPercentile = (times: readonly number[], share: number): number =>
  Math.round((times.toSorted((a, b) => a - b)[Math.ceil(times.length * share) - 1] ?? 0) * 10) / 10;

/** Keeps a request of the load if it has failed. The client does not tell its headers. */
function keepFailed({ plan, exchanges }: Probe, ended: ClientExchange): void {
  const { operation, response, ms, failure } = ended;
  if (!failure) return;
  const target = writeXksPath({ uriPath: plan.access.uriPath, operation, keyId: plan.keyId });
  const body = Buffer.from(writeXksBody(ended.request));
  const request = { method: 'POST', target, headers: {}, body };
  exchanges.set(failure, {
    operation,
    request,
    changes: [],
    response: response && { ...response, ms },
  });
}

/**
 * Sends data keys to encrypt and decrypt in turn, at a steady rate, whether or not the proxy keeps
 * up. Each request is timed from when it was due, so that queueing on our side is included.
 */
async function applyLoad(proxy: Probe, { rate, seconds }: Load): Promise<Timed[]> {
  const { access, settings, keyId } = proxy.plan;
  const patienceMs = LIMITS.xks_check_patience_ms;
  using client = new ProxyClient(access, { ...settings, answerMs: patienceMs }, (ended) =>
    keepFailed(proxy, ended),
  );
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
    await client.ask('Decrypt', keyId, toDecrypt(proxy, sample), {
      ...demands,
      accept: ({ plaintext }) => {
        if (!equalConstantTime(plaintext, sample.plaintext))
          throw new XksFailure('WrongPlaintext', 'Decrypt returns a different plaintext');
      },
    });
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
function findSlowness({ unanswered, answers }: Probe): Problem | undefined {
  const [first] = unanswered;
  if (first) {
    const requests = count(unanswered.length, 'request');
    const reason = `${requests} timed out, the first was ${first.reason}`;
    return { reason, advice: CAUSES.timeout, exchange: first.exchange };
  }
  for (const operation of ALL_ROUTES) {
    const own = answers.filter((answer) => answer.operation === operation && answer.status === 200);
    const median = findPercentile(
      own.map(({ ms }) => ms),
      0.5,
    );
    if (median <= XKS_BOUNDS.answer_ms) continue;
    const reason = `half of the answers to ${operation} took ${median} ms or more`;
    const exchange = own.find(({ ms }) => ms > XKS_BOUNDS.answer_ms)?.exchange;
    return { reason, advice: CAUSES.slow, exchange };
  }
  return undefined;
}

function describeOverload(proxy: Probe, late: number, errors: readonly XksFailure[]): Problem {
  const reasons: string[] = [];
  const [first] = errors;
  if (late > 0)
    reasons.push(`${count(late, 'answer')} came late, which a busy machine can cause too`);
  if (first)
    reasons.push(`${count(errors.length, 'request')} failed, the first because ${first.message}`);
  return {
    reason: reasons.join('; '),
    advice: first ? CAUSES.errorsUnderLoad : CAUSES.slow,
    exchange: first && proxy.exchanges.get(first),
  };
}

export async function measureLatency(proxy: Probe, load: Load): Promise<LatencyReport> {
  // the load would only repeat what another clause has found
  const canMeasure = proxy.passed.has('overlapping-requests') && !proxy.isGone;
  const all = canMeasure ? await applyLoad(proxy, load) : [];
  const served = all.filter(({ failure }) => failure?.fault !== 'ThrottlingException');
  const errors = served.flatMap(({ failure }) => (failure && !failure.isLate ? failure : []));
  const late = served.filter(
    ({ ms, failure }) => failure?.isLate ?? ms > XKS_BOUNDS.answer_ms,
  ).length;
  const failed = errors.length + late;
  const isOverloaded = failed > served.length / 100;
  const problem =
    findSlowness(proxy) ?? (isOverloaded ? describeOverload(proxy, late, errors) : undefined);
  const [median = 0, p99 = 0, max = 0] = [0.5, 0.99, 1].map((share) =>
    findPercentile(
      served.map(({ ms }) => ms),
      share,
    ),
  );
  const counts = { requests: all.length, failed, late, throttled: all.length - served.length };
  const measured = { ...load, ...counts, median, p99, max };
  if (!problem) return { ...measured, passed: served.length > 0 };
  const reason = hideSecrets(problem.reason, proxy.plan);
  const exchange = problem.exchange && describeExchange(problem.exchange, proxy.plan);
  return { ...measured, passed: false, reason, exchange, ...problem.advice };
}
