import { expect, onTestFinished, test } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import { CAUSES } from '../../../../src/verdicts/xks-check/advice/causes.js';
import { buildRequest } from '../../../../src/verdicts/xks-check/kms-calls.js';
import { Probe } from '../../../../src/verdicts/xks-check/probe.js';
import { planFor } from '../../../support/xks/judged-proxy.js';
import { sendJson, XksProxy } from '../../../support/xks/xks-proxy.js';

const PATIENCE_MS = 500;

/** Stalls this process beyond the deadline of the first requests, whose answers it never sees. */
async function sendStalled(stalls: number): Promise<number> {
  await using proxy = await XksProxy.start();
  using probe = new Probe(planFor(proxy));
  const send = () => probe.send('GetHealthStatus', buildRequest(probe, 'GetHealthStatus'));
  await send();
  const { xks_check_patience_ms } = LIMITS;
  onTestFinished(() => void Object.assign(LIMITS, { xks_check_patience_ms }));
  Object.assign(LIMITS, { xks_check_patience_ms: PATIENCE_MS });
  let left = stalls;
  proxy.fault = (response, { status, body }) => {
    if (left === 0) return sendJson(response, status, body);
    left -= 1;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PATIENCE_MS * 2);
    if (left === 0) Object.assign(LIMITS, { xks_check_patience_ms });
  };
  return (await send()).status;
}

test('a request that times out while the check is stalled is repeated', async () => {
  expect(await sendStalled(1)).toBe(200);
});

test('if each repetition is stalled too, the machine gets the blame', async () => {
  await expect(sendStalled(Infinity)).rejects.toMatchObject({
    evidence: { advice: CAUSES.busyMachine },
  });
});
