import { randomUUID } from 'node:crypto';
import { readFileSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { deadlineIn, hasPassed, pause, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { withoutSignals } from '../../hsm/supervision/process.js';
import { decodeCbor } from '../../protocol/hsm/frame-codec.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import type { CallOutcome } from '../../protocol/hsm/partition-frames.js';
import type { SoftHsmConfiguration } from '../../protocol/p11/softhsm-configuration.js';
import type { Member } from '../records/member.js';
import { Mount, type CallOptions, type InstanceCall } from './mount.js';

const POLL_MS = 5;
const UNFINISHED =
  "Keyspan's HSM was lost while SoftHSM2 was changing the token directory, so the call was not " +
  'repeated';

export type SlotCall = Omit<HsmFields<'directory-call'>, 'mount' | 'receipt'>;

/** One application's SoftHSM2 on one HSM, running on the application's own token directory. */
export class DirectoryMount extends Mount {
  readonly #receipts: string;

  /** @param receipts a private folder, for the outcomes of calls that write */
  constructor(member: Member, receipts: string) {
    super(member, new Map());
    this.#receipts = receipts;
  }

  async initialize(configuration: SoftHsmConfiguration): Promise<void> {
    this.id = (await this.ask('directory-open', configuration)).mount;
  }

  callSlots(call: SlotCall): Promise<CallOutcome> {
    const fields = { ...call, mount: this.id };
    if (call.call !== 'C_InitToken') return this.ask('directory-call', fields);
    return this.#writeOnce((receipt) => this.ask('directory-call', { ...fields, receipt }));
  }

  override call(call: InstanceCall, options: CallOptions = {}): Promise<CallOutcome> {
    if (!options.writes) return super.call(call, options);
    const send = (receipt: string): Promise<CallOutcome> =>
      super.call({ ...call, receipt }, options);
    return this.#writeOnce(send, options.timeoutMs);
  }

  /**
   * Makes a call that writes, during which Keyspan neither kills nor pauses the HSM. It fails as a
   * lost call, which is repeated, only if SoftHSM2 never began it and never will.
   */
  #writeOnce(
    send: (receipt: string) => Promise<CallOutcome>,
    timeoutMs: number = LIMITS.request_timeout_ms,
  ): Promise<CallOutcome> {
    return withoutSignals(this.pid, async () => {
      const receipt = join(this.#receipts, `receipt-${randomUUID()}`);
      const deadline = deadlineIn(timeoutMs);
      let isCancelled = false;
      try {
        return await send(receipt);
      } catch (error) {
        isCancelled = this.isLost && cancel(receipt);
        if (isCancelled || !this.isLost) throw error;
        return await this.#readReceipt(receipt, deadline);
      } finally {
        // an HSM that only hangs must still find that the call is cancelled
        if (!isCancelled || this.#hasExited) tryOr(() => unlinkSync(receipt), undefined);
      }
    });
  }

  get #hasExited(): boolean {
    return this.member.supervisor.pid !== this.pid;
  }

  async #readReceipt(path: string, deadline: Deadline): Promise<CallOutcome> {
    for (; ; await pause(POLL_MS)) {
      const isLast = this.#hasExited || hasPassed(deadline);
      const outcome = tryOr(() => decodeCbor(readFileSync(path), 'HsmBadFrame'), undefined);
      if (outcome) return outcome as CallOutcome;
      if (isLast) throw new KeyspanError('HsmDeviceError', UNFINISHED);
    }
  }
}

/** Takes the name of a call's receipt, unless the HSM has done so. */
function cancel(receipt: string): boolean {
  const create = (): boolean => {
    writeFileSync(receipt, '', { flag: 'wx', mode: 0o600 });
    return true;
  };
  return tryOr(create, false);
}
