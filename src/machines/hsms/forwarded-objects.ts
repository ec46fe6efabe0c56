import { randomUUID } from 'node:crypto';
import type { Clusters } from '../../cluster/clusters.js';
import type { ClusterSession } from '../../cluster/sessions/cluster-session.js';
import { SessionKeys } from '../../cluster/sessions/session-keys.js';
import { UserObjects, type UserObjectsOptions } from '../../cluster/users/user-objects.js';
import type { Call } from '../../core/call.js';
import { deadlineIn, remainingMs } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { ClusterId, HsmId, HsmKeyId } from '../../core/ids.js';
import type { HsmFields, HsmOperation } from '../../protocol/hsm/frames.js';
import type { LeaderLink } from '../peers/leader-link.js';
import type { Method } from '../peers/messages.js';
import type { PeerServer } from '../peers/peer-server.js';
import type { Peers } from '../peers/peers.js';

/**
 * Changes to token objects by a PKCS #11 application on a follower. The leader makes the change as
 * it would for its own application, and borrows the follower's session for the one step in which an
 * HSM checks the user's rights. So the application's session keys can take part too.
 */

type ChangeName = 'create' | 'generatePair' | 'change' | 'delete';

interface ObjectChange {
  readonly cluster: ClusterId;
  readonly name: ChangeName;
  /** the arguments between the session and the call */
  readonly args: readonly unknown[];
  readonly loan: string;
  readonly requestId: string;
  readonly timeoutMs: number;
}

interface Step {
  readonly loan: string;
  readonly operation: HsmOperation;
  readonly fields: HsmFields<HsmOperation>;
  readonly keys: readonly (HsmKeyId | undefined)[];
}

export const CHANGE_OBJECT: Method<ObjectChange, unknown> = { name: 'change-object' };
const RUN_STEP: Method<Step, { result: unknown; servedBy?: HsmId | undefined }> = { name: 'step' };

/** A follower's sessions that the leader may use at the moment. */
export class SessionLoans {
  readonly #leader: LeaderLink;
  readonly #lent = new Map<string, { readonly session: ClusterSession; readonly call: Call }>();

  constructor(leader: LeaderLink, server: PeerServer) {
    this.#leader = leader;
    server.handle(RUN_STEP, async ({ loan, operation, fields, keys }) => {
      const { session, call } = this.#lent.get(loan) ?? {};
      if (!session || !call) throw new KeyspanError('VaultTimeout');
      const result = await session.run(operation, fields, call, keys[0], keys[1]);
      return { result, servedBy: call.servedBy };
    });
  }

  async forward<T>(
    change: Pick<ObjectChange, 'cluster' | 'name' | 'args'>,
    session: ClusterSession,
    call: Call,
  ): Promise<T> {
    const { requestId, deadline } = call;
    const request = { ...change, loan: randomUUID(), requestId, timeoutMs: remainingMs(deadline) };
    this.#lent.set(request.loan, { session, call });
    try {
      return (await this.#leader.call(CHANGE_OBJECT, request, deadline)) as T;
    } catch (cause) {
      if (!isKeyspanError(cause, 'KeyspanUnavailable')) throw cause;
      throw new KeyspanError('VaultUnavailable', cause.message, { cause });
    } finally {
      this.#lent.delete(request.loan);
    }
  }
}

/** A follower's objects. Session objects live on one HSM and need no leader. */
export class ForwardedObjects extends UserObjects {
  readonly #cluster: ClusterId;
  readonly #loans: SessionLoans;
  readonly #listeners = new Set<(id: HsmKeyId) => void>();

  constructor(options: UserObjectsOptions, loans: SessionLoans) {
    super(options);
    this.#cluster = options.id;
    this.#loans = loans;
  }

  override onChange(listener: (id: HsmKeyId) => void): () => void {
    const stop = super.onChange(listener);
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      stop();
    };
  }

  /** The ledger shows a change before the HSMs have it, so the leader reports it once more. */
  settled(ids: Iterable<HsmKeyId>): void {
    for (const id of ids) for (const listener of this.#listeners) listener(id);
  }

  override readonly create: UserObjects['create'] = (session, operation, what, call) =>
    what.fields.isSession
      ? super.create(session, operation, what, call)
      : this.#forward('create', session, [operation, what], call);

  override readonly generatePair: UserObjects['generatePair'] = (session, halves, fields, call) =>
    fields.isSession
      ? super.generatePair(session, halves, fields, call)
      : this.#forward('generatePair', session, [halves, fields], call);

  override readonly change: UserObjects['change'] = (session, id, change, call) =>
    session.sessionKeys.has(id)
      ? super.change(session, id, change, call)
      : this.#forward('change', session, [id, change], call);

  override readonly delete: UserObjects['delete'] = (session, id, call) =>
    session.sessionKeys.has(id)
      ? super.delete(session, id, call)
      : this.#forward('delete', session, [id], call);

  #forward<T>(name: ChangeName, session: ClusterSession, args: unknown[], call: Call): Promise<T> {
    return this.#loans.forward({ cluster: this.#cluster, name, args }, session, call);
  }
}

/** Makes a follower's change on the leader. */
export async function changeObject(
  { cluster, name, args, loan, requestId, timeoutMs }: ObjectChange,
  from: string,
  { clusters, peers }: { readonly clusters: Clusters; readonly peers: Peers },
): Promise<unknown> {
  const objects = clusters.get(cluster)?.objects;
  if (!objects) throw new KeyspanError('VaultUnavailable');
  const run = async (
    operation: HsmOperation,
    fields: Step['fields'],
    call: Call,
    ...keys: Step['keys']
  ): Promise<unknown> => {
    const step = { loan, operation, fields, keys };
    const { result, servedBy } = await peers.call(from, RUN_STEP, step, call.deadline);
    if (servedBy !== undefined) call.servedBy = servedBy;
    return result;
  };
  // this is all that changes to token objects use of a session
  const session = { run, sessionKeys: new SessionKeys() };
  const change = objects[name].bind(objects) as (...all: unknown[]) => Promise<unknown>;
  return await change(session, ...args, { requestId, deadline: deadlineIn(timeoutMs) });
}
