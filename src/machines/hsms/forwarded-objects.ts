import type { Clusters } from '../../cluster/clusters.js';
import type { ClusterSession } from '../../cluster/sessions/cluster-session.js';
import { SessionKeys } from '../../cluster/sessions/session-keys.js';
import { UserObjects, type UserObjectsOptions } from '../../cluster/users/user-objects.js';
import type { Call } from '../../core/call.js';
import { deadlineIn, remainingMs } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { ClusterId, HsmId, HsmKeyId } from '../../core/ids.js';
import type { HsmFields, HsmOperation } from '../../protocol/hsm/frames.js';
import { callBack, type Callback, type Callbacks } from '../peers/callbacks.js';
import type { LeaderLink } from '../peers/leader-link.js';
import type { Method } from '../peers/messages.js';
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
  /** runs an operation in the follower's session */
  readonly step: Callback<Step, StepResult>;
  readonly requestId: string;
  readonly timeoutMs: number;
}

interface Step {
  readonly operation: HsmOperation;
  readonly fields: HsmFields<HsmOperation>;
  readonly keys: readonly (HsmKeyId | undefined)[];
}

interface StepResult {
  readonly result: unknown;
  readonly servedBy?: HsmId | undefined;
}

export const CHANGE_OBJECT: Method<ObjectChange, unknown> = { name: 'change-object' };

/** What a follower needs to have the leader make a change. */
export interface Forwarding {
  readonly leader: LeaderLink;
  readonly callbacks: Callbacks;
}

/** A follower's objects. Session objects live on one HSM and need no leader. */
export class ForwardedObjects extends UserObjects {
  readonly #cluster: ClusterId;
  readonly #forwarding: Forwarding;
  readonly #listeners = new Set<(id: HsmKeyId) => void>();

  constructor(options: UserObjectsOptions, forwarding: Forwarding) {
    super(options);
    this.#cluster = options.id;
    this.#forwarding = forwarding;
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
    const { leader, callbacks } = this.#forwarding;
    const { requestId, deadline } = call;
    const change = { cluster: this.#cluster, name, args, requestId };
    const run = async ({ operation, fields, keys }: Step): Promise<StepResult> => {
      const result = await session.run(operation, fields, call, keys[0], keys[1]);
      return { result, servedBy: call.servedBy };
    };
    const send = (step: ObjectChange['step']): Promise<unknown> =>
      leader.call(CHANGE_OBJECT, { ...change, step, timeoutMs: remainingMs(deadline) }, deadline);
    return callbacks.during(run, send).catch((cause: unknown) => {
      if (!isKeyspanError(cause, 'KeyspanUnavailable')) throw cause;
      throw new KeyspanError('VaultUnavailable', cause.message, { cause });
    }) as Promise<T>;
  }
}

/** Makes a follower's change on the leader. */
export async function changeObject(
  { cluster, name, args, step, requestId, timeoutMs }: ObjectChange,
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
    const request = { operation, fields, keys };
    const { result, servedBy } = await callBack(peers, step, request, call.deadline);
    if (servedBy !== undefined) call.servedBy = servedBy;
    return result;
  };
  // this is all that changes to token objects use of a session
  const session = { run, sessionKeys: new SessionKeys() };
  const change = objects[name].bind(objects) as (...all: unknown[]) => Promise<unknown>;
  return await change(session, ...args, { requestId, deadline: deadlineIn(timeoutMs) });
}
