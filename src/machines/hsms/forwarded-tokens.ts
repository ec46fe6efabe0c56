import type { Clusters } from '../../cluster/clusters.js';
import type { SealFile, WrittenCommit } from '../../cluster/partitions/file-commits.js';
import type { PartitionLeader, TokenSettings } from '../../cluster/partitions/partition.js';
import { deadlineIn } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { ClusterId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { callBack, type Callback } from '../peers/callbacks.js';
import type { Method } from '../peers/messages.js';
import type { Peers } from '../peers/peers.js';
import type { Forwarding } from './forwarded-objects.js';

/** Changes to the tokens of the `softhsm` profile by an application on a follower. */

type SealCallback = Callback<Parameters<SealFile>[0], Awaited<ReturnType<SealFile>>>;

type TokenChange = { readonly cluster: ClusterId } & (
  | { readonly name: 'create'; readonly settings: TokenSettings }
  | { readonly name: 'initialize'; readonly serial: string; readonly settings: TokenSettings }
  | {
      readonly name: 'commit';
      readonly commit: WrittenCommit;
      readonly seal: SealCallback;
      readonly earlier: readonly HsmKeyId[];
    }
);

export const CHANGE_TOKEN: Method<TokenChange, unknown> = { name: 'change-token' };

/** After these errors, the leader may or may not have made the change. */
const UNCERTAIN = ['KeyspanConnection', 'StoreFenced', 'StoreOutcomeUnknown'] as const;

// it may have to wait for an election first
const send = <T>({ leader }: Forwarding, change: TokenChange): Promise<T> =>
  leader.call(CHANGE_TOKEN, change, deadlineIn(2 * LIMITS.request_timeout_ms)) as Promise<T>;

export const forwardTokens = (cluster: ClusterId, to: Forwarding): PartitionLeader => ({
  create: (settings) => send<string>(to, { cluster, name: 'create', settings }).catch(translate),
  initialize: (serial, settings) =>
    send<number>(to, { cluster, name: 'initialize', serial, settings }).catch(translate),
  commit: (commit, seal) => forwardCommit(to, { cluster, commit }, seal),
});

/** Repeats a commit whose leader was lost. The ids of its sealed files show if it took effect. */
async function forwardCommit(
  to: Forwarding,
  change: { readonly cluster: ClusterId; readonly commit: WrittenCommit },
  sealFile: SealFile,
): Promise<HsmKeyId[]> {
  const sealed = new Map<string, HsmKeyId>();
  let sealFailure: unknown;
  const offered: SealFile = (fields) => {
    sealed.set(fields.file, fields.keyId);
    return sealFile(fields).catch((error: unknown) => Promise.reject((sealFailure = error)));
  };
  for (let attempt = 1; ; attempt += 1) {
    const earlier = change.commit.written.files.flatMap((file) => sealed.get(file) ?? []);
    try {
      return await to.callbacks.during(offered, (seal) =>
        send<HsmKeyId[]>(to, { ...change, name: 'commit', seal, earlier }),
      );
    } catch (error) {
      // nothing was committed, so the call may be repeated on another HSM
      if (sealFailure !== undefined) throw error;
      const isUncertain = UNCERTAIN.some((code) => isKeyspanError(error, code));
      if (!isUncertain || attempt >= LIMITS.partition_attempts_max) translate(error);
    }
  }
}

/** A lost leader must not look like a lost HSM, after which a call is repeated. */
function translate(cause: unknown): never {
  if (!isKeyspanError(cause)) throw cause;
  const { code, message } = cause;
  if (code === 'KeyspanUnavailable') throw new KeyspanError('VaultUnavailable', message, { cause });
  throw code === 'KeyspanConnection' ? new KeyspanError('VaultTimeout', message, { cause }) : cause;
}

/** Makes a follower's change on the leader. */
export async function changeToken(
  change: TokenChange,
  { clusters, peers }: { readonly clusters: Clusters; readonly peers: Peers },
): Promise<unknown> {
  const partitions = clusters.get(change.cluster)?.partitions;
  if (!partitions) throw new KeyspanError('VaultUnavailable');
  if (change.name === 'create') return (await partitions.create(change.settings)).serial;
  if (change.name === 'initialize') {
    return await partitions.require(change.serial).initialize(change.settings);
  }
  const seal: SealFile = (fields) =>
    callBack(peers, change.seal, fields, deadlineIn(LIMITS.request_timeout_ms));
  const { commit, earlier } = change;
  return await partitions.require(commit.written.serial).commitFor(commit, seal, earlier);
}
