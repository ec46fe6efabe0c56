// Generated histories of a home and its copy, which exchange backups of a cluster with tokens.
// No import displaces the last backup that a home took, and every backup gives its tokens back.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { listTokenKeys, listTokens, runPkcs11Tool } from '../../support/histories/pkcs11-tool.js';
import { RealInstallation } from '../../support/histories/real-installation.js';
import {
  MODEL_TEST,
  pick,
  runHistory,
  runModel,
  type Rules,
  type Step,
} from '../../support/histories/run-model.js';
import {
  inHome,
  listPlaces,
  RealHomes,
  type HomeStep,
  type Pair,
  type Place,
} from '../../support/histories/two-homes.js';

interface Backup {
  readonly id: string;
  readonly cluster: string;
  readonly isImported: boolean;
  /** the keys on the token; unknown for an automatic backup */
  readonly keys?: readonly string[];
  /** when its retention period starts; unknown for an automatic backup */
  readonly day?: number;
}

/** What an old database takes back. */
interface State {
  day: number;
  keys: readonly string[];
}

/** The homes have no default cluster, so applications see the tokens of this one. */
interface Home extends State {
  cluster: string;
  /** in the order of their arrival */
  backups: Backup[];
  /** an old database lists these again, although their files are gone */
  readonly expired: Set<string>;
  saved?: (State & { readonly name: string }) | undefined;
}

interface Model extends Pair<Home> {
  count: number;
}

const TOKEN = { label: 'signing', pin: '1234' };
const RETENTION_DAYS = 90;
const CLOCK_DAYS = [1, 10, 50, 100];

const newName = (model: Model): string => String((model.count += 1)).padStart(4, '0');
const listKnown = ({ backups }: Home): Backup[] => backups.filter(({ keys }) => keys);

async function generateKey({ home, real }: Place<Home>, model: Model): Promise<void> {
  const id = newName(model);
  await runPkcs11Tool(real, TOKEN, `--keygen --key-type AES:16 --private --label ${id} --id ${id}`);
  home.keys = [...home.keys, id];
}

function noteTaken(home: Home, id: string): void {
  const { cluster, keys, day } = home;
  home.backups.push({ id, cluster, keys, day, isImported: false });
}

async function takeBackup({ home, real }: Place<Home>): Promise<void> {
  noteTaken(home, await real.text(`backup create --cluster ${home.cluster}`));
}

async function transfer(backup: Backup, from: Place<Home>, to: Place<Home>, model: Model) {
  const { root } = from.real.daemon.home;
  const [file, phrase] = [join(root, `${newName(model)}.exported`), join(root, 'passphrase')];
  writeFileSync(phrase, 'a long passphrase');
  await from.real.run(['backup', 'export', backup.id, '-o', file, '--passphrase-file', phrase]);
  const imported = await to.real.text([
    'backup',
    'import',
    file,
    '--passphrase-file',
    phrase,
    '--json',
  ]);
  const { id } = JSON.parse(imported);
  to.home.backups.push({ ...backup, id, day: to.home.day, isImported: true });
}

function findOther(place: Place<Home>, model: Model, homes: RealHomes): Place<Home> {
  return listPlaces(model, homes).find(({ name }) => name !== place.name) ?? expect.unreachable();
}

/** @returns the backup that the command advises, which must have the cluster's last contents */
async function deleteCluster({ home, real }: Place<Home>): Promise<Backup> {
  const { backup } = await real.json<{ backup: string }>(`cluster delete ${home.cluster} --yes`);
  const earlier = home.backups.find(({ id }) => id === backup);
  expect(earlier, 'the advice names the final backup, not an earlier one').toBeUndefined();
  noteTaken(home, backup);
  return home.backups.at(-1) ?? expect.unreachable();
}

async function restoreCluster({ home, real }: Place<Home>, backup: Backup): Promise<void> {
  home.cluster = await real.text(`cluster create --from-backup ${backup.id} --hsms 1`);
  home.keys = backup.keys ?? expect.unreachable();
  // the saved database lists only an HSM that is gone
  home.saved = undefined;
}

