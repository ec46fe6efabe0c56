// Generated histories of a home and its copy, with S3 objects, tokens and an external key store.
// Whatever a database lists keeps working, unless someone has asked for its destruction.
import { readdirSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { freePort } from '../../support/free-port.js';
import {
  adopt,
  createHome,
  discardUnknown,
  isCurrent,
  listVersions,
  newVersion,
  noteSnapshot,
  revertTo,
  type Home,
  type Model,
  type Steps,
} from '../../support/histories/contents-model.js';
import {
  checkExternalKeys,
  createExternalStore,
  EXTERNAL_KEY_STEPS,
  heedWarning,
} from '../../support/histories/external-key-steps.js';
import {
  checkObjects,
  createBucket,
  emptyBucket,
  OBJECT_STEPS,
  writeObject,
} from '../../support/histories/object-steps.js';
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
  checkTokens,
  createToken,
  forgetLostTokens,
  TOKEN_STEPS,
} from '../../support/histories/token-steps.js';
import { inHome, listPlaces, RealHomes, type Place } from '../../support/histories/two-homes.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** Lists the saved databases whose return would change something. */
const listDifferent = ({ saved, database }: Home): Home['saved'] =>
  saved.filter((other) => !isDeepStrictEqual(other.database, database));
const hasDifferent = (home: Home): boolean => listDifferent(home).length > 0;
const listsGivenUp = ({ database, givenUp }: Home): boolean =>
  listVersions(database.contents).some((version) => givenUp.has(version));

async function putBack({ home, real }: Place<Home>, saved: Home['saved'][number], model: Model) {
  const replaced = newVersion(model);
  await real.replaceDatabase({ saved: saved.name, replaced });
  home.saved.push({ name: replaced, database: home.database });
  home.database = structuredClone(saved.database);
  home.snapshots = [];
  // only an HSM can reveal that a database is old
  home.isBehind = await real.isStoreBehind();
  if (!home.isBehind) adopt(home);
}

async function adoptDatabase({ home, real }: Place<Home>): Promise<void> {
  await real.run('store adopt');
  adopt(home);
}

async function discardUnknownData({ home, real }: Place<Home>, model: Model): Promise<void> {
  await real.run('cluster discard-unknown --all');
  discardUnknown(model, home);
}

const HOME_STEPS: Steps = {
  'save the database': {
    weight: 4,
    isPossible: (home) => home.saved.length < 2 && listDifferent(home).length === home.saved.length,
    async run({ home, real }, _choice, model) {
      const name = newVersion(model);
      await real.saveDatabase(name);
      home.saved.push({ name, database: structuredClone(home.database) });
      home.snapshots = [];
    },
  },
  'put a saved database back': {
    weight: 2,
    isPossible: hasDifferent,
    run: (place, choice, model) => putBack(place, pick(listDifferent(place.home), choice), model),
  },
  'put the last database back': {
    weight: 3,
    isPossible: hasDifferent,
    run: (place, _choice, model) =>
      putBack(place, listDifferent(place.home).at(-1) ?? expect.unreachable(), model),
  },
  'adopt the database': { weight: 8, isPossible: (home) => home.isBehind, run: adoptDatabase },
  'discard what is unknown': {
    weight: 2,
    isPossible: isCurrent,
    run: (place, _choice, model) => discardUnknownData(place, model),
  },
  'discard what is lost': {
    weight: 2,
    isPossible: (home) => isCurrent(home) && listsGivenUp(home),
    async run(place, _choice, model) {
      await place.real.run('cluster discard-lost');
      await forgetLostTokens(place, model);
    },
  },
  'take a snapshot': {
    weight: 3,
    isPossible: isCurrent,
    run: async ({ home, real }) => noteSnapshot(home, await real.text('snapshot take')),
  },
  'restore a snapshot': {
    weight: 5,
    isPossible: ({ snapshots }) => snapshots.length > 0,
    async run(place, choice, model, homes) {
      const snapshot = pick(place.home.snapshots, choice);
      const { stderr } = await place.real.run(`snapshot restore ${snapshot.id}`);
      revertTo(place.home, snapshot);
      // a snapshot has no copy of a token that was already lost
      await forgetLostTokens(place, model);
      await heedWarning(place, stderr, model, homes);
    },
  },
  'delete a snapshot': {
    isPossible: ({ snapshots }) => snapshots.length > 0,
    async run({ home, real }, choice) {
      const snapshot = pick(home.snapshots, choice);
      await real.run(`snapshot delete ${snapshot.id}`);
      home.snapshots = home.snapshots.filter((other) => other !== snapshot);
    },
  },
  'restart, or kill the daemon': {
    async run({ home, real }, choice) {
      await (pick([true, false], choice) ? real.restart() : real.killAndRestart());
      home.snapshots = [];
    },
  },
};

