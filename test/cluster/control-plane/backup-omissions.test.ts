import { expect, test } from 'vitest';
import { deadlineIn } from '../../../src/core/deadline.js';
import { PartsFixture } from '../../support/cluster/parts-fixture.js';

test("a backup that skips lost keys is refused if the cluster's own key is lost", async () => {
  await using fixture = await PartsFixture.start(['--hsms', '1']);
  const { own, parts } = fixture;
  const keyId = own.record.clusterKey ?? expect.unreachable();
  await own.members[0].ask('discard', { keyId }, deadlineIn(30_000));

  await expect(parts.jobs.create(own, { skipLost: true })).rejects.toMatchObject({
    code: 'KeyspanRefused',
    message: expect.stringContaining('no HSM has the key of its certificate'),
  });
  expect(parts.backups.present()).toEqual([]);
});
