// Faults that show in few answers, or that depend on earlier requests.
// In CI, planted-faults.slow.test.ts and load-answers.test.ts cover the check.
// @module-tag long
import { afterAll, beforeAll, expect, test } from 'vitest';
import { XKS_BOUNDS } from '../../../src/core/key-stores/xks-bounds.js';
import { CLAUSES, examine, type ProxyReport } from '../../../src/verdicts/xks-check/examination.js';
import type { ProxyPlan } from '../../../src/verdicts/xks-check/plan.js';
import { listFailures } from '../../../src/verdicts/xks-check/report-text.js';
import { describeRun, type SavedRun } from '../../../src/verdicts/xks-check/saved-run.js';
import { judge, LIGHT_LOAD, listFailed, planFor } from '../../support/xks/judged-proxy.js';
import { sendJson, XksProxy } from '../../support/xks/xks-proxy.js';

/** 1 % of it is two requests. */
const LOAD = { rate: 200, seconds: 1 };
const SHARED_STATE = expect.stringContaining('state that requests share');

const { answer_ms } = XKS_BOUNDS;
// a busy test machine must not change the reports
beforeAll(() => void Object.assign(XKS_BOUNDS, { answer_ms: 60_000 }));
afterAll(() => void Object.assign(XKS_BOUNDS, { answer_ms }));

/** The further keys and callers add many requests, and nothing to these tests. */
function planForOneKey(proxy: XksProxy, changes: Partial<ProxyPlan> = {}): ProxyPlan {
  const { access, settings, keyId } = planFor(proxy);
  return { access, settings, keyId, ...changes };
}

/** Changes the proxy when a clause has ended. */
async function judgeChanged(proxy: XksProxy, after: string, change: () => void, load = LIGHT_LOAD) {
  const { report } = await examine(
    planForOneKey(proxy),
    load,
    ({ id }) => id === after && change(),
  );
  return report;
}

const LAST_CLAUSE = CLAUSES.at(-1)?.id ?? '';

/** Calls `act` before the proxy sends each answer of the load, with that answer's number. */
function judgeLoad(proxy: XksProxy, act: (answers: number) => void): Promise<ProxyReport> {
  let answers = 0;
  const follow = (): void => {
    proxy.fault = (response, { status, body }) => {
      act((answers += 1));
      sendJson(response, status, body);
    };
  };
  return judgeChanged(proxy, LAST_CLAUSE, follow, LOAD);
}

test.each([
  ['damages the plaintext', 'decrypt'],
  ['damages the ciphertext', 'decrypt'],
  ['encrypts other data', 'decrypt'],
  ['strips trailing zeros', 'decrypt'],
  ['appends the tag', 'encrypt'],
  ['has IVs of 8 bytes', 'encrypt'],
  ['has no integrity value', 'integrity-value'],
  ['leaves the metadata out of the integrity value', 'integrity-value'],
])('a proxy that %s once under load fails the clause %s', async (name, id) => {
  await using proxy = await XksProxy.start();
  const report = await judgeLoad(proxy, (answers) => answers === 1 && proxy.once.add(name));
  expect(listFailures(report)).toMatchObject([
    { id, fix: SHARED_STATE, exchange: { response: expect.anything() } },
  ]);
});

test('the last ciphertext of the load is decrypted too', async () => {
  await using proxy = await XksProxy.start();
  const damageSecond = (): void => {
    proxy.fault = (response, { status, body }) => {
      proxy.once.add('damages the ciphertext');
      sendJson(response, status, body);
    };
  };
  const report = await judgeChanged(proxy, LAST_CLAUSE, damageSecond, { rate: 1, seconds: 1 });
  expect(listFailures(report)).toMatchObject([{ id: 'decrypt' }]);
});

test.each([
  [400, 'ValidationException'],
  [500, 'InternalException'],
])('a ciphertext that always gets %i fails the clause decrypt', async (refusal, errorName) => {
  await using proxy = await XksProxy.start();
  const report = await judgeChanged(
    proxy,
    LAST_CLAUSE,
    () => {
      proxy.once.add('damages the ciphertext');
      proxy.fault = (response, { status, body }) =>
        status === 400 ? sendJson(response, refusal, { errorName }) : sendJson(response, 200, body);
    },
    { rate: 1, seconds: 1 },
  );
  expect(listFailures(report)).toMatchObject([{ id: 'decrypt' }]);
});

test.each([
  [429, 'ThrottlingException'],
  [500, 'InternalException'],
])('if every Decrypt of the load gets %i, its ciphertexts are unchecked', async (code, name) => {
  await using proxy = await XksProxy.start();
  const refuseDecrypt = (): void => {
    proxy.fault = (response, { status, body }) => {
      if ('plaintext' in body) sendJson(response, code, { errorName: name });
      else sendJson(response, status, body);
    };
  };
  const report = await judgeChanged(proxy, LAST_CLAUSE, refuseDecrypt);
  expect(listFailed(report)).toEqual([]);
  expect(report.notes).toContainEqual(expect.stringContaining('3 ciphertexts of the load'));
});

test('many wrong answers fail the latency too, and are explained once', async () => {
  await using proxy = await XksProxy.start();
  const report = await judgeLoad(proxy, () => proxy.switches.add('damages the plaintext'));
  expect(listFailures(report)).toMatchObject([
    { id: 'decrypt' },
    { id: 'latency', groupedWith: 'decrypt' },
  ]);
});