const HOME_STEPS: Record<string, HomeStep<Model>> = {
  'generate some keys': {
    weight: 3,
    async run(place, choice, model) {
      for (let left = pick([1, 2, 8], choice); left > 0; left -= 1) await generateKey(place, model);
    },
  },
  'advance the clock': {
    weight: 3,
    async run({ home, real }, choice) {
      const days = pick(CLOCK_DAYS, choice);
      await real.run(`clock advance ${days}d`);
      home.day += days;
    },
  },
  'take a backup': { run: takeBackup },
  'take a backup, and send it to the other home': {
    weight: 4,
    isPossible: (_home, { copy }) => copy !== undefined,
    async run(place, _choice, model, homes) {
      await takeBackup(place);
      const backup = place.home.backups.at(-1) ?? expect.unreachable();
      await transfer(backup, place, findOther(place, model, homes), model);
    },
  },
  'send any backup to the other home': {
    weight: 2,
    isPossible: (home, { copy }) => copy !== undefined && listKnown(home).length > 0,
    run: (place, choice, model, homes) =>
      transfer(pick(listKnown(place.home), choice), place, findOther(place, model, homes), model),
  },
  'delete the cluster, and restore the advised backup': {
    run: async (place) => restoreCluster(place, await deleteCluster(place)),
  },
  'delete the cluster, and restore any backup': {
    async run(place, choice) {
      await deleteCluster(place);
      await restoreCluster(place, pick(listKnown(place.home), choice));
    },
  },
  'restore a backup beside the cluster for a while': {
    isPossible: (home) => listKnown(home).length > 0,
    async run({ home, real }, choice) {
      const { id, keys = [] } = pick(listKnown(home), choice);
      const { stdout, stderr } = await real.run(`cluster create --from-backup ${id} --hsms 1`);
      expect(stderr, 'a note that applications will not see the tokens').toMatch(/\btokens?\b/);
      await checkKeys({ home, real });
      const { backup } = await real.json<{ backup: string }>(`cluster delete ${stdout} --yes`);
      home.backups.push({ id: backup, cluster: stdout, keys, day: home.day, isImported: false });
    },
  },
  'save the database': {
    async run({ home, real }, _choice, model) {
      home.saved = { name: newName(model), day: home.day, keys: home.keys };
      await real.saveDatabase(home.saved.name);
    },
  },
  'adopt the saved database': {
    weight: 2,
    isPossible: ({ saved }) => saved !== undefined,
    async run({ home, real }, _choice, model) {
      const { name, day, keys } = home.saved ?? expect.unreachable();
      await real.replaceDatabase({ saved: name, replaced: newName(model) });
      await real.run(`store adopt --cluster ${home.cluster}`);
      Object.assign(home, { day, keys });
    },
  },
  'kill the daemon': { run: ({ real }) => real.killAndRestart() },
};

const COPY_STEP: Step<Model, RealHomes> = {
  weight: 12,
  isPossible: ({ copy }) => copy === undefined,
  async run(model, homes, choice) {
    await homes.copyHome(pick(['running', 'stopped'] as const, choice));
    model.copy = structuredClone(model.original);
    await homes.copy?.up();
  },
};

async function start(): Promise<{ model: Model; real: RealHomes }> {
  const real = await RealInstallation.start({ cluster: false, pkcs11Profile: 'softhsm' });
  const cluster = await real.text('cluster create --initialize --hsms 1');
  await real.run(`token create ${TOKEN.label} --pin ${TOKEN.pin}`);
  const original = { cluster, day: 0, keys: [], backups: [], expired: new Set<string>() };
  return { model: { original, count: 0 }, real: new RealHomes(real) };
}

async function checkKeys({ home, real }: Omit<Place<Home>, 'name'>): Promise<void> {
  expect(await listTokens(real)).toEqual([TOKEN.label]);
  expect([...(await listTokenKeys(real, TOKEN)).keys()].sort()).toEqual(home.keys);
}

function mustStay(home: Home, backup: Backup): boolean {
  const taken = home.backups.filter(({ isImported }) => !isImported);
  if (backup === taken.findLast(({ cluster }) => cluster === backup.cluster)) return true;
  return backup.day !== undefined && home.day - backup.day < RETENTION_DAYS;
}

async function checkBackups({ name, home, real }: Place<Home>): Promise<void> {
  await real.daemon.waitUntilIdle();
  const { backups } = await callOperator(real.daemon.home, 'BackupList');
  for (const { id, cluster } of backups) {
    const isAutomatic = !home.expired.has(id) && !home.backups.some((backup) => backup.id === id);
    if (!isAutomatic) continue;
    // a cluster that was deleted in this step took its automatic backup before its final one
    const position = cluster === home.cluster ? home.backups.length : 0;
    home.backups.splice(position, 0, { id, cluster, isImported: false });
  }
  const left = home.backups.filter(({ id }) => backups.some((backup) => backup.id === id));
  const gone = home.backups.filter((backup) => !left.includes(backup));
  const lost = gone.filter((backup) => mustStay(home, backup));
  expect(lost, `the ${name}'s lost backups`).toEqual([]);
  for (const { id } of gone) home.expired.add(id);
  home.backups = left;
}

async function check(model: Model, homes: RealHomes): Promise<void> {
  for (const place of listPlaces(model, homes)) {
    await checkKeys(place);
    await checkBackups(place);
  }
}

/** Long after the original's cluster was deleted, its final backup gives everything back. */
async function finish(model: Model, homes: RealHomes): Promise<void> {
  const place = { name: 'original', home: model.original, real: homes.original } as const;
  const final = await deleteCluster(place);
  await place.real.run('clock advance 400d');
  place.home.day += 400;
  await checkBackups(place);
  await restoreCluster(place, final);
  await check(model, homes);
}

const steps = {
  'copy the home': COPY_STEP,
  ...inHome('original', HOME_STEPS),
  ...inHome('copy', HOME_STEPS),
};
const RULES: Rules<Model, RealHomes> = { steps, start, check, finish };

test('homes that exchange backups lose none through generated histories', MODEL_TEST, async () => {
  await runModel({ ...RULES, seeds: [1481], runs: 1, maxSteps: 60 });
});

test('a later import from a copy does not displace the final backup', MODEL_TEST, async () => {
  await runHistory(RULES, [
    'copy the home',
    'copy: generate some keys (2)',
    'copy: generate some keys (2)',
    'copy: advance the clock (1)',
    'copy: take a backup, and send it to the other home',
    'original: generate some keys',
  ]);
});

test('a restore says so if applications will not see its tokens', MODEL_TEST, async () => {
  await runHistory(RULES, [
    'original: take a backup',
    'original: restore a backup beside the cluster for a while',
  ]);
});
