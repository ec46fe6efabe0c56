import { assert } from '../../core/assert.js';
import { copyOutcome, type Call, type CallStep } from '../../core/call.js';
import { isKeyspanError } from '../../core/errors.js';
import { newHsmKeyId, type HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import type { KeyInfo, RecordChange } from '../../protocol/hsm/key-frames.js';
import { alignPages, readAllPages } from '../../protocol/hsm/paging.js';
import type { Approval } from '../../protocol/hsm/session.js';
import type { ServedState } from '../keys/cluster-state.js';
import { ClusterSession } from '../sessions/cluster-session.js';
import type { OperationRunner } from '../sessions/public-session.js';
import { OBJECT_PURPOSE } from '../keys/key-ledger.js';
import { KeyReferences } from '../keys/key-references.js';
import {
  planObject,
  planPair,
  type CreateFields,
  type CreateOperation,
  type ObjectIds,
  type ObjectPlan,
  type ObjectRequest,
  type UnnamedKey,
  type UnnamedPair,
} from './object-plans.js';
import { SearchScope } from './search-scope.js';
import type { SessionKeys } from '../sessions/session-keys.js';

/** A change to an existing key. */
export interface KeyChange {
  readonly change: RecordChange;
  readonly approval?: Approval | undefined;
}

export type ObjectChange = KeyChange & { readonly keyId: HsmKeyId };

/** The steps in which an HSM checks the user's rights. They run in the user's session. */
export type Prepare = CallStep<HsmFields<'record-prepare'>, HsmResults['record-prepare']>;
export type MayDestroy = CallStep<HsmFields<'key-destroyable'>, unknown>;

/** A page of objects, sorted by reference. */
type ObjectPage = HsmResults['object-find'];

interface PageRequest {
  /** the last reference of the previous page */
  readonly after?: string | undefined;
  readonly limit: number;
}

/** The session keys of a login; public access has none. */
const sessionKeys = (session: OperationRunner): SessionKeys | undefined =>
  session instanceof ClusterSession ? session.sessionKeys : undefined;

const NONE: ObjectPage = { objects: [], more: false };

/**
 * The PKCS #11 objects (keys, certificates and data) of a cluster's HSM users, addressed by id.
 * Session objects live on one HSM, so any daemon changes them. The leader changes token objects.
 */
export abstract class UserObjects<O extends ServedState = ServedState> {
  protected readonly options: O;
  readonly #references: KeyReferences;
  readonly #scope: SearchScope;
  readonly #listeners = new Set<(id: HsmKeyId) => void>();

  constructor(options: O) {
    this.options = options;
    this.#references = new KeyReferences(options.store, options.id, options.record);
    this.#scope = new SearchScope(options, (ids) => this.settled(ids));
  }

  protected abstract createOnTokens(plan: ObjectPlan, call: Call): Promise<ObjectIds[]>;
  protected abstract changeOnTokens(change: ObjectChange, run: Prepare, call: Call): Promise<void>;
  protected abstract deleteOnTokens(id: HsmKeyId, run: MayDestroy, call: Call): Promise<void>;

  /**
   * @param listener called when a key becomes live, is deleted or gets a new record, once the HSMs
   * use the new state. It is not called for session objects and must not throw.
   * @returns a function that removes the listener
   */
  onChange(listener: (id: HsmKeyId) => void): () => void {
    const stop = this.options.ledger.onChange((ids) => {
      for (const id of ids) if (this.isSettled(id)) listener(id);
    });
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      stop();
    };
  }

  /** Reports objects whose changes the HSMs now have. */
  settled(ids: Iterable<HsmKeyId>): void {
    for (const id of ids) for (const listener of this.#listeners) listener(id);
  }

  /** False for an uncommitted create, and while this daemon is changing the object. */
  protected isSettled(id: HsmKeyId): boolean {
    const state = this.options.ledger.get(id)?.state;
    return state !== 'intent' && state !== 'abandoned';
  }

  /**
   * Finds the user's objects on one HSM. Objects that this HSM lacks, and session objects held
   * elsewhere, are fetched from other HSMs. Lost objects are left out.
   * @param ids limits the search to these objects
   * @returns all of them, sorted by reference
   */
  async find(
    session: OperationRunner,
    ids: readonly HsmKeyId[] | undefined,
    call: Call,
  ): Promise<KeyInfo[]> {
    const found = await (ids ? this.#findByIds(session, ids, call) : this.#findAll(session, call));
    return sortDistinct(found.filter(({ id }) => this.#isLive(session, id)));
  }

  #isLive(session: OperationRunner, id: HsmKeyId): boolean {
    if (sessionKeys(session)?.has(id)) return true;
    return this.options.ledger.get(id)?.state === 'live';
  }

  #isInScope(session: OperationRunner, id: HsmKeyId): boolean {
    if (!(session instanceof ClusterSession)) return this.#scope.includes(id, undefined);
    return session.sessionKeys.has(id) || this.#scope.includes(id, session.username);
  }

  async #findAll(session: OperationRunner, call: Call): Promise<KeyInfo[]> {
    const elsewhere = new Set<HsmKeyId>();
    const found = await readObjects(async (request) => {
      const entry = call.entry ?? sessionKeys(session)?.hsm;
      const own: Call = entry ? { ...call, entry } : { ...call };
      // read first, because a copy may arrive just after the HSM has answered without it
      const missing = this.options.missingCopies.missingKeys();
      const page = await session.run('object-find', request, own);
      copyOutcome(call, own);
      const { servedBy } = own;
      for (const id of (servedBy && missing.get(servedBy)) ?? []) elsewhere.add(id);
      for (const id of sessionKeys(session)?.notOn(servedBy) ?? []) elsewhere.add(id);
      return page;
    });
    return [...found, ...(await this.#findByIds(session, [...elsewhere], call))];
  }

  async #findByIds(
    session: OperationRunner,
    ids: readonly HsmKeyId[],
    call: Call,
  ): Promise<KeyInfo[]> {
    const limit = LIMITS.p11_object_page_max;
    const found: KeyInfo[] = [];
    for (let at = 0; at < ids.length; at += limit) {
      const batch = ids.slice(at, at + limit);
      const objects = await readObjects(async (request) =>
        mergePages(await this.#askHolders(session, batch, request, call), limit),
      );
      found.push(...objects);
    }
    return found;
  }

  /** Asks for each object on an HSM that has it. */
  async #askHolders(
    session: OperationRunner,
    ids: readonly HsmKeyId[],
    page: PageRequest,
    call: Call,
  ): Promise<ObjectPage[]> {
    const parts = new Map<string, HsmKeyId[]>();
    for (const id of new Set(ids)) {
      if (!this.#isInScope(session, id)) continue;
      const place = this.#getLocationKey(session, id);
      const part = parts.get(place);
      if (part) part.push(id);
      else parts.set(place, [id]);
    }
    return await Promise.all(
      [...parts.values()].map((part) => this.#findPart(session, part, page, call)),
    );
  }

  /** Returns a string that identifies the set of HSMs that have a key. */
  #getLocationKey(session: OperationRunner, id: HsmKeyId): string {
    const lacking = this.options.missingCopies.hsmsWithout(id);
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
      // an HSM that was starting may have turned out to lack them too
      if (!ids.some((id) => this.#isInScope(session, id))) return NONE;
      throw error;
    }
  }

  async createAll(plan: ObjectPlan, call: Call): Promise<ObjectIds[]> {
    if (!plan.isSession) return await this.createOnTokens(plan, call);
    const name = await this.allocateNames(plan.count);
    const names = name(Array.from({ length: plan.count }, newHsmKeyId));
    await plan.make({ names, stamp: this.nextWatermark() }, call);
    return names;
  }

  /** @returns a function that pairs ids with the new references */
  protected async allocateNames(count: number): Promise<(ids: readonly HsmKeyId[]) => ObjectIds[]> {
    const references = await this.#references.allocate(count);
    return (ids) => ids.map((keyId, at) => ({ keyId, reference: references[at] ?? '' }));
  }

  /** The watermark for a new key. Its intent will have a higher revision than the current one. */
  protected nextWatermark(): number {
    const { watermarkAt, ledger } = this.options;
    return watermarkAt(ledger.revision + 1);
  }

  /** Creates one object. */
  async create<Op extends CreateOperation>(
    session: ClusterSession,
    operation: Op,
    what: ObjectRequest<Op>,
    call: Call,
  ): Promise<HsmKeyId> {
    const [made] = await this.createAll(planObject(session, operation, what), call);
    return (made as ObjectIds).keyId;
  }

  /**
   * Creates a secret key by encapsulation. Each attempt has another secret, so the ciphertext is
   * the one that came in the same response as the key that was kept.
   */
  async encapsulate(
    session: ClusterSession,
    what: ObjectRequest<'p11-derive'>,
    call: Call,
  ): Promise<{ readonly id: HsmKeyId; readonly ciphertext: Uint8Array }> {
    const plan = planObject(session, 'p11-derive', what);
    const ciphertexts = new Map<HsmKeyId | undefined, Uint8Array | undefined>();
    const make: ObjectPlan['make'] = async (attempt, own) => {
      const created: HsmResults['p11-derive'][] = await plan.make(attempt, own);
      ciphertexts.set(attempt.names[0]?.keyId, created[0]?.ciphertext);
      return created;
    };
    const [made] = await this.createAll({ ...plan, make }, call);
    const ciphertext = ciphertexts.get(made?.keyId);
    assert(made && ciphertext, 'an encapsulation has a ciphertext');
    return { id: made.keyId, ciphertext };
  }

  /** Generates a key pair. Both keys become live together. */
  async generatePair(
    session: ClusterSession,
    halves: UnnamedPair,
    fields: CreateFields<'key-pair-generate'>,
    call: Call,
  ): Promise<{ readonly publicKey: HsmKeyId; readonly privateKey: HsmKeyId }> {
    const [first, second] = await this.createAll(planPair(session, halves, fields), call);
    return { publicKey: (first as ObjectIds).keyId, privateKey: (second as ObjectIds).keyId };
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
    const run: Prepare = (fields) => session.run('record-prepare', fields, call, id);
    const request = { keyId: id, ...change };
    await (session.sessionKeys.has(id)
      ? run(request, call)
      : this.changeOnTokens(request, run, call));
  }

  /** Deletes an object on all HSMs. */
  async delete(session: ClusterSession, id: HsmKeyId, call: Call): Promise<void> {
    const run: MayDestroy = (fields) => session.run('key-destroyable', fields, call, id);
    if (!session.sessionKeys.has(id)) return await this.deleteOnTokens(id, run, call);
    await session.run('key-drop', { keyId: id }, call, id);
    session.sessionKeys.delete(id);
  }
}

const isGone = (error: unknown): boolean =>
  isKeyspanError(error, 'VaultKeyMissing') || isKeyspanError(error, 'KeyspanConnection');

const getReference = ({ object }: KeyInfo): string => object.reference;

function sortDistinct(objects: readonly KeyInfo[]): KeyInfo[] {
  const byId = new Map(objects.map((one) => [one.id, one]));
  return [...byId.values()].sort((a, b) => (getReference(a) < getReference(b) ? -1 : 1));
}

function readObjects(readPage: (request: PageRequest) => Promise<ObjectPage>): Promise<KeyInfo[]> {
  return readAllPages(async (after) => {
    const { objects, more } = await readPage({ after, limit: LIMITS.p11_object_page_max });
    return { items: objects, more, last: objects.at(-1)?.object.reference };
  });
}

/** Merges pages from several HSMs. */
export function mergePages(pages: readonly ObjectPage[], limit: number): ObjectPage {
  const lists = pages.map(({ objects, more }) => ({ items: objects, more }));
  const merged = sortDistinct(alignPages(lists, getReference).flat());
  return {
    objects: merged.slice(0, limit),
    more: merged.length > limit || pages.some(({ more }) => more),
  };
}
