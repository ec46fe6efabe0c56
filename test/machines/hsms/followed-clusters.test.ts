// A leader's cluster and a follower's in one process, over the same store and real HSMs.
import { createConnection } from 'node:net';
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { resumeKmsUser } from '../../../src/cluster/key-stores/kms-user.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { getHsmSocket } from '../../../src/cluster/startup/launch.js';
import { deregisterAnchor, registerAnchor } from '../../../src/cluster/users/mtls-changes.js';
import { changePassword, createUser } from '../../../src/cluster/users/user-changes.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { LIMITS } from '../../../src/core/limits.js';
import { ClusterCatalog } from '../../../src/machines/hsms/cluster-catalog.js';
import { FollowedClusters } from '../../../src/machines/hsms/followed-clusters.js';
import { ViewPublisher } from '../../../src/machines/hsms/view-publisher.js';
import { LEADER_VIEW } from '../../../src/machines/records/records.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { currentRevision } from '../../../src/store/revision.js';
import { waitForAllCaches } from '../../../src/store/watch-cache.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { silentLog } from '../../support/silent-log.js';

const log = silentLog();
let fixture: ClusterFixture;
let views: ViewPublisher;
let admin: ClusterSession;
let terms = 0;

/** Publishes as the leader of a new term. */
function publishViews(cluster: object): Promise<ViewPublisher> {
  terms += 1;
  const term = { number: terms, store: fixture.store, ending: new AbortController() };
  return ViewPublisher.start(term, { all: [cluster] }, log);
}

beforeAll(async () => {
  fixture = await ClusterFixture.start(2);
  const { cluster, secrets } = fixture;
  admin = await cluster.login(USERS.admin, await secrets.getPassword(cluster.id, USERS.admin));
});
afterAll(() => fixture[Symbol.asyncDispose]());

beforeEach(async () => {
  views = await publishViews(fixture.cluster);
  await views.publish();
});
afterEach(() => views[Symbol.dispose]());

async function follow({ reachesHsms }: { readonly reachesHsms: boolean }) {
  const { home, store, secrets } = fixture;
  const catalog = await ClusterCatalog.open(store);
  const followed = await FollowedClusters.open({
    store,
    secrets,
    log,
    catalog,
    roster: { placement: () => 'other', presence: () => ({}) },
    access: {
      isHere: () => false,
      isLate: () => false,
      status: async () => (reachesHsms ? { state: 'ACTIVE', failures: 0 } : undefined),
      connect: async (_machine, { hsm }) => createConnection(getHsmSocket(home, hsm)),
    },
    lease: { isHeld: true, validUntil: Infinity },
    reachLeader: () => ({ change: async () => undefined }),
    changed: () => undefined,
  });
  onTestFinished(async () => {
    for (const part of [catalog, followed]) await part[Symbol.asyncDispose]();
  });
  await followed.start();
  /** What the leader waits for before it answers. */
  const confirm = async (publisher = views) => {
    await publisher.publish();
    await waitForAllCaches(store, await currentRevision(store));
    await followed.idle();
  };
  return { follower: followed.own ?? expect.unreachable(), confirm };
}

test("a follower's cluster has none of the parts that change it", async () => {
  const { follower } = await follow({ reachesHsms: false });
  const paths = [
    'replicator',
    'membership',
    'records',
    'vault.createKey',
    'keys.delete',
    'users.change',
  ];
  for (const path of paths) {
    expect(fixture.cluster).toHaveProperty(path);
    expect(follower).not.toHaveProperty(path);
  }
});

