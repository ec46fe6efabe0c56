// One run shows which generated proxies would get to make their mistake.
// generated-proxies.slow.test.ts shows that the check then notices it.
import { expect, test } from 'vitest';
import { GENERATED_PROXIES, intercept, type Call } from '../../support/xks/generated-proxies.js';
import { judge, listFailed, planFor } from '../../support/xks/judged-proxy.js';
import { sendJson, XksProxy } from '../../support/xks/xks-proxy.js';

test('the check sends each generated proxy a request that it gets wrong', async () => {
  await using proxy = await XksProxy.start();
  const calls: Call[] = [];
  intercept(proxy, (call, response) => {
    calls.push(call);
    sendJson(response, call.status, call.body);
  });
  expect(listFailed(await judge(planFor(proxy)))).toEqual([]);
  const missed = GENERATED_PROXIES.filter(({ isWrong }) => !calls.some(isWrong));
  expect(missed.map(({ name }) => name)).toEqual([]);
});
