import { copyOutcome, type Call } from '../../core/call.js';
import { isKeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmResults } from '../../protocol/hsm/frames.js';
import type { KeyInfo } from '../../protocol/hsm/key-frames.js';
import type { ClusterState } from '../keys/cluster-state.js';
import { ClusterSession } from '../sessions/cluster-session.js';
import type { OperationRunner } from '../sessions/public-session.js';
import { OBJECT_PURPOSE } from '../keys/key-ledger.js';
import type { RecordChanges } from '../repair/record-changes.js';
import type { KeyChange, UserKeys } from './user-keys.js';
import type {
  KeyCreator,
  CreateFields,
  CreateOperation,
  UnnamedKey,
  UnnamedPair,
  ObjectRequest,
} from './key-creator.js';
import type { SessionKeys } from '../sessions/session-keys.js';

export interface UserObjectsOptions extends ClusterState {
  readonly records: RecordChanges;
  readonly keys: UserKeys;
  readonly keyCreator: KeyCreator;
}

/** A page of objects, sorted by reference. */
export type ObjectPage = HsmResults['object-find'];

/** The requested objects. */
export interface PageRequest {
  /** return only these objects, skipping any that do not exist */
  readonly ids?: readonly HsmKeyId[] | undefined;
  /** the last reference of the previous page */
  readonly after?: string | undefined;
  readonly limit: number;
}

/** The session keys of a login; public access has none. */
const sessionKeys = (session: OperationRunner): SessionKeys | undefined =>
  session instanceof ClusterSession ? session.sessionKeys : undefined;

const NONE: ObjectPage = { objects: [], more: false };

/** The PKCS #11 objects (keys, certificates and data) of a cluster's HSM users, addressed by id. */
export class UserObjects {
  readonly #options: UserObjectsOptions;

  constructor(options: UserObjectsOptions) {
    this.#options = options;
  }

  /**
   * @param listener called when a key becomes live, is deleted or gets a new record, once the HSMs
   * use the new state. It is not called for session objects and must not throw.
   * @returns a function that removes the listener
   */
  onChange(listener: (id: HsmKeyId) => void): () => void {
    const { ledger, records } = this.#options;
    const ends = [
      ledger.onChange((ids) => {
        for (const id of ids) if (this.#isSettled(id)) listener(id);
      }),
      records.onSettled(listener),
    ];
    return () => {
      for (const end of ends) end();
    };
  }

  /**
   * Whether a key's state is settled: it is not an uncommitted create, and no change is in
   * progress.
   */
  #isSettled(id: HsmKeyId): boolean {
    const { ledger, records } = this.#options;
    const state = ledger.get(id)?.state;
    if (state === 'intent' || state === 'abandoned') return false;
    return state !== 'live' || !records.isChanging(id);
  }

