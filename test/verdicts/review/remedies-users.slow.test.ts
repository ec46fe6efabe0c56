// @module-tag aws-cli
// @module-tag jq
// Follows the remedies for users, quorums and keys.
// @module-tag long
import { describe, expect, test } from 'vitest';
import { AS_ADMIN, AS_ORDERS, ReviewedCluster } from '../../support/review/reviewed-cluster.js';
import { sample } from '../../support/sample.js';
import { MANY_STEPS, step } from '../../support/step.js';

const ADMINS = ['admin', 'carol', 'dave'];
const QUORUM_RULES = /^(?:one-admin|no-quorum|quorum-bypass|too-few-approvers|no-spare-approver)$/;

interface Quorums {
  readonly admins: number;
  readonly approvers: number;
  readonly user: number;
  readonly quorum: number;
  readonly cluster?: number;
}

async function setQuorums(cluster: ReviewedCluster, wanted: Quorums): Promise<void> {
  for (const name of ADMINS.slice(1, wanted.admins)) await cluster.createUser(name, 'admin');
  for (const name of ADMINS.slice(0, wanted.approvers)) await cluster.register(name);
  const session = await cluster.logIn('admin');
  for (const service of ['cluster', 'user', 'quorum']) {
    const value = wanted[service] ?? 1;
    if (value > 1) await cluster.hsms.ask('QuorumSetValue', { session, service, value });
  }
}

async function repairQuorums(cluster: ReviewedCluster): Promise<void> {
  const listFound = async () =>
    (await cluster.review()).findings
      .filter(({ rule }) => QUORUM_RULES.test(rule))
      .map(({ subject }) => subject);
  const subjects = await listFound();
  await cluster.acceptAdviceExcept(subjects);
  await cluster.repair(subjects);
  expect(await listFound()).toEqual([]);
  await cluster.expectWorking();
}

const upTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);

const COMBINATIONS: Quorums[] = upTo(3).flatMap((admins) =>
  [0, ...upTo(admins)].flatMap((approvers) =>
    upTo(admins).flatMap((user) =>
      upTo(admins).map((quorum) => ({ admins, approvers, user, quorum })),
    ),
  ),
);

describe('quorums', MANY_STEPS, () => {
  test.each([
    { admins: 2, approvers: 1, user: 2, quorum: 1 },
    { admins: 3, approvers: 2, user: 1, quorum: 2, cluster: 3 },
    { admins: 2, approvers: 1, user: 2, quorum: 2 },
    ...sample(COMBINATIONS, 1),
  ])('%j', async (wanted) => {
    const cluster = await ReviewedCluster.start();
    await setQuorums(cluster, wanted);
    await repairQuorums(cluster);
  });

  test('an approver who was deleted', async () => {
    const cluster = await ReviewedCluster.start();
    await setQuorums(cluster, { admins: 2, approvers: 2, user: 1, quorum: 2 });
    await cluster.shell(`${AS_ADMIN} user delete --username carol --role admin`);
    await repairQuorums(cluster);
  });

  test('a locked approver and a locked user', async () => {
    const cluster = await ReviewedCluster.start();
    await setQuorums(cluster, { admins: 3, approvers: 3, user: 2, quorum: 2 });
    await cluster.lock('admin', 'admin');
    await cluster.lock('orders');
    await cluster.repair(['user-locked: admin', 'user-locked: orders']);
    await cluster.expectWorking();
  });
});

test('the only admin is locked', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start({ hsms: 1 });
  cluster.variables.EARLIER_BACKUP = await cluster.backUp();
  await cluster.lock('admin', 'admin');
  await cluster.repair(['user-locked: admin']);
  await cluster.expectWorking();
});

test('the only admin has a second factor', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start();
  await cluster.addSecondFactor();
  await cluster.repair(['one-admin']);
  await cluster.expectWorking();
});

test('HSMs that disagree', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start();
  await cluster.createUser('frank');
  await setQuorums(cluster, { admins: 3, approvers: 2, user: 1, quorum: 1 });

  await step('on a creation, a role and an approval key', async () => {
    await cluster.withoutSecondHsm(async () => {
      await cluster.createUser('erin');
      await cluster.shell(`${AS_ADMIN} user delete --username frank --role crypto-user`);
      await cluster.createUser('frank', 'admin');
      await cluster.register('dave');
    });
    const subjects = ['erin', 'frank', 'dave'].map((name) => `inconsistent: the user ${name}`);
    await cluster.repair(subjects, (script) => script.replace('--role ROLE', '--role admin'));
  });

  await step('on a quorum value', async () => {
    await cluster.withoutSecondHsm(() =>
      cluster.shell(`${AS_ADMIN} quorum token-sign set-quorum-value --service user --value 2`),
    );
    await cluster.follow(['inconsistent: the quorum for user'], (script) =>
      script.replaceAll('VALUE', '2'),
    );
    // the disagreement has hidden this
    await cluster.repair(['quorum-bypass: user']);
  });
  await cluster.expectWorking();
});

test('keys', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start();
  cluster.listsKeys = true;
  await cluster.createUser('erin');
  await cluster.createUser('frank');
  const kek = await cluster.shell(`${AS_ORDERS} key generate-symmetric aes --label kek \
    --key-length-bytes 32 --attributes wrap=true decrypt=true`);
  const key = JSON.parse(kek).data.key['key-reference'];
  const session = await cluster.logIn('admin');
  await cluster.hsms.ask('KeySetAttribute', { session, key, name: 'trusted', value: true });
  await cluster.shell(`${AS_ORDERS} key generate-asymmetric-pair ec --curve secp256r1 \
    --public-label unused --private-label shared --share-crypto-users erin frank \
    --manage-private-key-quorum-value 2 --use-private-key-quorum-value 2`);
  const subjects = [
    'trusted-key-decrypts: kek',
    'key-quorum-unreachable: shared',
    'key-exportable: shared',
  ];
  await cluster.acceptAdviceExcept(subjects);
  await cluster.repair(subjects);
  await cluster.expectWorking();
});
