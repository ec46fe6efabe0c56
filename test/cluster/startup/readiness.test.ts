// A new leader finds HSMs that were started long ago. Changes wait for as long as it does.
import { Duplex } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Member } from '../../../src/cluster/records/member.js';
import { waitUntilReady } from '../../../src/cluster/startup/readiness.js';
import { LIMITS } from '../../../src/core/limits.js';
import { Condition } from '../../../src/core/tasks/condition.js';
import { LeadingHost } from '../../../src/machines/hsms/leading-host.js';
import { clusterRecord, hsmRecord } from '../../support/cluster/cluster-record.js';
import { silentLog } from '../../support/silent-log.js';

const FOREVER = { timeoutMs: 3_600_000, settleMs: 3_600_000, signal: new AbortController().signal };
const record = clusterRecord({ availability: 2, clusterKey: 'a'.repeat(32) });

/** An HSM on another machine, which reports this state. It never answers. */
function silentHsm(state: string): Member {
  const member = new Member(hsmRecord(), 1);
  const roster = { placement: () => 'b', presence: () => ({}) };
  const access = {
    status: async () => ({ state, failures: 0 }),
    connect: async () => new Duplex({ read() {}, write: (_bytes, _encoding, done) => done() }),
  };
  const host = new LeadingHost({ number: 1, isValid: true }, roster, access);
  const hsm = { id: member.id, member, intent: 'run', log: silentLog(), joined: () => true };
  member.supervisor = host.supervise({ ...hsm, family: record.id, changed: () => undefined });
  member.supervisor.start();
  onTestFinished(() => member.supervisor[Symbol.asyncDispose]());
  return member;
}

async function outcome(
  members: readonly object[],
  afterMs: number,
  options = FOREVER,
): Promise<string> {
  let result = 'waiting';
  waitUntilReady({ members, record }, new Condition(), options).then(
    () => (result = 'ready'),
    (error) => (result = error.message),
  );
  await vi.advanceTimersByTimeAsync(afterMs);
  return result;
}

function useFakeTimers(): void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
}

test('a new leader does not wait for an HSM that hangs', async () => {
  useFakeTimers();
  const active = { channel: {}, supervisor: { intent: 'run', failures: 0 } };
  expect(await outcome([active, silentHsm('HUNG')], 1_000)).toBe('ready');
});

test("a cluster's only HSM never counts as hung, and is given one attempt to answer", async () => {
  useFakeTimers();
  const afterMs = LIMITS.frame_hello_timeout_ms + 1_000;
  expect(await outcome([silentHsm('ACTIVE')], afterMs)).toContain('it does not answer');
});

test.each([
  ['waiting', 0],
  ['ready', 1],
])('a start is %s when a slow HSM has failed %i times', async (expected, failures) => {
  useFakeTimers();
  const active = { channel: {}, supervisor: { intent: 'run', failures: 0 } };
  const slow = { copied: 0, supervisor: { intent: 'run', state: 'STARTING', pid: 1, failures } };
  expect(await outcome([active, slow], 1_000, { ...FOREVER, settleMs: 0 })).toBe(expected);
});
