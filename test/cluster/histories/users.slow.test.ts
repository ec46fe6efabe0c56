// Generated histories of HSM users. Every password logs in, Keyspan shows the right ones, only a
// share gives access to a key, and everything can finally be deleted.
import { cp, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { callLongRunning } from '../../../src/installation/operator-client.js';
import { RealInstallation } from '../../support/histories/real-installation.js';
import { MODEL_TEST, pick, runModel, type Step } from '../../support/histories/run-model.js';

/** A cluster's users, and the one key of `OWNER`. */
interface Contents {
  passwords: Map<string, string>;
  /** the users whose passwords `keyspan credentials` shows */
  shown: string[];
  key: string;
  sharedWith: Set<string>;
}

interface Cluster extends Contents {
  id: string;
}

interface Model {
  /** the default cluster comes first */
  clusters: Cluster[];
  backups: { id: string; contents: Contents }[];
  snapshots: { id: string; clusters: Cluster[] }[];
  passwordCount: number;
}

const SHOWN = ['admin', 'crypto_user'];
const OWNER = 'alice';
const GUESTS = ['bob', 'crypto_user'];

const toUser = (username: string) =>
  ({ username, role: username === 'admin' ? 'admin' : 'crypto-user' }) as const;
const newPassword = (model: Model): string => `password-${(model.passwordCount += 1)}`;

/** The users with one of these names, in all clusters. */
const listUsers = ({ clusters }: Model, names: string[]): [Cluster, string][] =>
  clusters.flatMap((cluster) => names.map((name): [Cluster, string] => [cluster, name]));
const exists = ([{ passwords }, name]: [Cluster, string]): boolean => passwords.has(name);

async function logIn({ daemon: { home } }: RealInstallation, cluster: Cluster, name: string) {
  const password = cluster.passwords.get(name) ?? expect.unreachable();
  const login = { cluster: cluster.id, ...toUser(name), password };
  const { session } = await callLongRunning(home, 'UserLogin', login);
  return {
    session,
    async [Symbol.asyncDispose]() {
      await callLongRunning(home, 'UserLogout', { session });
    },
  };
}

/** Runs `keyspan user`, which asks for the admin's password unless Keyspan has it. */
function runAsAdmin(real: RealInstallation, cluster: Cluster, line: string, input = '') {
  const login = cluster.shown.includes('admin') ? '' : `${cluster.passwords.get('admin')}\n`;
  return real.run(`user ${line} --cluster ${cluster.id}`, login + input);
}

/** Creates the user if necessary. */
async function setPassword(model: Model, real: RealInstallation, user: [Cluster, string]) {
  const [cluster, name] = user;
  const password = newPassword(model);
  const verb = exists(user) ? 'change-password' : 'create';
  await runAsAdmin(real, cluster, `${verb} ${name}`, `${password}\n`);
  cluster.passwords.set(name, password);
  if (cluster === model.clusters[0]) {
    cluster.shown = SHOWN.filter((other) => other === name || cluster.shown.includes(other));
  }
}

async function readShown(real: RealInstallation, cluster: string): Promise<Map<string, string>> {
  const { admin, cryptoUser } = await callLongRunning(real.daemon.home, 'Credentials', { cluster });
  const users = [admin, cryptoUser].filter((user) => user !== undefined);
  return new Map(users.map(({ username, password }) => [username, password]));
}

async function addCluster(model: Model, real: RealInstallation, id: string): Promise<void> {
  const passwords = await readShown(real, id);
  const shown = [...passwords.keys()];
  const cluster: Cluster = { id, passwords, shown, key: '', sharedWith: new Set() };
  for (const name of [OWNER, 'bob']) await setPassword(model, real, [cluster, name]);
  await using owner = await logIn(real, cluster, OWNER);
  const { key } = await callLongRunning(real.daemon.home, 'KeyGenerate', {
    session: owner.session,
    spec: { type: 'aes', length: 32 },
    key: { label: 'orders', attributes: {} },
    availabilityCheck: false,
  });
  model.clusters.push({ ...cluster, key: key['key-reference'] });
}

async function takeSnapshot(model: Model, real: RealInstallation): Promise<void> {
  const id = await real.text('snapshot take');
  model.snapshots.push({ id, clusters: structuredClone(model.clusters) });
}

/** The HSMs keep the new password, which the old database does not know. */
async function adoptDatabaseFromBeforeChange(model: Model, real: RealInstallation, choice: number) {
  const { store } = real.daemon.home;
  const copy = `${store}-${model.passwordCount}`;
  await real.restart(() => cp(store, copy, { recursive: true }));
  const [changed, name] = pick(listUsers(model, SHOWN), choice);
  await setPassword(model, real, [changed, name]);
  await real.restart(async () => {
    await rm(store, { recursive: true });
    await cp(copy, store, { recursive: true });
  });
  model.snapshots = [];
  changed.shown = changed.shown.filter((other) => other !== name);
  for (const cluster of model.clusters) {
    cluster.shown = cluster.shown.filter((other) => cluster.passwords.has(other));
  }
  await check(model, real);
  for (const { id } of model.clusters) await real.run(`store adopt --cluster ${id}`);
}

const STEPS: Record<string, Step<Model, RealInstallation>> = {
  'change a password': {
    weight: 3,
    run: (model, real, choice) =>
      setPassword(model, real, pick(listUsers(model, ['admin', ...GUESTS]).filter(exists), choice)),
  },
  'delete a user, or create one': {
    weight: 4,
    async run(model, real, choice) {
      const user = pick(listUsers(model, GUESTS), choice);
      if (!exists(user)) return await setPassword(model, real, user);
      const [cluster, name] = user;
      const { stderr } = await runAsAdmin(real, cluster, `delete ${name} --yes`);
      cluster.passwords.delete(name);
      // a share may outlive its user only after a warning
      if (!stderr.includes('share')) cluster.sharedWith.delete(name);
    },
  },
  'share the key, or revoke a share': {
    weight: 3,
    isPossible: (model) => listUsers(model, GUESTS).some(exists),
    async run(model, real, choice) {
      const [cluster, username] = pick(listUsers(model, GUESTS).filter(exists), choice);
      const wasShared = cluster.sharedWith.delete(username);
      if (!wasShared) cluster.sharedWith.add(username);
      await using owner = await logIn(real, cluster, OWNER);
      const share = { session: owner.session, key: cluster.key, username };
      await callLongRunning(real.daemon.home, wasShared ? 'KeyUnshare' : 'KeyShare', share);
    },
  },
  'take a snapshot': { run: takeSnapshot },
  'restore a snapshot': {
    weight: 2,
    isPossible: ({ snapshots }) => snapshots.length > 0,
    async run(model, real, choice) {
      const snapshot = structuredClone(pick(model.snapshots, choice));
      await real.run(`snapshot restore ${snapshot.id}`);
      model.clusters = model.clusters.map(
        (cluster) => snapshot.clusters.find(({ id }) => id === cluster.id) ?? cluster,
      );
    },
  },
  'take a backup': {
    async run(model, real, choice) {
      const cluster = pick(model.clusters, choice);
      const id = await real.text(`backup create --cluster ${cluster.id}`);
      // the default cluster's backups do not include Keyspan's copies of its passwords
      const shown = cluster === model.clusters[0] ? [] : cluster.shown;
      model.backups.push({ id, contents: structuredClone({ ...cluster, shown }) });
    },
  },
  'restore a backup to a new cluster': {
    weight: 2,
    isPossible: ({ backups, clusters }) => backups.length > 0 && clusters.length < 3,
    async run(model, real, choice) {
      const backup = pick(model.backups, choice);
      const id = await real.text(`cluster create --from-backup ${backup.id} --hsms 1`);
      model.clusters.push({ ...structuredClone(backup.contents), id });
    },
  },
  'delete a cluster': {
    isPossible: ({ clusters }) => clusters.length > 1,
    async run(model, real, choice) {
      const cluster = pick(model.clusters.slice(1), choice);
      await real.run(`cluster delete ${cluster.id} --yes`);
      model.clusters = model.clusters.filter((other) => other !== cluster);
    },
  },
  'change a password, and go back to the earlier database': { run: adoptDatabaseFromBeforeChange },
  restart: {
    async run(model, real) {
      await real.restart();
      model.snapshots = [];
    },
  },
};

async function start(): Promise<{ model: Model; real: RealInstallation }> {
  const real = await RealInstallation.start();
  const model: Model = { clusters: [], backups: [], snapshots: [], passwordCount: 0 };
  await addCluster(model, real, (await real.daemon.status()).cluster.id);
  await addCluster(model, real, await real.text('cluster create --initialize --hsms 1'));
  await takeSnapshot(model, real);
  return { model, real };
}

async function checkCluster(real: RealInstallation, cluster: Cluster): Promise<void> {
  const { home } = real.daemon;
  const { users } = await callLongRunning(home, 'UserList', { cluster: cluster.id });
  const guests = GUESTS.filter((name) => users.some(({ username }) => username === name));
  expect(guests).toEqual(GUESTS.filter((name) => cluster.passwords.has(name)));
  const shown = await readShown(real, cluster.id);
  expect([...shown.keys()]).toEqual(cluster.shown);
  for (const [name, password] of cluster.passwords) {
    if (shown.has(name)) expect(shown.get(name), `the shown password of ${name}`).toBe(password);
    await using user = await logIn(real, cluster, name);
    if (name === 'admin') continue;
    const search = { session: user.session, filter: {}, availabilityCheck: false };
    const { keys } = await callLongRunning(home, 'KeyFind', search);
    const hasAccess = name === OWNER || cluster.sharedWith.has(name);
    expect(keys, `the keys of ${name}`).toHaveLength(hasAccess ? 1 : 0);
  }
}

async function check({ clusters }: Model, real: RealInstallation): Promise<void> {
  for (const cluster of clusters) await checkCluster(real, cluster);
}

async function finish(model: Model, real: RealInstallation): Promise<void> {
  for (const cluster of model.clusters) {
    await using owner = await logIn(real, cluster, OWNER);
    const params = { session: owner.session, key: cluster.key };
    await callLongRunning(real.daemon.home, 'KeyDelete', params);
  }
  for (const [cluster, name] of listUsers(model, [OWNER, ...GUESTS]).filter(exists)) {
    await runAsAdmin(real, cluster, `delete ${name} --yes`);
  }
  for (const { id } of model.clusters.slice(1)) await real.run(`cluster delete ${id} --yes`);
}

test('users keep their passwords and shares through generated histories', MODEL_TEST, async () => {
  await runModel({ seeds: [2, 4, 5], runs: 1, maxSteps: 50, steps: STEPS, start, check, finish });
});
