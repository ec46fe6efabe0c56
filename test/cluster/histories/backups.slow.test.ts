// Generated histories of backups. After each step, those that are left must agree with a model.
import { expect, test } from 'vitest';
import { findLatestBackup } from '../../../src/cluster/backups/backup-record.js';
import { BackupHome } from '../../support/histories/backup-home.js';
import {
  addBackup,
  adoptOldDatabase,
  listDeleted,
  listLatest,
  listReady,
  moveClock,
  noteTaken,
  predictFate,
  type Model,
} from '../../support/histories/backup-model.js';
import { MODEL_TEST, pick, runModel, type Step } from '../../support/histories/run-model.js';

type Steps = Record<string, Step<Model, BackupHome>>;

const RETENTION_DAYS = [7, 90, 379];
const CLOCK_DAYS = [1, 6, 7, 90, 100];

const hasReady = (model: Model): boolean => listReady(model).length > 0;

const BACKUP_STEPS: Steps = {
  'create a key, and take a backup': {
    weight: 4,
    async run(model, real) {
      const key = await real.createKey();
      const [signature] = await real.sign([key]);
      expect(signature).toMatch(/^[0-9a-f]{128}$/);
      model.signatures.set(key, signature);
      model.state.keys = [...model.state.keys, key];
      noteTaken(model, await real.takeBackup());
    },
  },
  'set the retention': {
    weight: 3,
    async run(model, real, choice) {
      const days = pick(RETENTION_DAYS, choice);
      await real.parts.control.setRetention(real.cluster, days);
      model.state.retention.set(model.cluster, days);
    },
  },
  'switch NeverExpires': {
    isPossible: hasReady,
    async run(model, real, choice) {
      const backup = pick(listReady(model), choice);
      backup.neverExpires = !backup.neverExpires;
      await real.parts.backups.setNeverExpires(real.getRecord(backup.id), backup.neverExpires);
    },
  },
  'delete a backup': {
    weight: 2,
    isPossible: hasReady,
    async run(model, real, choice) {
      const backup = pick(listReady(model), choice);
      await real.parts.backups.delete(real.getRecord(backup.id));
      backup.grace = 7;
    },
  },
  'undelete a backup': {
    weight: 2,
    isPossible: (model) => listDeleted(model).length > 0,
    async run(model, real, choice) {
      const backup = pick(listDeleted(model), choice);
      await real.parts.backups.restore(real.getRecord(backup.id));
      backup.grace = undefined;
    },
  },
  'copy a backup': {
    isPossible: hasReady,
    async run(model, real, choice) {
      const { id, contents } = pick(listReady(model), choice);
      const record = real.getRecord(id);
      const region = record.region === 'eu-west-1' ? 'eu-west-2' : 'eu-west-1';
      const copy = await real.parts.backups.copy(record, region);
      addBackup(model, { id: copy.id, contents, origin: 'copied' });
    },
  },
  'export a backup': {
    weight: 2,
    isPossible: (model) => hasReady(model) && model.exported.length < 3,
    async run(model, real, choice) {
      const { id, contents } = pick(listReady(model), choice);
      model.exported.push({ path: await real.exportBackup(id), contents });
    },
  },
  'import a backup': {
    weight: 2,
    isPossible: ({ exported }) => exported.length > 0,
    async run(model, real, choice) {
      const { path, contents } = pick(model.exported, choice);
      addBackup(model, { id: await real.importBackup(path), contents, origin: 'imported' });
    },
  },
  'delete the cluster, and go on with a restored one': {
    async run(model, real, choice) {
      noteTaken(model, await real.deleteHsm());
      await real.deleteCluster();
      const local = listReady(model).filter(({ origin }) => origin !== 'copied');
      const { id, contents } = pick(local, choice);
      const days = pick(RETENTION_DAYS, choice);
      await real.restoreCluster(id, days);
      model.cluster = real.cluster.id;
      model.state.keys = contents.keys;
      model.state.retention.set(model.cluster, days);
      await expectWorkingKeys(model, real);
      // the earlier copy lists only an HSM that is gone, so it cannot start without a recovery
      await copyDatabase(model, real);
    },
  },
};

const clockStep = (direction: 1 | -1, weight: number): Steps[string] => ({
  weight,
  async run(model, real, choice) {
    const days = direction * pick(CLOCK_DAYS, choice);
    await real.moveClock(days);
    moveClock(model, days);
  },
});