test('an IV that repeats after 256 requests is found with a light load', async () => {
  await using proxy = await XksProxy.start();
  proxy.switches.add('counts its IVs in one byte');
  expect(listFailures(await judge(planForOneKey(proxy)))).toMatchObject([{ id: 'unique-iv' }]);
});

test('a proxy that repeats IVs only for short data fails the clause unique-iv', async () => {
  await using proxy = await XksProxy.start();
  proxy.switches.add('has a fixed IV for short data');
  expect(listFailures(await judge(planForOneKey(proxy)))).toMatchObject([{ id: 'unique-iv' }]);
});

test.each([
  [429, 'ThrottlingException'],
  [500, 'InternalException'],
])('the search for a repeated IV costs no clause if it gets %i', async (refusal, errorName) => {
  await using proxy = await XksProxy.start();
  const usual = await judge(planForOneKey(proxy));
  // the clauses and a light load need fewer
  let allowed = 200;
  proxy.fault = (response, { status, body }) => {
    if ('ciphertext' in body && (allowed -= 1) < 0) sendJson(response, refusal, { errorName });
    else sendJson(response, status, body);
  };
  const report = await judge(planForOneKey(proxy));
  expect(allowed).toBeLessThan(0);
  expect(listFailures(report)).toEqual([]);
  expect(report.untested).toEqual(usual.untested);
});

test.each([
  ['from before the load', 'counts its IVs in memory', 1],
  ['of the load', 'has IVs of 16 bytes', 20],
])('an IV %s that comes again fails the clause unique-iv', async (_, name, restartAt) => {
  await using proxy = await XksProxy.start();
  proxy.switches.add(name);
  const report = await judgeLoad(proxy, (answers) => {
    proxy.switches.add('counts its IVs in memory');
    if (answers === restartAt) proxy.restart({ keepsConnections: true });
  });
  expect(listFailures(report)).toMatchObject([{ id: 'unique-iv' }]);
});

test('an IV of a saved run that comes again under load fails the clause earlier-ivs', async () => {
  await using proxy = await XksProxy.start();
  proxy.once.add('has a fixed IV');
  const { samples } = await examine(planForOneKey(proxy), LIGHT_LOAD);
  const { ivs } = describeRun('external-1', samples) as SavedRun;
  const plan = planForOneKey(proxy, { earlier: { samples: [], ivs } as never });
  const repeat = ({ id }: { id: string }) => id === LAST_CLAUSE && proxy.once.add('has a fixed IV');
  const { report } = await examine(plan, LIGHT_LOAD, repeat);
  expect(listFailures(report)).toMatchObject([{ id: 'earlier-ivs' }]);
});

test('a proxy that keeps additional data on a connection is told so', async () => {
  await using proxy = await XksProxy.start();
  proxy.switches.add('keeps additional data on a connection');
  expect(listFailures(await judge(planForOneKey(proxy)))).toMatchObject([
    { id: 'optional-fields', fix: expect.stringContaining('earlier request') },
  ]);
});

test.each([
  ['names the next version of its key', { fix: SHARED_STATE }],
  ['damages the plaintext', { fix: SHARED_STATE }],
  ['fails to encrypt', { title: 'The proxy fails a valid request now and then' }],
])('an optional field is not blamed if the proxy %s once', async (name, advice) => {
  await using proxy = await XksProxy.start();
  proxy.switches.add('rotates its key');
  const report = await judgeChanged(proxy, 'later-decrypt', () => proxy.once.add(name));
  expect(listFailures(report)).toMatchObject([{ id: 'optional-fields', ...advice }]);
});

test.each([
  ['keeps up', { rate: 2, seconds: 2 }],
  // all requests are sent before the first answer is read
  ['lags behind', { rate: 1_000_000_000, seconds: 8 / 1_000_000_000 }],
])('a rotation that loses the old key is explained once if Encrypt %s', async (_, load) => {
  await using proxy = await XksProxy.start();
  const report = await judgeChanged(proxy, 'later-decrypt', () => proxy.addKey('external-1'), load);
  expect(listFailures(report).filter(({ groupedWith }) => !groupedWith)).toMatchObject([
    { title: 'The proxy can no longer decrypt a ciphertext from the start of the check' },
  ]);
});

test('a proxy that rotates its key passes, although each version uses the same IVs', async () => {
  await using proxy = await XksProxy.start();
  proxy.switches.add('rotates its key');
  expect(listFailures(await judge(planForOneKey(proxy), LOAD))).toEqual([]);
});

test('a proxy with 1 % of failed answers under load passes', async () => {
  await using proxy = await XksProxy.start();
  const report = await judgeLoad(proxy, (answers) => {
    if (answers !== 1) return;
    proxy.once.add('fails to encrypt').add('loses sight of the key');
  });
  expect(listFailures(report)).toEqual([]);
  expect(report.latency).toMatchObject({ requests: 200, failed: 2 });
});

test('a proxy with a few late answers under load passes', async () => {
  await using proxy = await XksProxy.start();
  let answers = 0;
  const dropSome = (): void => {
    proxy.fault = (response, { status, body }) => {
      answers += 1;
      if (answers !== 10 && answers !== 11) sendJson(response, status, body);
    };
  };
  const report = await judgeChanged(proxy, LAST_CLAUSE, dropSome, LOAD);
  expect(listFailures(report)).toEqual([]);
  expect(report.latency).toMatchObject({ requests: 200, late: 2 });
});
