import { deadlineIn, hasPassed, pause, waitUntil } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import { hasCode } from '../../core/errors/retryable.js';
import { timedOut } from '../../core/errors/timeout.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { retry } from '../../core/tasks/retry.js';
import { channelLost, type Channel } from '../supervision/channel.js';
import { decodeCbor } from '../../protocol/hsm/frame-codec.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../protocol/hsm/frames.js';
import { TOKEN_FILE, type CallOutcome } from '../../protocol/hsm/partition-frames.js';
import type { Member } from '../records/member.js';
import type { StoredPartition } from './catalog.js';
import type { SealFile } from './file-commits.js';

const PIECE_BYTES = LIMITS.p11_chunk_max_bytes;
const POLL_MS = 5;

/** A call to a SoftHSM2 instance. Its request may be larger than one frame. */
export type InstanceCall = Omit<HsmFields<'partition-call'>, 'body'> & {
  readonly body: Uint8Array;
};

export interface CallOptions {
  readonly timeoutMs?: number | undefined;
}

/**
 * A partition's working directory on one HSM. The mount is lost when the channel to that HSM
 * closes.
 */
export class Mount {
  readonly member: Member;
  /** the ledger entry of each file in the directory, by file name */
  readonly files: Map<string, HsmKeyId>;
  readonly #channel: Channel | undefined;
  readonly #pid: number | undefined;
  readonly #crashes: number;
  /** assigned by the HSM */
  id = 0;
  #isClosed = false;
  #isDamaged = false;

  protected constructor(member: Member, files: ReadonlyMap<string, HsmKeyId>) {
    this.member = member;
    this.files = new Map(files);
    this.#channel = member.channel;
    this.#pid = member.supervisor.pid;
    this.#crashes = member.supervisor.crashes;
  }

  /**
   * @param lost the files that the HSM may lack
   * @returns all the files that the HSM lacks, if one of them is not lost
   */
  static async open(
    member: Member,
    { serial, files }: Pick<StoredPartition, 'serial' | 'files'>,
    lost: readonly HsmKeyId[],
  ): Promise<Mount | readonly HsmKeyId[]> {
    const mount = new Mount(member, files);
    const opened = await mount.ask('partition-open', { serial, keyIds: [...files.values()], lost });
    if ('lacking' in opened) return opened.lacking;
    mount.id = opened.mount;
    return mount;
  }

  get isOpen(): boolean {
    return !this.#isClosed && !this.isLost;
  }

  /** Whether the mount's HSM has died, hung or left the cluster. */
  get isLost(): boolean {
    return this.#channel?.closed.aborted !== false;
  }

  /**
   * Whether a request failed because the working directory is damaged. The requests that were sent
   * after the one that found the damage no longer find the mount.
   */
  failedFromDamage(error: unknown): boolean {
    const codes = ['HsmKeyUnproven', 'HsmKeyNotFound'] as const;
    return this.#isDamaged && codes.some((code) => isKeyspanError(error, code));
  }

  holds(files: ReadonlyMap<string, HsmKeyId> | undefined): boolean {
    if (files?.size !== this.files.size) return false;
    for (const [file, id] of files) if (this.files.get(file) !== id) return false;
    return true;
  }

  /** Whether one of the mount's files has been replaced or removed. */
  hasObsolete(files: ReadonlyMap<string, HsmKeyId>): boolean {
    for (const [file, id] of this.files) if (files.get(file) !== id) return true;
    return false;
  }