  /**
   * Finds the user's objects on one HSM. Objects that this HSM lacks, and session objects held
   * elsewhere, are fetched from other HSMs.
   */
  async find(session: OperationRunner, page: PageRequest, call: Call): Promise<ObjectPage> {
    const { limit } = page;
    // a deleted key may be known to be missing from every HSM
    const ids = page.ids?.filter((id) => this.#isLive(session, id));
    let { after } = page;
    for (;;) {
      const request = { after, limit };
      const pages = ids
        ? await this.#findByIds(session, ids, request, call)
        : await this.#findAll(session, request, call);
      const { objects, more } = mergePages(pages, limit);
      const living = objects.filter(({ id }) => this.#isLive(session, id));
      // keep going if a page contained only copies of keys that are not live
      if (living.length > 0 || !more) return { objects: living, more };
      after = objects.at(-1)?.object.reference;
    }
  }

  #isLive(session: OperationRunner, id: HsmKeyId): boolean {
    if (sessionKeys(session)?.has(id)) return true;
    return this.#options.ledger.get(id)?.state === 'live';
  }

  async #findAll(session: OperationRunner, page: PageRequest, call: Call): Promise<ObjectPage[]> {
    const entry = call.entry ?? sessionKeys(session)?.hsm;
    const own: Call = entry ? { ...call, entry } : { ...call };
    // read first, because a copy may arrive just after the HSM has answered without it
    const missing = this.#options.missingCopies.missingKeys();
    const first = await session.run('object-find', page, own);
    copyOutcome(call, own);
    const { servedBy } = own;
    const lacked = (servedBy && missing.get(servedBy)) ?? [];
    const elsewhere = [...lacked, ...(sessionKeys(session)?.notOn(servedBy) ?? [])];
    if (elsewhere.length === 0) return [first];
    return [first, ...(await this.#findByIds(session, elsewhere, page, call))];
  }

  /** Finds objects by id, each on an HSM that has it. */
  async #findByIds(
    session: OperationRunner,
    ids: readonly HsmKeyId[],
    page: PageRequest,
    call: Call,
  ): Promise<ObjectPage[]> {
    const parts: HsmKeyId[][] = [];
    const open = new Map<string, HsmKeyId[]>();
    for (const id of new Set(ids)) {
      const place = this.#getLocationKey(session, id);
      const part = open.get(place);
      if (part && part.length < LIMITS.p11_object_page_max) part.push(id);
      else {
        const begun = [id];
        open.set(place, begun);
        parts.push(begun);
      }
    }
    return await Promise.all(parts.map((part) => this.#findPart(session, part, page, call)));
  }

  /** Returns a string that identifies the set of HSMs that have a key. */
  #getLocationKey(session: OperationRunner, id: HsmKeyId): string {
    const lacking = this.#options.missingCopies.hsmsWithout(id);
    return sessionKeys(session)?.get(id) ?? [...(lacking ?? [])].sort().join(' ');
  }

  async #findPart(
    session: OperationRunner,
    ids: readonly HsmKeyId[],
    page: PageRequest,
    call: Call,
  ): Promise<ObjectPage> {
    const [one] = ids;
    const isOwn = one !== undefined && sessionKeys(session)?.has(one);
    try {
      return await session.run('object-find', { ...page, ids }, call, one);
    } catch (error) {
      // session objects are lost with their HSM
      if (isOwn && isGone(error)) return NONE;
      throw error;
    }
  }

  /** Creates one object. */
  async create<Op extends CreateOperation>(
    session: ClusterSession,
    operation: Op,
    what: ObjectRequest<Op>,
    call: Call,
  ): Promise<HsmKeyId> {
    return (await this.#options.keyCreator.createOne(session, operation, what, call)).keyId;
  }

  /** Generates a key pair. Both keys become live together. */
  async generatePair(
    session: ClusterSession,
    halves: UnnamedPair,
    fields: CreateFields<'key-pair-generate'>,
    call: Call,
  ): Promise<{ readonly publicKey: HsmKeyId; readonly privateKey: HsmKeyId }> {
    const made = await this.#options.keyCreator.createPair(session, halves, fields, call);
    return { publicKey: made.publicKey.keyId, privateKey: made.privateKey.keyId };
  }

  /** Creates an object from bytes that the caller supplies. */
  async createObject(
    session: ClusterSession,
    key: UnnamedKey,
    fields: CreateFields<'object-create'>,
    call: Call,
  ): Promise<HsmKeyId> {
    const { kind } = fields.content;
    const isKey = kind !== 'certificate' && kind !== 'data';
    const purpose = isKey ? undefined : OBJECT_PURPOSE;
    return await this.create(session, 'object-create', { key, fields, purpose }, call);
  }

  /**
   * Copies an object.
   * @param key the attributes to change
   * @param isKey false for a certificate or data object
   */
  async copyObject(
    session: ClusterSession,
    key: UnnamedKey,
    fields: CreateFields<'object-copy'> & { readonly isKey: boolean },
    call: Call,
  ): Promise<HsmKeyId> {
    const { isKey, ...rest } = fields;
    const purpose = isKey ? undefined : OBJECT_PURPOSE;
    return await this.create(session, 'object-copy', { key, fields: rest, purpose }, call);
  }

  /** Reads the bytes of an object, if allowed. The caller wipes them. */
  async reveal(session: ClusterSession, keyId: HsmKeyId, call: Call): Promise<Uint8Array> {
    return (await session.run('object-reveal', { keyId }, call, keyId)).value;
  }

  /** Changes an object's attributes. */
  async change(
    session: ClusterSession,
    id: HsmKeyId,
    change: KeyChange,
    call: Call,
  ): Promise<void> {
    await this.#options.keys.changeById(session, id, change, call);
  }

  /** Deletes an object on all HSMs. */
  async delete(session: ClusterSession, id: HsmKeyId, call: Call): Promise<void> {
    await this.#options.keys.deleteById(session, id, call);
  }
}

const isGone = (error: unknown): boolean =>
  isKeyspanError(error, 'VaultKeyMissing') || isKeyspanError(error, 'KeyspanConnection');

const getReference = ({ object }: KeyInfo): string => object.reference;

/**
 * Merges pages from several HSMs. It stops at the earliest end of a page that has more objects,
 * because what follows on that HSM is unknown.
 */
export function mergePages(pages: readonly ObjectPage[], limit: number): ObjectPage {
  const ends = pages.flatMap(({ objects, more }) => {
    const last = objects.at(-1);
    return more && last ? [getReference(last)] : [];
  });
  const [end] = ends.sort();
  const known = new Map(pages.flatMap(({ objects }) => objects).map((one) => [one.id, one]));
  const within = [...known.values()].filter((one) => !end || getReference(one) <= end);
  within.sort((a, b) => (getReference(a) < getReference(b) ? -1 : 1));
  return {
    objects: within.slice(0, limit),
    more: end !== undefined || within.length > limit,
  };
}