const COPY_STEP: Step<Model, RealHomes> = {
  weight: 6,
  isPossible: ({ copy }) => copy === undefined,
  async run(model, homes, choice) {
    const from = pick(['running', 'stopped'] as const, choice);
    const { original } = model;
    await homes.copyHome(from, { xksPort: 0 });
    if (from === 'stopped') original.snapshots = [];
    model.copy = { ...structuredClone(original), snapshots: [] };
    const place = { name: 'original', home: original, real: homes.original } as const;
    await writeObject(place, choice, model);
    await homes.copy?.up();
  },
};

const EITHER_HOME = { ...OBJECT_STEPS, ...TOKEN_STEPS, ...HOME_STEPS };
const STEPS = {
  'copy the home, write an object, and start the copy': COPY_STEP,
  ...inHome('original', { ...EITHER_HOME, ...EXTERNAL_KEY_STEPS }),
  ...inHome('copy', EITHER_HOME),
};

/** Starts with an object, a token with a key, and an external key. */
async function start(s3Directory?: string): Promise<{ model: Model; real: RealHomes }> {
  const real = new RealInstallation({
    pkcs11Profile: 'softhsm',
    xksPort: await freePort(),
    faults: true,
    env: { KEYSPAN_KEY_STORE_TIMEOUT_MS: '10000' },
  });
  if (s3Directory) writeFileSync(real.daemon.home.config, JSON.stringify({ s3Directory }));
  await real.up();
  const model: Model = {
    original: createHome(),
    s3Directory,
    count: 0,
    bodies: new Map(),
    completions: new Map(),
  };
  const place = { name: 'original', home: model.original, real } as const;
  for (const create of [createBucket, createToken, createExternalStore]) await create(place, model);
  return { model, real: new RealHomes(real) };
}

async function check(model: Model, homes: RealHomes): Promise<void> {
  for (const place of listPlaces(model, homes)) {
    await checkObjects(place, model);
    await checkTokens(place, model);
    await checkExternalKeys(place, model, homes);
  }
}

/** The copy is cleared out first, which must not harm the original. No object leaves a file. */
async function finish(model: Model, homes: RealHomes): Promise<void> {
  const places = listPlaces(model, homes);
  for (const place of places.toReversed()) {
    if (place.home.isBehind) await adoptDatabase(place);
    for (const { id } of place.home.snapshots) await place.real.run(`snapshot delete ${id}`);
    await emptyBucket(place, model);
    await discardUnknownData(place, model);
    await check(model, homes);
  }
  for (const { real } of places) {
    const folder = model.s3Directory ?? real.daemon.home.objects;
    await expect.poll(() => listObjectFiles(folder), { timeout: 40_000 }).toEqual([]);
  }
}

const listObjectFiles = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name }) => name);

const IN_HOME: Rules<Model, RealHomes> = { steps: STEPS, start: () => start(), check, finish };
const SHARED: Rules<Model, RealHomes> = { ...IN_HOME, start: () => start(temporaryDirectory()) };

test(
  'a home and its copy keep their contents through generated histories',
  MODEL_TEST,
  async () => {
    await runModel({ ...IN_HOME, seeds: [1852], runs: 1, maxSteps: 100 });
  },
);

test('they also do if they share their s3Directory', MODEL_TEST, async () => {
  await runModel({ ...SHARED, seeds: [179], runs: 1, maxSteps: 100 });
});

test("a copy removes none of the original's objects", MODEL_TEST, async () => {
  await runHistory(SHARED, [
    'original: write an object (1)',
    'copy the home, write an object, and start the copy (2)',
    'copy: write an object (0)',
    'copy: delete an object (0)',
  ]);
});

test('the newer database can be put back after an adoption', MODEL_TEST, async () => {
  await runHistory(IN_HOME, [
    'original: save the database',
    'original: write an object (1)',
    'original: generate a key on a token',
    'original: create an external key',
    'original: put a saved database back',
    'original: adopt the database',
    'original: restart, or kill the daemon',
    'original: put the last database back',
    'original: adopt the database',
  ]);
});

test('an old database destroys nothing before it is adopted', MODEL_TEST, async () => {
  await runHistory(IN_HOME, [
    'original: save the database',
    'original: generate a key on a token',
    'original: put a saved database back',
    'original: delete an object',
    'original: put the last database back',
  ]);
});

test('a snapshot does not cut off an external key store in silence', MODEL_TEST, async () => {
  await runHistory(IN_HOME, [
    'original: take a snapshot',
    'original: give the key store a new credential',
    'original: delete the unused credential',
    'original: restore a snapshot',
  ]);
});
