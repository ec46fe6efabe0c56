// Generated lives of a cluster. After each operation, the cluster must agree with a small model.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { createUser, deleteUser } from '../../src/cluster/users/user-changes.js';
import type { BackupId, HsmId } from '../../src/core/ids.js';
import {
  logInOwners,
  OWNERS,
  RealCluster,
  toUser,
  trySigning,
  type Contents,
  type Model,
  type ModelKey,
} from '../support/cluster/cluster-model.js';
import { newCall } from '../support/cluster/parts-fixture.js';
import { fuzzSeed } from '../support/faults/mutation.js';
import { refused } from '../support/refusal.js';
import { MANY_STEPS, step } from '../support/step.js';

interface Operation {
  readonly isPossible: (model: Model) => boolean;
  /** @param choice selects the HSM, key, user or backup */
  readonly run: (model: Model, real: RealCluster, choice: number) => Promise<void>;
}

const pick = <T>(items: readonly T[], choice: number): T =>
  items[choice % items.length] ?? expect.unreachable();
const listHsms = ({ running, killed }: Model): HsmId[] => [...running, ...killed];
const listLive = ({ keys }: Contents): ModelKey[] => keys.filter(({ isDeleted }) => !isDeleted);
const canWrite = (model: Model): boolean =>
  model.running.length >= Math.min(2, listHsms(model).length);

function forgetHsm(model: Model, id: HsmId): void {
  model.running = model.running.filter((other) => other !== id);
  model.killed = model.killed.filter((other) => other !== id);
}

function noteBackup(model: Model, id: BackupId): void {
  model.backups.push({ id, contents: structuredClone({ keys: model.keys, guests: model.guests }) });
}

/** Shares a key that is not shared, or revokes the share of one that is. */
function changeShare(verb: 'share' | 'unshare'): Operation {
  const listKeys = (model: Model): ModelKey[] =>
    listLive(model).filter(({ isShared }) => isShared === (verb === 'unshare'));
  return {
    isPossible: (model) => canWrite(model) && listKeys(model).length > 0,
    async run(model, { cluster, sessions }, choice) {
      const key = pick(listKeys(model), choice);
      const change = { [verb]: OWNERS.filter((owner) => owner !== key.owner) };
      await cluster.keys.change(sessions[key.owner], key.reference, { change }, newCall());
      key.isShared = verb === 'share';
      key.changes += 1;
    },
  };
}

const OPERATIONS = {
  'add an HSM': {
    isPossible: (model) => listHsms(model).length < 3,
    async run(model, { cluster }) {
      model.running.push((await cluster.membership.add()).id);
    },
  },
  'kill an HSM': {
    isPossible: ({ running }) => running.length > 1,
    async run(model, real, choice) {
      const id = pick(model.running, choice);
      await real.kill(id);
      forgetHsm(model, id);
      model.killed.push(id);
    },
  },
  'start an HSM': {
    isPossible: ({ killed }) => killed.length > 0,
    async run(model, real, choice) {
      const id = pick(model.killed, choice);
      await real.restart(id);
      forgetHsm(model, id);
      model.running.push(id);
    },
  },
  'wipe an HSM': {
    isPossible: ({ running }) => running.length > 1,
    async run(model, real, choice) {
      const id = pick(model.running, choice);
      await real.waitForCopies();
      const replacement = await real.cluster.membership.wipe(id);
      forgetHsm(model, id);
      model.running.push(replacement.id);
    },
  },
  'remove an HSM': {
    isPossible: (model) => listHsms(model).length > 1 && model.killed.length < 2,
    async run(model, real, choice) {
      const id = model.killed[0] ?? pick(model.running, choice);
      await real.deleteHsm(real.cluster, id);
      forgetHsm(model, id);
    },
  },
  'fail to remove an HSM while another is down': {
    isPossible: ({ killed }) => killed.length > 0,
    async run(model, { cluster }, choice) {
      const removal = cluster.membership.remove(pick(model.running, choice));
      await expect(removal).rejects.toThrow(refused('KeyspanRefused'));
    },
  },
  'remove the last HSM, and add one': {
    isPossible: (model) => listHsms(model).length === 1,
    async run(model, real) {
      await real.deleteHsm(real.cluster, pick(model.running, 0));
      noteBackup(model, real.cluster.record.restoreFrom ?? expect.unreachable());
      model.running = [(await real.createHsm(real.cluster)).id];
      await expect.poll(() => real.cluster.record.restoreFrom).toBeNull();
    },
  },
  'look for a backup on which a broken last HSM may leave': {
    isPossible: (model) => listHsms(model).length === 1,
    async run(model, real) {
      const id = pick(model.running, 0);
      await real.kill(id);
      const latest = model.backups.at(-1);
      const isSaved = ({ id: keyId, changes }: ModelKey): boolean =>
        latest?.contents.keys.find((key) => key.id === keyId)?.changes === changes;
      const found = real.fixture.parts.jobs.takeComplete(real.cluster);
      if (latest && listLive(model).every(isSaved)) expect(await found).toBe(latest.id);
      else await expect(found).rejects.toThrow(refused('KeyspanRefused'));
      await real.restart(id);
    },
  },
  'create a key': {
    isPossible: (model) => canWrite(model) && listLive(model).length < 3,
    async run(model, { cluster, sessions }, choice) {
      const owner = pick(OWNERS, choice);
      const halves = {
        publicKey: { label: 'public', given: { verify: true } },
        privateKey: { label: 'private', given: { sign: true } },
      };
      const fields = { spec: { type: 'ec', curve: 'ed25519' } } as const;
      const pair = await cluster.keys.generatePair(sessions[owner], halves, fields, newCall());
      const { id, described } = pair.privateKey;
      const signature = await trySigning(sessions[owner], id);
      expect(signature).toHaveLength(128);
      const key = { id, reference: described['key-reference'], owner, signature };
      model.keys.push({ ...key, isShared: false, isDeleted: false, changes: 0 });
    },
  },
  'delete a key': {
    isPossible: (model) => canWrite(model) && listLive(model).length > 1,
    async run(model, { cluster, sessions }, choice) {
      const key = pick(listLive(model), choice);
      await cluster.keys.delete(sessions[key.owner], key.reference, newCall());
      key.isDeleted = true;
    },
  },
  'share a key': changeShare('share'),
  'revoke a share': changeShare('unshare'),
  'create or delete a user': {
    // as in CloudHSM, an HSM that the operator has taken down would keep its old users
    isPossible: ({ killed }) => killed.length === 0,
    async run({ guests }, { admin }, choice) {
      const user = toUser(pick(['guest1', 'guest2'], choice));
      const { username, role } = user;
      if (guests.delete(username)) return await deleteUser(admin, { username, role });
      await createUser(admin, user);
      guests.add(username);
    },
  },
  'take a backup': {
    isPossible: () => true,
    async run(model, real) {
      await real.waitForCopies();
      noteBackup(model, (await real.fixture.parts.jobs.create(real.cluster)).record.id);
    },
  },
  'restore a backup to a new cluster': {
    isPossible: ({ backups }) => backups.length > 1,
    async run(model, real, choice) {
      const { id, contents } = pick(model.backups, choice);
      const { control, backups } = real.fixture.parts;
      const { account, region, hsmType, retentionDays, networkType } = real.cluster.record;
      const wanted = { account, region, hsmType, retentionDays, networkType };
      const subnetIds = ['subnet-fd54af9b', 'subnet-49a1bc00'];
      const restored = await control.create({ ...wanted, subnetIds, source: backups.find(id) });
      const hsm = await real.createHsm(restored);
      await real.expectContents(contents, restored, await logInOwners(restored));
      await expect.poll(() => restored.record.restoreFrom).toBeNull();
      await real.deleteHsm(restored, hsm.id);
      await control.delete(restored);
    },
  },
} satisfies Record<string, Operation>;