test('KMS logs in on an HSM once the leader has repeated the password that it missed', async () => {
  const { cluster, secrets } = fixture;
  const [late = expect.unreachable()] = cluster.members;
  const password = await secrets.getPassword(cluster.id, USERS.kms);
  const change = () =>
    changePassword(admin, { username: USERS.kms, role: 'crypto-user', password });
  await cluster.setIntent(late.id, 'stop');
  await expect.poll(() => admin.size).toBe(1);
  await change();
  await cluster.setIntent(late.id, 'run');
  await expect.poll(() => admin.size).toBe(2);
  const { follower, confirm } = await follow({ reachesHsms: true });
  await expect.poll(() => follower.members.every(({ channel }) => channel)).toBe(true);
  const session = await follower.login(USERS.kms, password);
  expect(session.size).toBe(1);
  await change();
  await confirm();
  await expect.poll(() => session.size).toBe(2);
});

test('sessions that have not heard of a new password do not lock their user', async () => {
  const user = { username: 'service', role: 'crypto-user' } as const;
  await createUser(admin, { ...user, password: 'old-password' });
  const { follower } = await follow({ reachesHsms: true });
  await expect.poll(() => follower.members.every(({ channel }) => channel)).toBe(true);
  const length = LIMITS.hsm_login_failures_max;
  const sessions = await Promise.all(
    Array.from({ length }, () => follower.login(user.username, 'old-password')),
  );
  // the leader dies before it publishes the change
  views[Symbol.dispose]();
  await changePassword(admin, { ...user, password: 'new-password' });
  for (const session of sessions) {
    const call = { requestId: 'r', deadline: deadlineIn(30_000) };
    const work = session.run('random', { length: 1 }, call);
    await expect(work).rejects.toMatchObject({ code: 'HsmNotLoggedIn' });
  }
  expect((await follower.login(user.username, 'new-password')).size).toBe(2);
});

test("a key store's outdated password does not lock kmsuser", async () => {
  const { cluster, secrets } = fixture;
  for (let count = 0; count < LIMITS.hsm_login_failures_max; count += 1) {
    const session = resumeKmsUser(cluster, Buffer.from('an-earlier-password'));
    await cluster.logins.complete(session);
    cluster.logout(session);
  }
  cluster.logout(await cluster.login(USERS.kms, await secrets.getPassword(cluster.id, USERS.kms)));
});

test('a policy for mutual TLS binds on a follower that reaches no current HSM', async () => {
  const { cluster } = fixture;
  using authorities = new OpensslAuthorities();
  const pem = authorities.certify('root', { key: 'P-256', extensions: CA });
  const { follower, confirm } = await follow({ reachesHsms: false });
  const register = () => registerAnchor({ cluster, session: admin }, { pem });
  await register();
  await confirm();
  expect(follower.mtls.policy.anchors).toHaveLength(1);
  await deregisterAnchor({ cluster, session: admin }, { reference: 1 });
  await confirm();
  expect(follower.mtls.policy.anchors).toEqual([]);

  await register();
  await confirm();
  // a next leader that has not reached an HSM knows no policy
  views[Symbol.dispose]();
  const { follower: unaware } = await follow({ reachesHsms: false });
  unaware.mtls.adopt({ revision: 0, level: 'none', anchors: [] });
  views = await publishViews(unaware);
  await confirm();
  expect(follower.mtls.policy.anchors).toHaveLength(1);
});

test("a new leader keeps a cluster's view until it reaches one of its HSMs", async () => {
  const { cluster, store } = fixture;
  const readView = async () =>
    LEADER_VIEW.decode((await store.get(KEYSPACE.machineView(cluster.id))) ?? expect.unreachable());
  const before = await readView();
  views[Symbol.dispose]();
  const { objects, users, mtls } = cluster;
  const supervisor = { isExpected: true };
  const members = cluster.members.map(({ id }) => ({ id, supervisor }));
  views = await publishViews({ id: cluster.id, objects, users, mtls, members });
  await views.publish();
  expect(await readView()).toEqual(before);
  supervisor.isExpected = false;
  await views.publish();
  expect(Object.values((await readView()).hsms)).toMatchObject([
    { isCurrent: false },
    { isCurrent: false },
  ]);
});