const HOME_STEPS: Steps = {
  'advance the clock': clockStep(1, 5),
  'move the clock back': clockStep(-1, 2),
  'take a snapshot': {
    async run(model, real) {
      if (model.snapshot) real.snapshots.delete(model.snapshot.id);
      const { id } = await real.snapshots.take();
      model.snapshot = { id, cluster: model.cluster, day: model.state.day, keys: model.state.keys };
    },
  },
  'restore the snapshot': {
    weight: 2,
    isPossible: ({ snapshot }) => snapshot !== undefined,
    async run(model, real) {
      const { id, cluster, day, keys } = model.snapshot ?? expect.unreachable();
      await real.snapshots.restore(id);
      moveClock(model, day - model.state.day);
      if (cluster === model.cluster) model.state.keys = keys;
      // the earlier copy may list keys that have now been destroyed
      await copyDatabase(model, real);
    },
  },
  restart: {
    async run(model, real) {
      await real.restart();
      model.snapshot = undefined;
    },
  },
  'copy the database': { weight: 2, run: copyDatabase },
  'run on the old database for a while': {
    async run(model, real, choice) {
      const current = await real.restart(model.old.database);
      model.snapshot = undefined;
      await real.moveClock(pick(CLOCK_DAYS, choice));
      if (pick([false, true], choice)) await real.restart();
      expect(real.cluster.isStoreBehind, 'the database counts as old').toBe(true);
      const ids = model.state.backups.map(({ id }) => id).sort();
      expect(await real.purge(), 'an old database destroys nothing').toEqual(ids);
      await real.restart(current);
    },
  },
  'adopt the old database': {
    async run(model, real) {
      await real.restart(model.old.database);
      model.snapshot = undefined;
      await real.parts.recovery.ownBackups.adoptStore(real.cluster);
      adoptOldDatabase(model);
      // adoption keeps overdue backups, which must be older than the shortest retention
      for (const backup of listReady(model)) {
        if (model.state.day - backup.day < Math.min(...RETENTION_DAYS)) continue;
        backup.neverExpires ||= real.getRecord(backup.id).neverExpires;
      }
    },
  },
};

async function copyDatabase(model: Model, real: BackupHome): Promise<void> {
  model.old = { database: await real.copyDatabase(), state: structuredClone(model.state) };
}

async function expectWorkingKeys({ state, signatures }: Model, real: BackupHome): Promise<void> {
  expect(await real.sign(state.keys)).toEqual(state.keys.map((key) => signatures.get(key)));
}

async function start(): Promise<{ model: Model; real: BackupHome }> {
  const real = await BackupHome.start();
  const cluster = real.cluster.id;
  const state = { day: 0, keys: [], backups: [], retention: new Map([[cluster, 90]]) };
  const old = { database: await real.copyDatabase(), state: structuredClone(state) };
  return { model: { state, cluster, taken: 0, signatures: new Map(), exported: [], old }, real };
}

async function check(model: Model, real: BackupHome): Promise<void> {
  const { state } = model;
  const left = await real.purge();
  for (const backup of state.backups) {
    const fate = predictFate(model, backup);
    const name = `the ${backup.origin} backup ${backup.contents.serial}`;
    if (fate !== 'either') expect(left.includes(backup.id) ? 'stays' : 'goes', name).toBe(fate);
  }
  for (const cluster of state.retention.keys()) {
    const newest = listLatest(listReady(model), cluster);
    if (!newest[0]) continue;
    const { id } = findLatestBackup(cluster, real.parts.backups.present()) ?? expect.unreachable();
    const expected = newest.map((backup) => backup.id);
    expect(expected, 'the latest backup has the newest contents').toContain(id);
    const saved = await real.parts.backups.readKeys(id);
    expect(newest[0].contents.keys.filter((key) => !saved.has(key))).toEqual([]);
  }
  state.backups = state.backups.filter(({ id }) => left.includes(id));
  expect(state.backups.map(({ id }) => real.getRecord(id).id).sort()).toEqual(left);
}

/** The keys still work, and everything can be deleted. */
async function finish(model: Model, real: BackupHome): Promise<void> {
  await expectWorkingKeys(model, real);
  const { backups, clusters } = real.parts;
  await real.deleteHsm();
  await real.deleteCluster();
  for (const record of backups.present()) {
    if (record.deleteMs === null) await backups.delete(record);
  }
  await real.moveClock(7);
  expect([...(await real.purge()), ...backups.present(), ...clusters.all]).toEqual([]);
}

test('the backups that survive a history are those that the rules keep', MODEL_TEST, async () => {
  const steps = { ...BACKUP_STEPS, ...HOME_STEPS };
  await runModel({ seeds: [7, 9, 11], runs: 1, maxSteps: 80, steps, start, check, finish });
});
