// The manual's rules for keeping backups, in whole days.
import type { BackupId, ClusterId, HsmKeyId } from '../../../src/core/ids.js';
import type { StoreContent } from '../../../src/store/memory.js';

/** What a backup's file holds, also after a copy, an export or an import. */
export interface Contents {
  readonly cluster: ClusterId;
  /** counts the backups in the order in which they were taken */
  readonly serial: number;
  readonly keys: readonly HsmKeyId[];
  readonly day: number;
  readonly retention: number;
}

export interface ModelBackup {
  readonly id: BackupId;
  readonly contents: Contents;
  readonly origin: 'taken' | 'copied' | 'imported' | 'adopted';
  /** when its retention period starts */
  readonly day: number;
  neverExpires: boolean;
  /** the days that a deleted backup has left; moving the clock back adds none */
  grace?: number | undefined;
}

/** What an old database takes back. */
interface State {
  day: number;
  keys: readonly HsmKeyId[];
  backups: ModelBackup[];
  /** each cluster's policy, which for a deleted cluster is its last one */
  readonly retention: Map<ClusterId, number>;
}

export interface Model {
  state: State;
  cluster: ClusterId;
  taken: number;
  readonly signatures: Map<HsmKeyId, string | undefined>;
  readonly exported: { readonly path: string; readonly contents: Contents }[];
  old: { readonly database: StoreContent; readonly state: State };
  snapshot?: (Pick<State, 'day' | 'keys'> & { id: string; cluster: ClusterId }) | undefined;
}

export const listReady = ({ state }: Model): ModelBackup[] =>
  state.backups.filter(({ grace }) => grace === undefined);

export const listDeleted = ({ state }: Model): ModelBackup[] =>
  state.backups.filter(({ grace }) => grace !== undefined);

export function addBackup(
  { state }: Model,
  backup: Pick<ModelBackup, 'id' | 'contents' | 'origin'>,
): void {
  state.backups.push({ ...backup, day: state.day, neverExpires: false });
}

export function noteTaken(model: Model, id: BackupId): void {
  const { cluster, state } = model;
  model.taken += 1;
  const retention = state.retention.get(cluster) as number;
  const contents = { cluster, serial: model.taken, keys: state.keys, day: state.day, retention };
  addBackup(model, { id, contents, origin: 'taken' });
}

export function moveClock({ state }: Model, days: number): void {
  state.day += days;
  for (const backup of state.backups) {
    if (backup.grace !== undefined) backup.grace -= Math.max(0, days);
  }
}

/** The backups that the old database lists revert to its settings. The others never expire. */
export function adoptOldDatabase(model: Model): void {
  const old = structuredClone(model.old.state);
  const backups = model.state.backups.map(({ id, contents }): ModelBackup => {
    const listed = old.backups.find((backup) => backup.id === id);
    return listed ?? { id, contents, origin: 'adopted', day: contents.day, neverExpires: true };
  });
  model.state = { ...old, backups };
}

/** Lists the backups with a cluster's newest contents. There can be several after an import. */
export function listLatest(backups: readonly ModelBackup[], cluster: ClusterId): ModelBackup[] {
  const own = backups.filter(
    ({ contents, origin }) => contents.cluster === cluster && origin !== 'copied',
  );
  const newest = Math.max(...own.map(({ contents }) => contents.serial));
  return own.filter(({ contents }) => contents.serial === newest);
}

export function predictFate(model: Model, backup: ModelBackup): 'stays' | 'goes' | 'either' {
  const { contents, origin, grace } = backup;
  if (grace !== undefined) return grace > 0 ? 'stays' : 'goes';
  if (backup.neverExpires || origin === 'copied') return 'stays';
  const latest = listLatest(listReady(model), contents.cluster);
  if (latest.length === 1 && latest.includes(backup)) return 'stays';
  const age = model.state.day - backup.day;
  const policy = model.state.retention.get(contents.cluster) as number;
  const isOrphan = contents.cluster !== model.cluster;
  if (isOrphan && age < contents.retention) return 'stays';
  // an import learns a deleted cluster's policy only from the backups that are left
  if (isOrphan && origin !== 'taken' && age < 379) return 'either';
  if (age < policy) return 'stays';
  // after an adoption, dates may contradict the order, and Keyspan keeps a backup in doubt
  const isInDoubt = origin === 'adopted' || latest.some((other) => other.origin === 'adopted');
  const mayInherit = isOrphan && model.state.backups.some((other) => outlasts(other, backup, age));
  return latest.includes(backup) || isInDoubt || mayInherit ? 'either' : 'goes';
}

/** Whether a newer backup of the same cluster was taken under a policy that allows this age. */
const outlasts = ({ contents }: ModelBackup, older: ModelBackup, age: number): boolean =>
  contents.cluster === older.contents.cluster &&
  contents.serial > older.contents.serial &&
  contents.retention > age;
