import { randomBytes } from 'node:crypto';
import { KeyspanError } from '../core/errors.js';
import { describeStoreUrl, parseStoreUrl } from '../core/text/store-url.js';
import { Transfer, type StoreContents } from './etcd/transfer.js';
import { KEYSPACE } from './keyspace.js';
import { decodeLocation, encodeLocation, LOCATION_KEY, type StoreLocation } from './location.js';
import { SqliteDatabase } from './sqlite/sqlite-database.js';
import type { Entry } from './store.js';

type Entries = StoreContents['entries'];

export interface MoveOptions {
  /** the directory of the home's SQLite file */
  readonly directory: string;
  /** `sqlite`, or the URL of an etcd */
  readonly to: string;
  /** decides what a store that leaves etcd takes along; it may throw to refuse the move */
  readonly leave?: (id: string, entries: Entries) => Promise<Entries>;
  /**
   * called once a move out of etcd has committed. That move may be interrupted, so this is also
   * called by every move that finds the records in the home
   */
  readonly finishLeaving?: () => void;
  /** called after each step, so that tests can interrupt the move there */
  readonly step?: (name: string) => Promise<void>;
}

/** These describe one machine, so they stay in its home. */
const LOCAL_KEYS: readonly string[] = [KEYSPACE.auditSeal, KEYSPACE.awsPort];
const isLocal = ({ key }: Pick<Entry, 'key'>): boolean => LOCAL_KEYS.includes(key);
const readLocal = (db: SqliteDatabase): Entry[] => LOCAL_KEYS.flatMap((key) => db.get(key) ?? []);

export interface Moved {
  readonly store: string;
  /** the number of records that were moved; 0 if the store was already there */
  readonly records: number;
  /** for the user, if a log was applied to the home's database */
  readonly notice?: string | undefined;
}

/**
 * Moves a stopped home's records to etcd or back (src/store/DESIGN.md, "Moving a store"). One
 * transaction in the home's SQLite file decides where they are, so an interrupted move leaves a
 * home that starts.
 * @throws StoreInUse while the home's daemon runs, KeyspanRefused, and the errors of etcd
 */
export async function moveStore(options: MoveOptions): Promise<Moved> {
  const { directory, to } = options;
  const store = to === 'sqlite' ? to : describeStoreUrl(parseStoreUrl(to));
  const db = new SqliteDatabase(directory);
  try {
    const installation = db.get(LOCATION_KEY);
    if (!installation) refuse('This home has never been started, so there is nothing to move.');
    const location = decodeLocation(installation);
    if (!location) options.finishLeaving?.();
    const notice = db.applied?.notice;
    if (to === 'sqlite') {
      return { store, records: location ? await moveOut(db, location, options) : 0, notice };
    }
    return { store, records: await (location ? stay(location, to) : moveIn(db, options)), notice };
  } finally {
    db.close();
  }
}

function refuse(message: string): never {
  throw new KeyspanError('KeyspanRefused', message);
}

async function moveIn(db: SqliteDatabase, { to: url, step }: MoveOptions): Promise<number> {
  const location = { url, id: db.id, move: randomBytes(16).toString('hex') };
  const entries = readAll(db).filter((entry) => !isLocal(entry));
  using transfer = new Transfer(location);
  await transfer.reserve();
  await step?.('reserved');
  await transfer.write({ entries, revision: db.revision }, async () => await step?.('batch'));
  await step?.('written');
  const pointer = { key: LOCATION_KEY, value: encodeLocation(location) };
  db.replace({ id: db.id, entries: [...readLocal(db), pointer], revision: db.revision + 1 });
  await step?.('switched');
  await transfer.release();
  return entries.length;
}

/** Repeats the last step of a move that may have been interrupted. */
async function stay(location: StoreLocation, url: string): Promise<number> {
  const [present, wanted] = [location.url, url].map((one) => describeStoreUrl(parseStoreUrl(one)));
  if (present !== wanted) {
    refuse(
      `The store is already in ${present}. To move it to another etcd, move it to sqlite first. ` +
        "If only etcd's addresses have changed, give the new ones to `keyspan up --store`.",
    );
  }
  using transfer = new Transfer(location);
  await transfer.release();
  return 0;
}

async function moveOut(
  db: SqliteDatabase,
  location: StoreLocation,
  { leave, finishLeaving, step }: MoveOptions,
): Promise<number> {
  using transfer = new Transfer(location);
  await transfer.hold();
  await step?.('held');
  const { entries: all, revision } = await transfer.read();
  const leaving = leave?.(location.id, all) ?? Promise.resolve(all);
  const entries = await leaving.catch(async (error: unknown) => {
    await transfer.release();
    throw error;
  });
  await step?.('read');
  db.replace({ id: location.id, entries: [...entries, ...readLocal(db)], revision });
  await step?.('switched');
  await transfer.erase();
  finishLeaving?.();
  return entries.length;
}

function readAll(db: SqliteDatabase): Entry[] {
  const entries: Entry[] = [];
  for (let more = true; more;) {
    const page = db.range('', { after: entries.at(-1)?.key ?? '' });
    entries.push(...page.entries);
    ({ more } = page);
  }
  return entries;
}
