import { assert } from '../../core/assert.js';
import { copyOutcome, type Call } from '../../core/call.js';
import { joinParts, type CommitPart } from '../../core/commit.js';
import { completionPart, type CompletionResult } from '../../core/completion.js';
import { deadlineIn, within } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { newHsmKeyId, type HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import type { CreatedKey } from '../../protocol/hsm/key-frames.js';
import type { ClusterState } from '../keys/cluster-state.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import type { KeyView } from '../keys/key-views.js';
import type { KeyReferences } from '../keys/key-references.js';
import type { PreparedKeys, Replicator } from '../keys/replicator.js';
import type { UserKeys } from './user-keys.js';

/** The ledger's purpose value for the keys of HSM users. */
export const USER_PURPOSE = 'user';

export interface KeyCreatorOptions extends ClusterState {
  readonly replicator: Replicator;
  readonly keys: UserKeys;
  readonly references: KeyReferences;
}

type NewKeyAttributes = HsmFields<'key-generate'>['key'];
/** A new key's attributes, before it has an id and a reference. */
export type UnnamedKey = Omit<NewKeyAttributes, 'keyId' | 'reference'>;
export interface UnnamedPair {
  readonly privateKey: UnnamedKey;
  readonly publicKey: UnnamedKey;
}

/** Operations that create one object. */
export type CreateOperation =
  | 'key-generate'
  | 'key-import'
  | 'key-unwrap'
  | 'object-create'
  | 'object-copy'
  | 'p11-derive';

/** The fields that the caller supplies for a create operation. */
export type CreateFields<Op extends CreateOperation | 'key-pair-generate'> = Omit<
  HsmFields<Op>,
  'key' | 'publicKey' | 'privateKey' | 'stamp'
> & {
  /** whether it is a session object, which exists on one HSM until the session ends */
  readonly isSession?: boolean | undefined;
  /** whether a copy on one HSM is enough */
  readonly oneCopyIsEnough?: boolean | undefined;
};

/** An object to create. */
export interface ObjectRequest<Op extends CreateOperation> {
  readonly key: UnnamedKey;
  readonly fields: CreateFields<Op>;
  /** the ledger's purpose value; set for certificates and data objects */
  readonly purpose?: string | undefined;
}

/** The identifiers of a new object. */
export interface ObjectIds {
  readonly keyId: HsmKeyId;
  readonly reference: string;
}

/** Options for creating objects. */
interface CreateOptions {
  readonly isSession: boolean;
  readonly count: number;
  readonly oneCopyIsEnough?: boolean | undefined;
  readonly purpose?: string | undefined;
  /** returns an additional part for the same commit */
  readonly done?: ((ids: readonly HsmKeyId[]) => CommitPart) | undefined;
}

type Make = (names: readonly ObjectIds[], stamp: number, call: Call) => Promise<CreatedKey[]>;

/** Creates, replicates and commits the keys and other objects of a cluster's HSM users. */
export class KeyCreator {
  readonly #options: KeyCreatorOptions;

  constructor(options: KeyCreatorOptions) {
    this.#options = options;
  }

  /** Creates a key. */
  async create<Op extends 'key-generate' | 'key-import' | 'key-unwrap'>(
    session: ClusterSession,
    operation: Op,
    what: ObjectRequest<Op>,
    call: Call,
  ): Promise<KeyView> {
    const { reference } = await this.createOne(session, operation, what, call);
    return await this.#options.keys.describe(session, reference);
  }

  /** Generates a key pair. Both keys become live together. */
  async generatePair(
    session: ClusterSession,
    halves: UnnamedPair,
    fields: CreateFields<'key-pair-generate'>,
    call: Call,
  ): Promise<{ readonly publicKey: KeyView; readonly privateKey: KeyView }> {
    const made = await this.createPair(session, halves, fields, call);
    const [publicKey, privateKey] = await Promise.all([
      this.#options.keys.describe(session, made.publicKey.reference),
      this.#options.keys.describe(session, made.privateKey.reference),
    ]);
    return { publicKey, privateKey };
  }

  /** Creates one object. */
  async createOne<Op extends CreateOperation>(
    session: ClusterSession,
    operation: Op,
    what: ObjectRequest<Op>,
    call: Call,
  ): Promise<ObjectIds> {
    const { key, purpose } = what;
    const { oneCopyIsEnough = false, isSession = false, ...rest } = what.fields;
    const from = listSourceKeys(rest);
    const options = { isSession, count: 1, oneCopyIsEnough, purpose };
    const make: Make = async ([name], stamp, own) => {
      const fields = { ...rest, isSession, key: { ...key, ...name }, stamp };
      return [await session.run(operation, fields as unknown as HsmFields<Op>, own, ...from)];
    };
    const [made] = await this.#createNamed(session, options, make, call);
    return made as ObjectIds;
  }

  /** Creates a key pair. */
  async createPair(
    session: ClusterSession,
    halves: UnnamedPair,
    fields: CreateFields<'key-pair-generate'>,
    call: Call,
  ): Promise<{ readonly publicKey: ObjectIds; readonly privateKey: ObjectIds }> {
    const { oneCopyIsEnough = false, ...rest } = fields;
    const make: Make = async ([a, b], stamp, own) => {
      const publicKey = { ...halves.publicKey, ...(a as ObjectIds) };
      const privateKey = { ...halves.privateKey, ...(b as ObjectIds) };
      const fields = { ...rest, publicKey, privateKey, stamp };
      const made = await session.run('key-pair-generate', fields, own);
      assert(made.publicKey, 'both halves of the pair were requested');
      return [made.publicKey, made.privateKey];
    };
    const options = { isSession: fields.isSession === true, count: 2, oneCopyIsEnough };
    const [publicKey, privateKey] = await this.#createNamed(session, options, make, call);
    return { publicKey: publicKey as ObjectIds, privateKey: privateKey as ObjectIds };
  }

  /** Creates objects with new references. Each attempt uses new ids. */
  async #createNamed(
    session: ClusterSession,
    options: CreateOptions,
    make: Make,
    call: Call,
  ): Promise<readonly ObjectIds[]> {
    // a retried request whose first response was lost: return the existing objects
    const kept = options.isSession ? undefined : call.completion?.result;
    if (kept) return fromCompletionResult(kept);
    const references = await this.#options.references.allocate(options.count);
    const withReferences = (ids: readonly HsmKeyId[]): ObjectIds[] =>
      ids.map((keyId, at) => ({ keyId, reference: references[at] ?? '' }));
    // keep all session keys of a login on the same HSM
    const entry = options.isSession ? session.sessionKeys.hsm : undefined;
    const own: Call = entry ? { ...call, entry } : call;
    const work = (ids: readonly HsmKeyId[]): Promise<CreatedKey[]> =>
      make(withReferences(ids), this.#nextWatermark(), own);
    try {
      const done = (ids: readonly HsmKeyId[]): CommitPart =>
        completionPart(call, toCompletionResult(withReferences(ids)));
      return withReferences(await this.#create(session, { ...options, done }, work, own));
    } finally {
      if (own !== call) copyOutcome(call, own);
    }
  }

  /** The watermark for a new key. Its intent will have a higher revision than the current one. */
  #nextWatermark(): number {
    const { watermarkAt, ledger } = this.#options;
    return watermarkAt(ledger.revision + 1);
  }

  async #create(
    session: ClusterSession,
    options: CreateOptions,
    make: (ids: readonly HsmKeyId[]) => Promise<CreatedKey[]>,
    call: Call,
  ): Promise<readonly HsmKeyId[]> {
    const { count, oneCopyIsEnough = false, purpose = USER_PURPOSE } = options;
    if (options.isSession) {
      const ids = Array.from({ length: count }, newHsmKeyId);
      await make(ids);
      const { servedBy } = call;
      if (servedBy !== undefined) for (const id of ids) session.sessionKeys.set(id, servedBy);
      return ids;
    }
    const masked = async (ids: readonly HsmKeyId[]): Promise<HsmResults['generate'][]> =>
      (await make(ids)).map(asMasked);
    const prepared = await this.#options.replicator.createAll(
      { purpose, count, oneCopyIsEnough },
      masked,
      call,
    );
    const ids = prepared.keys.map(({ id }) => id);
    await this.#commit(prepared, () => options.done?.(ids));
    return ids;
  }

  /** Commits the keys and waits briefly for slower HSMs to get them too. */
  async #commit(
    { keys, settled }: PreparedKeys,
    done?: () => CommitPart | undefined,
  ): Promise<void> {
    const { store, ledger } = this.#options;
    let revision = 0;
    try {
      const parts = [...keys.map(({ part }) => part), done?.() ?? NOTHING];
      revision = await store.commit(joinParts(...parts));
    } catch (error) {
      for (const key of keys) key.abandon();
      throw error;
    }
    for (const key of keys) key.committed();
    const shown = Promise.all([settled, ledger.reached(revision)]);
    await within(shown, deadlineIn(LIMITS.key_settle_ms), 'copies').catch(() => undefined);
  }

  /**
   * Imports a key from a cluster of the same family.
   * @throws KeyspanError KeyspanRefused for a key that was deleted here
   */
  async importKey(id: HsmKeyId, made: HsmResults['generate'], call: Call): Promise<void> {
    const { ledger, replicator } = this.#options;
    await ledger.refresh();
    const state = ledger.get(id)?.state;
    // already here; repair copies it to any HSMs that lack it
    if (state === 'live') return;
    if (state !== undefined) {
      throw new KeyspanError('KeyspanRefused', 'The key was deleted in the destination cluster');
    }
    await this.#commit(await replicator.importKey(id, made, USER_PURPOSE, call));
  }

  /** Turns a session key into a persistent key of the cluster. */
  async keepSessionKey(session: ClusterSession, reference: string, call: Call): Promise<void> {
    if (call.completion?.result) return;
    const fromId = await this.#options.keys.resolve(session, reference, call);
    const make = async ([keyId]: readonly HsmKeyId[]): Promise<CreatedKey[]> => {
      const fields = { fromId, keyId: keyId as HsmKeyId, stamp: this.#nextWatermark() };
      return [await session.run('key-keep', fields, call, fromId)];
    };
    const done = (): CommitPart => completionPart(call);
    await this.#create(session, { isSession: false, count: 1, done }, make, call);
    await session.run('key-drop', { keyId: fromId }, call, fromId);
    session.sessionKeys.delete(fromId);
    session.cachedIds.delete(reference);
  }
}

/** Lists the existing keys that an operation uses, which the HSM must have. */
function listSourceKeys(fields: object): [HsmKeyId?, HsmKeyId?] {
  const { wrappingId, baseId, fromId, hkdf } = fields as Readonly<
    Record<'wrappingId' | 'baseId' | 'fromId', HsmKeyId | undefined>
  > &
    Pick<HsmFields<'p11-derive'>, 'hkdf'>;
  return [wrappingId ?? baseId ?? fromId, hkdf?.saltId];
}

const NOTHING: CommitPart = { compares: [], writes: [] };

/** Converts the identifiers of new objects to the result that is stored for retried requests. */
const toCompletionResult = (names: readonly ObjectIds[]): CompletionResult =>
  Object.fromEntries(names.map(({ keyId, reference }) => [reference, keyId]));
const fromCompletionResult = (kept: CompletionResult): ObjectIds[] =>
  Object.entries(kept).map(([reference, keyId]) => ({ reference, keyId: keyId as HsmKeyId }));

function asMasked({ masked, proof }: CreatedKey): HsmResults['generate'] {
  if (!masked) throw new KeyspanError('HsmProtocol');
  return { masked, proof };
}
