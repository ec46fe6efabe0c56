// What a home's database lists, and which of those things the manual promises to keep.
import type { CompleteMultipartUploadRequest } from '@aws-sdk/client-s3';
import type { HomeStep, Pair } from './two-homes.js';

/** Identifies one state of one thing, across all homes and databases. It has eight digits. */
export type Version = string;

const KINDS = ['objects', 'uploads', 'tokens', 'tokenKeys', 'externalKeys'] as const;
export type Kind = (typeof KINDS)[number];

/** For each kind of thing, the versions by name. A snapshot covers all of them. */
export type Contents = Record<Kind, Map<string, Version>>;

export interface Database {
  contents: Contents;
  /** deleted while the database counted as old, so that only its adoption may destroy them */
  readonly deferred: Set<Version>;
  /** the access key id that the external key store was last given */
  credential: string;
}

export interface Home {
  database: Database;
  isBehind: boolean;
  /** oldest first */
  readonly saved: { readonly name: string; readonly database: Database }[];
  snapshots: { readonly id: string; readonly contents: Contents; readonly safe: Version[] }[];
  /** every version that was ever in this home */
  readonly seen: Set<Version>;
  /** those whose destruction was asked for here; a saved database may still list them */
  readonly givenUp: Set<Version>;
}

export interface Model extends Pair<Home> {
  /** a folder outside the home, which the copy therefore shares */
  readonly s3Directory: string | undefined;
  count: number;
  /** the bodies of objects, and of uploads once they are completed */
  readonly bodies: Map<Version, string>;
  readonly completions: Map<Version, CompleteMultipartUploadRequest>;
}

export type Steps = Record<string, HomeStep<Model>>;

export function createHome(): Home {
  const contents = Object.fromEntries(KINDS.map((kind) => [kind, new Map()])) as Contents;
  const database: Database = { contents, deferred: new Set(), credential: '' };
  const history = { saved: [], snapshots: [], seen: new Set<Version>() };
  return { database, isBehind: false, ...history, givenUp: new Set() };
}

export const newVersion = (model: Model): Version => String((model.count += 1)).padStart(8, '0');

export const isCurrent = ({ isBehind }: Home): boolean => !isBehind;

export const listVersions = (contents: Contents): Version[] =>
  KINDS.flatMap((kind) => [...contents[kind].values()]);

export const listNames = ({ database }: Home, kind: Kind): string[] => [
  ...database.contents[kind].keys(),
];

/**
 * Whether a version must work in this home. The original may delete a file that a copy still lists
 * in their shared folder, but nothing that the copy does may affect the original.
 */
export function isSafe(model: Model, home: Home, version: Version): boolean {
  const isShared = model.s3Directory !== undefined && model.bodies.has(version);
  return !home.givenUp.has(version) && !(isShared && model.original.givenUp.has(version));
}

export const listSafe = (model: Model, home: Home, kind: Kind): [string, Version][] =>
  [...home.database.contents[kind]].filter(([, version]) => isSafe(model, home, version));

export function remove(home: Home, kind: Kind, name: string): void {
  const { contents, deferred } = home.database;
  const version = contents[kind].get(name);
  if (version) (home.isBehind ? deferred : home.givenUp).add(version);
  contents[kind].delete(name);
}

export function put(home: Home, kind: Kind, [name, version]: [string, Version]): void {
  remove(home, kind, name);
  home.database.contents[kind].set(name, version);
  home.seen.add(version);
}

export function adopt(home: Home): void {
  home.isBehind = false;
  for (const version of home.database.deferred) home.givenUp.add(version);
  home.database.deferred.clear();
}

/** To the original, the files that a copy has written into their shared folder are unknown too. */
export function discardUnknown(model: Model, home: Home): void {
  const listed = new Set(listVersions(home.database.contents));
  for (const version of [...home.seen, ...(home === model.original ? model.bodies.keys() : [])]) {
    if (!listed.has(version)) home.givenUp.add(version);
  }
}

export function noteSnapshot(home: Home, id: string): void {
  const contents = structuredClone(home.database.contents);
  const safe = listVersions(contents).filter((version) => !home.givenUp.has(version));
  home.snapshots.push({ id, contents, safe });
}

/** A restore destroys what is newer than the snapshot, and brings back what was deleted since. */
export function revertTo(home: Home, { contents, safe }: Home['snapshots'][number]): void {
  for (const version of listVersions(home.database.contents)) home.givenUp.add(version);
  for (const version of safe) home.givenUp.delete(version);
  home.database.contents = structuredClone(contents);
}
