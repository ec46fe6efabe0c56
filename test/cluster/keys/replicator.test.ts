import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { Member } from '../../../src/cluster/records/member.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { eventually, signal } from '../../support/daemon/daemon-fixture.js';
import { SYMMETRIC } from '../../../src/core/vault.js';

let fixture: ClusterFixture;
beforeAll(async () => {
  // on a busy machine, an HSM may take longer to restart than a create usually waits
  Object.assign(LIMITS, { create_wait_ms: 30_000 });
  fixture = await ClusterFixture.start(3);
});
afterAll(() => fixture?.[Symbol.asyncDispose]());

const call = (): Call => ({ requestId: 'a-create', deadline: deadlineIn(30_000) });
const others = (): readonly Member[] => fixture.cluster.members.slice(1);

const allServe = (): Promise<boolean> =>
  eventually(
    async () => fixture.cluster.members.every(({ channel }) => channel) || undefined,
    'all HSMs are active',
  );

async function create(): Promise<void> {
  const prepared = await fixture.cluster.vault.createKey(SYMMETRIC, call());
  await fixture.store.commit(prepared.part);
  prepared.committed();
}

test('a create succeeds if two of three HSMs were killed just before', async () => {
  const { live } = await fixture.cluster.check(false);
  for (const { supervisor } of others()) signal(supervisor.pid, 'SIGKILL');
  await create();
  await allServe();
  const check = await fixture.cluster.check(true);
  expect(check).toMatchObject({ live: live + 1, clean: true, intents: 0, destroyed: 0 });
});

test('a create succeeds while two of three HSMs restart', async () => {
  const { live } = await fixture.cluster.check(false);
  for (const { supervisor } of others()) signal(supervisor.pid, 'SIGKILL');
  await eventually(
    async () => others().every(({ channel }) => !channel) || undefined,
    'the HSMs are detected as down',
  );
  await create();
  await allServe();
  expect(await fixture.cluster.check(true)).toMatchObject({
    live: live + 1,
    clean: true,
    intents: 0,
  });
});

test('a create does not wait for stopped HSMs', async () => {
  const { live } = await fixture.cluster.check(false);
  for (const { id } of others()) await fixture.cluster.setIntent(id, 'kill');
  await expect(create()).rejects.toMatchObject({ code: 'VaultNotDurable' });
  for (const { id } of others()) await fixture.cluster.setIntent(id, 'run');
  await allServe();
  expect(await fixture.cluster.check(true)).toMatchObject({ live, clean: true, intents: 0 });
});

test('a copy does not count if its HSM has become inactive since it answered', async () => {
  await allServe();
  await fixture.clean();
  onTestFinished(() => void vi.restoreAllMocks());
  for (const member of others()) {
    const ask = member.ask.bind(member);
    vi.spyOn(member, 'ask').mockImplementation(async (...request) => {
      const answer = await ask(...request);
      if (request[0] !== 'insert') return answer;
      vi.spyOn(member, 'channel', 'get').mockReturnValue(undefined);
      vi.spyOn(member.supervisor, 'isExpected', 'get').mockReturnValue(false);
      return answer;
    });
  }
  await expect(create()).rejects.toMatchObject({ code: 'VaultNotDurable' });
  vi.restoreAllMocks();
  await fixture.clean();
});
