// Generated histories of a key store. An enabled key decrypts its old ciphertext unless a step has
// reported its loss, and everything can finally be deleted.
import { expect, test } from 'vitest';
import { RealInstallation } from '../../support/histories/real-installation.js';
import { MODEL_TEST, pick, runModel, type Step } from '../../support/histories/run-model.js';

interface State {
  /** the key store's cluster, which may have been deleted */
  cluster: string;
  enabled: string[];
  pendingDeletion: string[];
  /** for each existing cluster, the keys whose material it holds */
  materials: Map<string, Set<string>>;
}

interface Model extends State {
  isConnected: boolean;
  daysPassed: number;
  backups: { id: string; materials: Set<string> }[];
  snapshots: { id: string; state: State }[];
}

const STORE = 'ours';
/** No backup expires within this time. */
const MAX_DAYS = 80;

const listKeys = (state: State): string[] => [...state.enabled, ...state.pendingDeletion];
const listClusters = ({ materials }: State): string[] => [...materials.keys()];
const hasCluster = ({ materials, cluster }: State): boolean => materials.has(cluster);
const isUsable = (model: Model): boolean => model.isConnected && hasCluster(model);
const getMaterials = ({ materials, cluster }: State): Set<string> =>
  materials.get(cluster) ?? new Set();

async function createKey(model: Model, real: RealInstallation): Promise<void> {
  const key = await real.createKey(STORE);
  model.enabled.push(key);
  getMaterials(model).add(key);
}

async function scheduleDeletion(model: Model, real: RealInstallation, choice: number) {
  const key = pick(model.enabled, choice);
  await real.scheduleDeletion(key);
  model.enabled = model.enabled.filter((other) => other !== key);
  model.pendingDeletion.push(key);
}

async function passEightDays(model: Model, real: RealInstallation): Promise<void> {
  await real.run('clock advance 8d');
  model.daysPassed += 8;
  const deleted = model.pendingDeletion.splice(0);
  if (model.isConnected) for (const key of deleted) getMaterials(model).delete(key);
}

async function takeBackup(model: Model, real: RealInstallation): Promise<void> {
  const id = await real.text(`backup create --cluster ${model.cluster}`);
  model.backups.push({ id, materials: new Set(getMaterials(model)) });
}

async function takeSnapshot(model: Model, real: RealInstallation): Promise<void> {
  const { cluster, enabled, pendingDeletion, materials } = model;
  const state = structuredClone({ cluster, enabled, pendingDeletion, materials });
  model.snapshots.push({ id: await real.text('snapshot take'), state });
}

async function restoreSnapshot(model: Model, real: RealInstallation, choice: number) {
  const { id, state } = structuredClone(pick(model.snapshots, choice));
  const { stderr } = await real.run(`snapshot restore ${id}`);
  model.enabled = state.enabled;
  model.pendingDeletion = state.pendingDeletion;
  for (const [cluster, materials] of state.materials) {
    if (model.materials.has(cluster)) model.materials.set(cluster, materials);
  }
  for (const key of listKeys(state)) {
    if (getMaterials(state).has(key)) getMaterials(model).add(key);
    expect(stderr.includes(key), `a warning about ${key}`).toBe(!getMaterials(model).has(key));
  }
}

async function connectTo(model: Model, real: RealInstallation, cluster: string): Promise<void> {
  const move = `key-store connect ${STORE} --cluster ${cluster} --reset-password`;
  const { stderr } = await real.run(move);
  model.cluster = cluster;
  model.isConnected = true;
  if (model.enabled.some((key) => !getMaterials(model).has(key))) expect(stderr).toMatch('Warning');
}

const STEPS: Record<string, Step<Model, RealInstallation>> = {
  'create a key': { weight: 2, isPossible: isUsable, run: createKey },
  'schedule the deletion of a key': {
    weight: 2,
    isPossible: ({ enabled }) => enabled.length > 0,
    run: scheduleDeletion,
  },
  'let eight days pass': {
    weight: 2,
    isPossible: ({ daysPassed }) => daysPassed < MAX_DAYS,
    run: passEightDays,
  },
  'take a backup': { isPossible: hasCluster, run: takeBackup },
  'move to a restored cluster': {
    weight: 2,
    isPossible: ({ materials }) => materials.size < 2,
    async run(model, real, choice) {
      const backup = pick(model.backups, choice);
      const cluster = await real.text(`cluster create --from-backup ${backup.id}`);
      model.materials.set(cluster, new Set(backup.materials));
      await connectTo(model, real, cluster);
    },
  },
  'connect to an existing cluster': {
    isPossible: ({ materials }) => materials.size > 0,
    run: (model, real, choice) => connectTo(model, real, pick(listClusters(model), choice)),
  },
  'disconnect, or connect again': {
    isPossible: (model) => model.isConnected || hasCluster(model),
    async run(model, real) {
      await real.run(`key-store ${model.isConnected ? 'disconnect' : 'connect'} ${STORE}`);
      model.isConnected = !model.isConnected;
    },
  },
  'delete a cluster': {
    weight: 2,
    isPossible: ({ materials }) => materials.size > 0,
    async run(model, real, choice) {
      const cluster = pick(listClusters(model), choice);
      await real.run(`cluster delete ${cluster} --yes`);
      model.materials.delete(cluster);
    },
  },
  'take a snapshot': { weight: 2, run: takeSnapshot },
  'restore a snapshot': {
    weight: 3,
    isPossible: ({ snapshots }) => snapshots.length > 0,
    run: restoreSnapshot,
  },
  restart: {
    async run(model, real) {
      await real.restart();
      model.snapshots = [];
    },
  },
};

/** Starts with two keys. A backup holds one of them, and a snapshot holds both. */
async function start(): Promise<{ model: Model; real: RealInstallation }> {
  const real = await RealInstallation.start();
  const cluster = await real.createKeyStore(STORE);
  const model: Model = {
    cluster,
    enabled: [],
    pendingDeletion: [],
    materials: new Map([[cluster, new Set()]]),
    isConnected: true,
    daysPassed: 0,
    backups: [],
    snapshots: [],
  };
  for (const step of [createKey, takeBackup, createKey, takeSnapshot]) await step(model, real);
  return { model, real };
}

async function check(model: Model, real: RealInstallation): Promise<void> {
  const { Keys } = JSON.parse(await real.text('call ListKeys')) as { Keys: { KeyId: string }[] };
  expect(Keys.map(({ KeyId }) => KeyId).sort()).toEqual(listKeys(model).sort());
  if (!model.isConnected) return;
  for (const key of model.enabled) {
    if (getMaterials(model).has(key)) await real.expectDecrypts(key);
  }
}

async function finish(model: Model, real: RealInstallation): Promise<void> {
  for (const key of model.enabled) await real.scheduleDeletion(key);
  await passEightDays(model, real);
  if (model.isConnected) await real.run(`key-store disconnect ${STORE}`);
  await real.run(`key-store delete ${STORE}`);
  for (const cluster of listClusters(model)) await real.run(`cluster delete ${cluster} --yes`);
}

test('a key store keeps its keys through generated histories', MODEL_TEST, async () => {
  await runModel({ seeds: [4, 7, 11], runs: 1, maxSteps: 40, steps: STEPS, start, check, finish });
});
