import { CommitPending } from '../../cluster/partitions/current-mount.js';
import type { SealFile, WrittenCommit } from '../../cluster/partitions/file-commits.js';
import type { Mount } from '../../cluster/partitions/mount.js';
import {
  Partition,
  type Access,
  type PartitionOptions,
  type TokenSettings,
} from '../../cluster/partitions/partition.js';
import { Partitions } from '../../cluster/partitions/partitions.js';
import type { ServedState } from '../../cluster/keys/cluster-state.js';
import { newCall, type Call } from '../../core/call.js';
import { isUncertain } from '../../core/errors/retryable.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { CKR } from '../../core/pkcs11.js';
import { retry } from '../../core/tasks/retry.js';
import { translateFor } from '../peers/leader-link.js';
import type { ClusterLeader } from './forwarded-changes.js';

interface Following {
  readonly leader: ClusterLeader;
  readonly requireCurrent: () => void;
}

// it may have to wait for an election first
const patiently = (): Call => newCall(2 * LIMITS.request_timeout_ms);

/** A follower mounts the tokens of the `softhsm` profile itself, and the leader commits for it. */
export class FollowerPartitions extends Partitions<ServedState & Following> {
  protected build(serial: string, options: PartitionOptions): Partition {
    return new FollowerPartition(serial, { ...this.options, ...options });
  }

  async create(settings: TokenSettings): Promise<Partition> {
    return this.require(await this.options.leader.change('createToken', patiently(), settings));
  }
}

class FollowerPartition extends Partition<PartitionOptions & Following> {
  override changed(): void {
    if (this.info) this.current.markOutdated();
    else super.changed();
  }

  /** Only a follower lets calls run during a commit. */
  override run<T>(access: Access, work: (mount: Mount) => Promise<T>): Promise<T> {
    const attempt = (): Promise<T> => super.run(access, work);
    if (access === 'exclusive') return attempt();
    if (access === 'search') return this.turns.shared(attempt);
    return attempt().catch((error: unknown) =>
      error instanceof CommitPending ? this.turns.shared(attempt) : Promise.reject(error),
    );
  }

  protected override open(): Mount | Promise<Mount> {
    this.options.requireCurrent();
    return super.open();
  }

  protected commitFiles(change: WrittenCommit, seal: SealFile): Promise<readonly HsmKeyId[]> {
    return this.current.whileCommitting(forwardCommit(this.options.leader, change, seal));
  }

  protected async initializeToken(settings: TokenSettings): Promise<number> {
    const request = { ...settings, serial: this.serial };
    const rv = await this.options.leader.change('initializeToken', patiently(), request);
    if (rv === CKR.OK) this.endSessions(undefined);
    return rv;
  }
}

/** Repeats a commit whose leader was lost. The ids of its sealed files show if it took effect. */
export async function forwardCommit(
  leader: ClusterLeader,
  commit: WrittenCommit,
  sealFile: SealFile,
): Promise<readonly HsmKeyId[]> {
  const sealed = new Map<string, HsmKeyId>();
  let sealFailure: unknown;
  const seal: SealFile = (fields) => {
    sealed.set(fields.file, fields.keyId);
    return sealFile(fields).catch((error: unknown) => Promise.reject((sealFailure = error)));
  };
  const attempt = (): Promise<readonly HsmKeyId[]> => {
    const earlier = commit.written.files.flatMap((file) => sealed.get(file) ?? []);
    return leader.attempt('commitFiles', patiently(), { ...commit, earlier }, seal);
  };
  const when = (error: unknown): boolean => sealFailure === undefined && isUncertain(error);
  try {
    return await retry(attempt, { when, attempts: LIMITS.partition_attempts_max });
  } catch (error) {
    // nothing was committed, so the call may be repeated on another HSM
    if (sealFailure !== undefined) throw error;
    return translateFor('pkcs11')(error);
  }
}
