import { assert, expect, test } from 'vitest';
import { CAUSES } from '../../../src/verdicts/xks-check/advice/causes.js';
import { sample } from '../../support/sample.js';
import {
  GENERATED_PROXIES,
  intercept,
  plantMistake,
  plantTwin,
} from '../../support/xks/generated-proxies.js';
import { judge, listFailed, planFor } from '../../support/xks/judged-proxy.js';
import { DENIED_PRINCIPAL } from '../../support/xks/proxy-guards.js';
import { sendJson, XksProxy } from '../../support/xks/xks-proxy.js';

const wrong = GENERATED_PROXIES.filter(({ mistake }) => mistake !== 'delays');
const late = GENERATED_PROXIES.filter(({ mistake }) => mistake === 'delays');

test.for(sample(wrong, 5))('a proxy that $name fails, and its twin passes', async (generated) => {
  await using proxy = await XksProxy.start();
  plantMistake(proxy, generated);
  expect(listFailed(await judge(planFor(proxy)))).not.toEqual([]);
  plantTwin(proxy, generated);
  expect(listFailed(await judge(planFor(proxy)))).toEqual([]);
});

test.each(['in encrypt, only for 2049 bytes of data', 'in decrypt, only for a new connection'])(
  'a proxy that is late %s fails only the latency',
  async (kind) => {
    await using proxy = await XksProxy.start();
    const generated = late.find(({ name }) => name.endsWith(kind));
    assert(generated);
    plantMistake(proxy, generated);
    const report = await judge(planFor(proxy));
    expect(listFailed(report)).toEqual([]);
    expect(report.latency).toMatchObject({ passed: false, reason: expect.any(String) });
  },
);

test('a proxy that confuses the keys of overlapping requests fails the clause other-key', async () => {
  await using proxy = await XksProxy.start();
  let lastKey = '';
  intercept(proxy, ({ route, keyId, status, body }, response) => {
    lastKey = keyId;
    const answer = (): void => {
      const isConfused = route === 'decrypt' && status === 200 && lastKey !== keyId;
      if (isConfused) sendJson(response, 400, { errorName: 'InvalidCiphertextException' });
      else sendJson(response, status, body);
    };
    setTimeout(answer, 1);
  });
  const { clauses } = await judge(planFor(proxy));
  expect(clauses.filter(({ passed }) => !passed)).toMatchObject([
    { id: 'other-key', ...CAUSES.confusedKeys },
  ]);
});

test('a second key that may only decrypt leaves its clause untested', async () => {
  await using proxy = await XksProxy.start();
  const plan = planFor(proxy);
  proxy.addKey('other').usage = ['DECRYPT'];
  const report = await judge(plan);
  expect(report.untested).toContainEqual(
    expect.objectContaining({ id: 'other-key', requestedBy: '--other-key' }),
  );
});

test('a policy may allow the denied caller to use the second key', async () => {
  await using proxy = await XksProxy.start();
  intercept(proxy, ({ keyId, metadata, status, body }, response) => {
    const isAllowed = keyId === 'other' && metadata['awsPrincipalArn'] === DENIED_PRINCIPAL;
    sendJson(response, isAllowed ? 200 : status, isAllowed ? {} : body);
  });
  const report = await judge(planFor(proxy));
  expect(listFailed(report)).toEqual([]);
  expect(report.notes).toContainEqual(expect.stringContaining('lets --denied-principal use'));
});
