// Removing the dead HSMs of a cluster of three, of which only one is in service.
import { assert, expect, test } from 'vitest';
import { USERS } from '../../src/cluster/records/new-cluster.js';
import { createUser } from '../../src/cluster/users/user-changes.js';
import { ClusterFixture } from '../support/cluster/cluster-fixture.js';
import { toUser } from '../support/cluster/cluster-model.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { refused } from '../support/refusal.js';
import { step } from '../support/step.js';

test('a dead HSM leaves only once the survivor has every key and user', async () => {
  await using fixture = await ClusterFixture.start(3, { repairsPeriodically: false });
  const { cluster, secrets } = fixture;
  const { membership } = cluster;
  const [first, survivor, last] = cluster.members;
  assert(first && survivor && last);
  const admin = await cluster.login(
    USERS.admin,
    await secrets.getPassword(cluster.id, USERS.admin),
  );

  const runOnly = async (...running: (typeof first)[]): Promise<void> => {
    for (const hsm of cluster.members.filter((member) => !running.includes(member))) {
      await cluster.setIntent(hsm.id, 'stop');
      await eventually(async () => (hsm.supervisor.pid ? undefined : true), `${hsm.id} has exited`);
    }
    for (const { id } of running) await cluster.setIntent(id, 'run');
    for (const { id } of running) await membership.waitUntilActive(id);
  };
  const expectBothToStay = async (reason: RegExp): Promise<void> => {
    for (const { id } of [first, last]) {
      for (const leave of [() => membership.remove(id), () => membership.replace(id)]) {
        const leaving = leave();
        await expect(leaving).rejects.toThrow(refused('KeyspanRefused'));
        await expect(leaving).rejects.toThrow(reason);
      }
    }
    expect(cluster.members).toEqual([first, survivor, last]);
  };

  await step('they stay while only they have a key', async () => {
    await runOnly(first, last);
    await fixture.makeKey();
    await createUser(admin, toUser('frank'));
    await runOnly(survivor);
    await expectBothToStay(/too few copies of 1 live keys/);
  });

  await step('they stay while only they have a user', async () => {
    await runOnly(first, survivor);
    await cluster.check(true);
    await runOnly(survivor);
    await expectBothToStay(/lack these users.*frank/);
  });

  await step('one is removed, and the other replaced, once the survivor has both', async () => {
    await runOnly(first, survivor);
    await createUser(admin, toUser('frank'));
    await runOnly(survivor);
    await membership.remove(first.id);
    const replacement = await membership.replace(last.id);
    expect(cluster.members).toEqual(expect.arrayContaining([survivor, replacement]));
    expect(await cluster.check(false)).toMatchObject({ clean: true, lost: 0 });
  });
});
