import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { putEntry } from '../../src/cluster/keys/key-ledger.js';
import { newHsmKeyId } from '../../src/core/ids.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { PartsFixture } from '../support/cluster/parts-fixture.js';

let fixture: PartsFixture;
beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '2']);
});
afterAll(async () => {
  await fixture?.[Symbol.asyncDispose]();
});

test('an HSM leaves only when the others have all its keys', async () => {
  const { own, parts } = fixture;
  const [one, two] = own.members;
  if (!one || !two) expect.unreachable();
  await own.setIntent(two.id, 'stop');
  await eventually(async () => (two.channel ? undefined : true), 'the HSM is stopped');
  // no other HSM has the keys, so the removal is refused at least once before the other HSM is back
  const refused = own.membership.remove(one.id);
  await expect(refused).rejects.toMatchObject({ code: 'KeyspanRefused' });
  await parts.control.deleteHsm(own, one);
  await eventually(async () => (one.isLeaving ? undefined : true), 'the HSM is no longer leaving');
  expect(own.members).toContain(one);
  await own.setIntent(two.id, 'run');
  await eventually(async () => (own.members.includes(one) ? undefined : true), 'the HSM is gone');
  expect(own.members).toEqual([two]);
});

test('incomplete backups are removed, even after many attempts', async () => {
  const { own, parts, store } = fixture;
  const entry = { state: 'live', epoch: 1, purpose: 'kms', revision: 1, record: null } as const;
  const id = newHsmKeyId();
  const put = putEntry(own.id, id, { ...entry, proof: Buffer.alloc(16) });
  await store.commit({ compares: [], writes: [put] });
  onTestFinished(async () => {
    await store.commit({ compares: [], writes: [{ op: 'delete', key: put.key }] });
  });
  for (let time = 0; time < 2; time += 1) {
    await expect(parts.jobs.takeComplete(own)).rejects.toMatchObject({
      message: expect.stringContaining('No backup holds every key of the cluster.'),
    });
  }
  expect(parts.backups.present()).toEqual([]);
});

test('the number of HSMs in an installation is limited', () => {
  const { clusters } = fixture.parts;
  const room = 64 - fixture.own.members.length;
  clusters.checkCapacity(room);
  expect(() => clusters.checkCapacity(room + 1)).toThrow(
    'Each HSM runs as a process on this machine, and their limit has been reached ' +
      '(hsms_per_installation_max, 64).',
  );
});
