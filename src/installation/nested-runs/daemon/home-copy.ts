// An inner run or `up` starts with a copy of the outer installation
// (src/installation/nested-runs/DESIGN.md).
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { pause } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import { HSM_PID_FILE, newHome, type Home } from '../../../core/home-paths.js';
import { isHome } from '../../../home/home-contents.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { MemoryStore, type StoreContent } from '../../../store/memory.js';
import type { Store } from '../../../store/store.js';

/** The copy gets addresses and an audit log of its own. */
const OWN_RECORDS: readonly string[] = [KEYSPACE.installation, KEYSPACE.auditSeal];
const ATTEMPTS = 5;
const RETRY_MS = 50;

const findRecordsFile = ({ secrets }: Home): string => join(secrets, 'copied-records');

/** @throws KeyspanError KeyspanRefused, or a file's error */
export async function copyHome(home: Home, store: Store, root: string): Promise<void> {
  const copy = newHome(root);
  if (!(store instanceof MemoryStore) || isHome(copy)) {
    throw new KeyspanError('KeyspanRefused', 'This needs an ephemeral and an empty home.');
  }
  for (let attempt = 1; ; attempt += 1) {
    try {
      return copyAtOnce(home, store, copy);
    } catch (error) {
      // an HSM has finished a request, and deleted a file in the meantime
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || attempt === ATTEMPTS) throw error;
      await pause(RETRY_MS);
    }
  }
}

/** It blocks the daemon, so the copy is what a crash at this moment would have left. */
function copyAtOnce(home: Home, store: MemoryStore, copy: Home): void {
  const { installationKey, clientKey, customerCa, clientCertificate, attestationRoot } = home;
  const files = [installationKey, clientKey, customerCa, clientCertificate, attestationRoot];
  for (const from of [...files, home.hsms, home.backups, home.objects].filter(existsSync)) {
    const to = join(copy.root, relative(home.root, from));
    rmSync(to, { recursive: true, force: true });
    mkdirSync(dirname(to), { recursive: true, mode: dirname(to) === copy.public ? 0o755 : 0o700 });
    cpSync(from, to, { recursive: true, filter: (path) => basename(path) !== HSM_PID_FILE });
  }
  const { content } = store;
  const entries = content.entries.filter(({ key }) => !OWN_RECORDS.includes(key));
  writeFileSync(findRecordsFile(copy), serialize({ ...content, entries }), { mode: 0o600 });
}

/**
 * Moves the records of a persistent copy into its SQLite store, at its first start.
 * @throws KeyspanError StoreInUse
 */
export async function persistCopiedRecords(home: Home): Promise<void> {
  if (!existsSync(findRecordsFile(home))) return;
  const { SqliteDatabase } = await import('../../../store/sqlite/sqlite-database.js');
  // the database is opened first, because its lock keeps a second daemon away from the records
  const database = new SqliteDatabase(home.store);
  try {
    const content = takeCopiedRecords(home);
    if (content) database.replace(content);
  } finally {
    database.close();
  }
}

/** @returns undefined unless the home is a copy */
export function takeCopiedRecords(home: Home): StoreContent | undefined {
  const path = findRecordsFile(home);
  if (!existsSync(path)) return undefined;
  const content = deserialize(readFileSync(path)) as StoreContent;
  rmSync(path);
  return content;
}
