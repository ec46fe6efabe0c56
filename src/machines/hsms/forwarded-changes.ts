import { randomUUID } from 'node:crypto';
import type { Clusters } from '../../cluster/clusters.js';
import type { SealFile, WrittenCommit } from '../../cluster/partitions/file-commits.js';
import type { TokenSettings } from '../../cluster/partitions/partition.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import type { UserChangeRequest } from '../../cluster/sessions/cluster-session.js';
import type { ObjectPlan } from '../../cluster/users/object-plans.js';
import type { MayDestroy, ObjectChange, Prepare } from '../../cluster/users/user-objects.js';
import { newCall, copyOutcome, type Call, type CallStep } from '../../core/call.js';
import { deadlineIn, remainingMs } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { unavailableError } from '../../core/errors/unavailable.js';
import type { ClusterId, HsmId, HsmKeyId } from '../../core/ids.js';
import { translateFor, type LeaderLink } from '../peers/leader-link.js';
import { encodeError, type Method } from '../peers/messages.js';
import type { PeerServer } from '../peers/peer-server.js';
import type { Peers } from '../peers/peers.js';

type Commit = WrittenCommit & { readonly earlier: readonly HsmKeyId[] };
type Seal = CallStep<Parameters<SealFile>[0], Awaited<ReturnType<SealFile>>>;

/**
 * The changes that the leader makes in a cluster for a follower's PKCS #11 applications. A fourth
 * parameter is a step that runs on the follower, because it needs the application's session or
 * mount. So an HSM checks the user's rights, and the application's session keys can take part.
 */
const CHANGES = {
  createObjects: ({ objects }, call, plan: Omit<ObjectPlan, 'make'>, make: ObjectPlan['make']) =>
    objects.createOnTokens({ ...plan, make }, call),
  changeObject: ({ objects }, call, change: ObjectChange, run: Prepare) =>
    objects.changeOnTokens(change, run, call),
  deleteObject: ({ objects }, call, id: HsmKeyId, run: MayDestroy) =>
    objects.deleteOnTokens(id, run, call),
  createToken: async ({ partitions }, _, settings: TokenSettings) =>
    (await partitions.create(settings)).serial,
  initializeToken: ({ partitions }, _, settings: TokenSettings & { serial: string }) =>
    partitions.require(settings.serial).initialize(settings),
  commitFiles: ({ partitions }, _, commit: Commit, seal: Seal) =>
    partitions
      .require(commit.written.serial)
      .commitFor(commit, (fields) => seal(fields, newCall()), commit.earlier),
  changeUser: (cluster, _, request: UserChangeRequest) => changeUser(cluster, request),
  syncLock: ({ users }, _, username: string) => users.syncLock(username),
} satisfies Record<string, Change>;

type Change = (cluster: RunningCluster, call: Call, params: never, step: never) => Promise<unknown>;
type Name = keyof typeof CHANGES;
type Args<N extends Name> =
  Parameters<(typeof CHANGES)[N]> extends [unknown, unknown, ...infer A] ? A : never;
type Result<N extends Name> = Promise<Awaited<ReturnType<(typeof CHANGES)[N]>>>;
type AnyStep = CallStep<unknown, unknown>;

interface SentChange {
  readonly cluster: ClusterId;
  readonly name: Name;
  readonly params: unknown;
  /** the follower, and its name for this change */
  readonly machine: string;
  readonly id: string;
  readonly requestId: string;
  readonly timeoutMs: number;
}

export const CHANGE_CLUSTER: Method<SentChange, unknown> = { name: 'change-cluster' };
const RUN_STEP: Method<{ id: string; params: unknown }, [result: unknown, servedBy?: HsmId]> = {
  name: 'run-step',
};

export interface ClusterLeader {
  change<N extends Name>(name: N, call: Call, ...args: Args<N>): Result<N>;
  /** Like `change`, but with the errors of `LeaderLink.call`. */
  attempt: ClusterLeader['change'];
}

/** @returns a function that gives each of a follower's clusters its way to the leader */
export function forwardChanges(
  machine: string,
  server: PeerServer,
  leader: LeaderLink,
): (cluster: ClusterId) => ClusterLeader {
  const running = new Map<string, { call: Call; step: AnyStep | undefined }>();
  server.handle(RUN_STEP, async ({ id, params }) => {
    const { call, step } = running.get(id) ?? {};
    if (!call || !step) throw new KeyspanError('VaultTimeout');
    return [await step(params, call), call.servedBy];
  });
  return (cluster) => {
    const attempt: ClusterLeader['change'] = (name, call, ...args) => {
      const [params, step]: unknown[] = args;
      const { requestId, deadline } = call;
      const change = { cluster, name, params, machine, id: randomUUID(), requestId };
      running.set(change.id, { call, step: step as AnyStep | undefined });
      return leader
        .call(CHANGE_CLUSTER, { ...change, timeoutMs: remainingMs(deadline) }, deadline)
        .finally(() => running.delete(change.id)) as Result<typeof name>;
    };
    return { attempt, change: (...args) => attempt(...args).catch(translateFor('pkcs11')) };
  };
}

/** Makes a follower's change on the leader. */
export async function makeChange(sent: SentChange, all: Clusters, peers: Peers): Promise<unknown> {
  const { machine, id, requestId, timeoutMs } = sent;
  const cluster = all.get(sent.cluster);
  if (!cluster) throw unavailableError('cluster-gone');
  const step: AnyStep = async (params, call) => {
    const [result, servedBy] = await peers.call(machine, RUN_STEP, { id, params }, call.deadline);
    copyOutcome(call, { servedBy });
    return result;
  };
  const call = { requestId, deadline: deadlineIn(timeoutMs) };
  return await CHANGES[sent.name](cluster, call, sent.params as never, step as never);
}

type Outcome = { readonly value: unknown } | { readonly error: string };

/** This is how C_SetPIN reaches the HSMs. The leader uses a login of its own. */
async function changeUser(cluster: RunningCluster, request: UserChangeRequest): Promise<Outcome[]> {
  const session = await cluster.loginAgain(request.username, request.password);
  // a new password ends the user's other logins, which must not include the one that asked for it
  const createFields = (hsm: HsmId): UserChangeRequest['fields'] => {
    const login = request.logins.get(hsm);
    const boot = cluster.members.find(({ id }) => id === hsm)?.boot;
    const isKept = request.operation === 'user-change-password' && login && login.boot === boot;
    return isKept ? { ...request.fields, onBehalfOf: login.session } : request.fields;
  };
  try {
    const outcomes = await session.runOnEach(request.operation, createFields);
    return outcomes.map((one) =>
      one.status === 'fulfilled' ? { value: one.value } : { error: encodeError(one.reason) },
    );
  } finally {
    cluster.logout(session);
  }
}
