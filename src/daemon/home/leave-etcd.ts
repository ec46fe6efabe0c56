import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { SHARED_FOLDERS } from '../../home/home-contents.js';
import { SharedDirectory } from '../../machines/joining/shared-directory.js';
import { loadIdentity } from '../../machines/records/identity.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Entry } from '../../store/store.js';

type Entries = readonly Pick<Entry, 'key' | 'value'>[];

/**
 * Prepares a home to hold its whole installation again: takes back the shared files, and drops the
 * records of machines. Its next start with etcd undoes what this did to the home.
 * @throws KeyspanError KeyspanRefused if another machine has some of the HSMs
 */
export async function leaveEtcd(home: Home, store: string, entries: Entries): Promise<Entries> {
  const { id, shared } = loadIdentity(home, {});
  const isOther = (key: string): boolean =>
    key.startsWith(KEYSPACE.machineRecords) && key !== KEYSPACE.machineRecord(id);
  if (entries.some(({ key }) => isOther(key))) {
    const message =
      'The installation has other machines, whose HSMs this home lacks. Stop them, and remove ' +
      'them with `keyspan machine remove` while this one runs.';
    throw new KeyspanError('KeyspanRefused', message);
  }
  if (shared !== undefined) {
    const directory = new SharedDirectory(shared);
    directory.open(store, { mayCreate: false });
    for (const name of SHARED_FOLDERS) directory.unlink(home[name], name);
    directory.unlinkFile(home.attestationRoot);
  }
  const dropped = [KEYSPACE.machine, KEYSPACE.machineActivity];
  return entries.filter(({ key }) => !dropped.some((prefix) => key.startsWith(prefix)));
}
