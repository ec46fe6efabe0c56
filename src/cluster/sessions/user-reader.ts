import type { HsmId } from '../../core/ids.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { ServedState } from '../keys/cluster-state.js';
import { decodeTable, type AffectedUser, type Table } from './stored-users.js';

type UserListener = (username: string | undefined, endsLogins?: boolean) => void;

/** Reads the stored table of a cluster's HSM users. `UserTable` changes it. */
export class UserReader<O extends ServedState = ServedState> {
  protected readonly options: O;
  /** the table as last read or written; it is reread before each HSM becomes active */
  protected table: Table | undefined;
  readonly #listeners = new Set<UserListener>();

  constructor(options: O) {
    this.options = options;
  }

  /**
   * @param listener called before a change of a user is acknowledged, or with undefined when all
   * users are restored. It must not throw
   * @returns a function that removes the listener
   */
  onChange(listener: UserListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Lists the HSMs that missed changes to this user. */
  missedBy(username: string): HsmId[] {
    const user = username.toLowerCase();
    const hasMissed = (id: HsmId): boolean => this.table?.hsms[id]?.missed.includes(user) === true;
    return this.options.members().flatMap(({ id }) => (hasMissed(id) ? [id] : []));
  }

  /** Lists the users whose changes an HSM has missed, including deleted ones. */
  listMissed(hsm: HsmId): readonly string[] {
    return this.table?.hsms[hsm]?.missed ?? [];
  }

  protected async read(): Promise<{ table: Table | undefined; modRevision: number | null }> {
    const entry = await this.options.store.get(KEYSPACE.userTable(this.options.id));
    this.table = entry && decodeTable(entry.value);
    return { table: this.table, modRevision: entry?.modRevision ?? null };
  }

  protected announce({ username, endsLogins }: AffectedUser): void {
    for (const listener of this.#listeners) listener(username, endsLogins);
  }
}