type Title = keyof typeof OPERATIONS;
const TITLES = Object.keys(OPERATIONS) as Title[];

/** Chooses the next operation. */
type Command = (model: Model, history: readonly Title[]) => [Title, choice: number];

/** Runs commands on a new cluster with two HSMs. A failure lists the operations that led to it. */
async function live(commands: readonly Command[]): Promise<Title[]> {
  await using real = await RealCluster.start();
  const listMembers = (): HsmId[] => real.cluster.members.map(({ id }) => id);
  const running = listMembers();
  const model: Model = { running, killed: [], keys: [], guests: new Set(), backups: [] };
  const history: Title[] = [];
  for (const command of commands) {
    const [title, choice] = command(model, history);
    history.push(title);
    // backups are ordered by their dates
    real.fixture.clock.nowMs += 1_000;
    await step(history.join(' > '), async () => {
      await OPERATIONS[title].run(model, real, choice);
      expect(listMembers().sort()).toEqual(listHsms(model).sort());
      await real.expectContents(model);
    });
  }
  return history;
}

/** Prefers the possible operations that have run least often, so that a short life has them all. */
function chooseRare([which, choice]: [number, number]): Command {
  return (model, history) => {
    const count = (title: Title): number => history.filter((done) => done === title).length;
    const possible = TITLES.filter((title) => OPERATIONS[title].isPossible(model));
    const least = Math.min(...possible.map(count));
    const rarest = possible.filter((title) => count(title) === least);
    return [pick(rarest, which), choice];
  };
}

/** With this seed, every operation occurs. */
const SEED = 1;

test(
  'a cluster keeps its keys, shares and users through a generated life',
  MANY_STEPS,
  async () => {
    const seed = fuzzSeed(SEED);
    const lives = fc.array(fc.tuple(fc.nat(999), fc.nat(5)), { minLength: 36, maxLength: 36 });
    const property = fc.property(lives, async (numbers) => {
      const history = await live(numbers.map(chooseRare));
      if (seed === SEED) expect(new Set(history)).toEqual(new Set(TITLES));
    });
    // shrinking would start hundreds of HSMs
    await fc.assert(property, { seed, numRuns: 1, unbiased: true, endOnFailure: true });
  },
);

test('a share stays revoked when the last HSM leaves', MANY_STEPS, async () => {
  const titles: Title[] = [
    'create a key',
    'create a key',
    'share a key',
    'remove an HSM',
    'take a backup',
    'look for a backup on which a broken last HSM may leave',
    'revoke a share',
    'look for a backup on which a broken last HSM may leave',
    'remove the last HSM, and add one',
  ];
  await live(titles.map((title) => () => [title, 0]));
});