  /**
   * Applies the changes that other machines have made, without disturbing the instances. It closes
   * the mount if that is not possible.
   */
  async update(files: ReadonlyMap<string, HsmKeyId>): Promise<void> {
    const written = [...files].filter(([file, id]) => this.files.get(file) !== id);
    const removed = [...this.files.keys()].filter((file) => !files.has(file));
    if (written.length + removed.length === 0) return;
    // without any of its old objects, the token may be a new one, whose key the instances lack
    const hasOldObject = written.length < files.size;
    if (files.get(TOKEN_FILE) !== this.files.get(TOKEN_FILE) && !hasOldObject) return this.close();
    if (!(await this.#send(written, removed))) return this.close();
    for (const file of removed) this.files.delete(file);
    for (const [file, id] of written) this.files.set(file, id);
  }

  /** A file is committed when two HSMs have it, so this one's copy may still be on its way. */
  async #send(written: readonly [string, HsmKeyId][], removed: string[]): Promise<boolean> {
    const fields = { mount: this.id, keyIds: written.map(([, id]) => id), removed };
    return await retry(() => this.ask('partition-update', fields), {
      when: hasCode('HsmKeyNotFound'),
      deadline: deadlineIn(LIMITS.partition_copy_wait_ms),
      beforeRetry: () => pause(POLL_MS),
    }).then(
      () => true,
      () => false,
    );
  }

  readonly seal: SealFile = (fields) => this.ask('partition-seal', { mount: this.id, ...fields });

  /** Makes the applications that call this HSM directly go through the daemon again. */
  revokeDirectUse(): void {
    this.#channel?.revokeDirectUse();
  }

  /**
   * Whether the HSM's process crashed, as opposed to being killed or stopped. Call this after the
   * mount is lost.
   */
  async hasCrashed(): Promise<boolean> {
    const { supervisor } = this.member;
    const deadline = deadlineIn(LIMITS.partition_exit_wait_ms);
    const hasCrashed = (): boolean => supervisor.crashes > this.#crashes;
    // the socket closes shortly before the process's exit is reported
    const hasExited = (): boolean => hasCrashed() || supervisor.pid !== this.#pid;
    await waitUntil(hasExited, { deadline, pollMs: POLL_MS });
    return hasCrashed();
  }

  ask<Op extends HsmOperation>(
    operation: Op,
    fields: HsmFields<Op>,
    timeoutMs: number = LIMITS.request_timeout_ms,
  ): Promise<HsmResults[Op]> {
    // a restarted HSM would use the same ids for different mounts and instances
    if (this.isLost) return Promise.reject(channelLost());
    return this.member.ask(operation, fields, deadlineIn(timeoutMs)).catch((error: unknown) => {
      if (!isKeyspanError(error, 'HsmKeyUnproven')) throw error;
      this.#isDamaged = true;
      this.close();
      throw error;
    });
  }

  /** An HSM ends its process to stop a key generation, which must then not be tried on the next. */
  async #callWithin(
    fields: HsmFields<'partition-call'>,
    timeoutMs: number,
  ): Promise<HsmResults['partition-call']> {
    const deadline = deadlineIn(timeoutMs);
    try {
      return await this.ask('partition-call', fields, timeoutMs);
    } catch (cause) {
      if (!hasPassed(deadline)) throw cause;
      this.close();
      const what = 'the call did not finish';
      throw timedOut('HsmDeadlineExceeded', { what, limitMs: timeoutMs, cause });
    }
  }

  async call(call: InstanceCall, { timeoutMs }: CallOptions = {}): Promise<CallOutcome> {
    const { instance, body, handles } = call;
    const place = { instance, session: handles[0] ?? 0 };
    const isLarge = body.length > PIECE_BYTES;
    const uploaded = isLarge ? body.length : 0;
    for (let offset = 0; offset < uploaded; offset += PIECE_BYTES) {
      const piece = body.subarray(offset, offset + PIECE_BYTES);
      await this.ask('partition-upload', { ...place, offset, piece });
    }
    const fields = isLarge ? { ...call, body: null } : call;
    const result = await (timeoutMs === undefined
      ? this.ask('partition-call', fields)
      : this.#callWithin(fields, timeoutMs));
    if (!('size' in result)) return result;
    const pieces: Uint8Array[] = [];
    for (let offset = 0; offset < result.size; offset += PIECE_BYTES) {
      pieces.push((await this.ask('partition-download', { ...place, offset })).piece);
    }
    return decodeCbor(Buffer.concat(pieces), 'HsmBadFrame') as CallOutcome;
  }

  /**
   * Stops the mount's instances, revokes their direct access to keys, and wipes the working
   * directory.
   */
  close(): void {
    if (!this.isOpen) return;
    this.#isClosed = true;
    this.ask('partition-close', { mount: this.id }).catch(() => undefined);
  }
}
