import type { Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmOperation } from '../../protocol/hsm/frames.js';
import { PermitFile } from '../../core/processes/permit-file.js';

/** Operations that can take away a right, and may be acknowledged before this HSM has run them. */
const REVOKING: ReadonlySet<HsmOperation> = new Set<HsmOperation>([
  'discard',
  'hide',
  'partition-close',
  'record-apply',
  'user-change-mfa',
  'user-change-password',
  'user-delete',
  'users-apply',
]);

/**
 * The permits for direct use that were issued over one channel. They end when a revoking operation
 * is sent or the channel closes. Later permits are safe, because the HSM reads them after that
 * operation.
 */
export class DirectPermits {
  readonly #socket: string | undefined;
  readonly #validUntil: (() => Deadline) | undefined;
  #extending: NodeJS.Timeout | undefined;
  /** undefined while no permit is valid */
  #issued: { readonly file: PermitFile; readonly generation: number } | undefined;

  /**
   * @param socket undefined if no permits may be issued
   * @param validUntil the end of the daemon's lease, if it has one, with which the permits end
   */
  constructor(socket: string | undefined, validUntil?: () => Deadline) {
    this.#validUntil = validUntil;
    this.#socket = socket;
  }

  /**
   * Call it before each request is sent.
   * @returns the fields to send
   * @throws KeyspanError HsmUsageRefused if the permit file cannot be written
   */
  prepare(operation: HsmOperation, fields: object): object {
    if (operation === 'direct-use' || operation === 'partition-direct')
      return { ...fields, generation: this.#issue() };
    if (this.#issued && REVOKING.has(operation)) this.revoke();
    return fields;
  }

  #issue(): number {
    if (this.#issued) return this.#issued.generation;
    if (this.#socket === undefined) {
      throw new KeyspanError('HsmUsageRefused', 'applications cannot connect');
    }
    let file: PermitFile | undefined;
    try {
      file = new PermitFile(this.#socket);
      const generation = file.renew();
      this.#followLease(file);
      this.#issued = { file, generation };
      return this.#issued.generation;
    } catch (cause) {
      file?.[Symbol.dispose]();
      throw new KeyspanError('HsmUsageRefused', 'applications cannot connect', { cause });
    }
  }

  #followLease(file: PermitFile): void {
    const validUntil = this.#validUntil;
    if (!validUntil) return;
    file.expireAt(validUntil());
    // if this fails, the permits expire
    const extend = (): void => tryOr(() => file.expireAt(validUntil()), undefined);
    this.#extending = setInterval(extend, LIMITS.peer_ping_interval_ms).unref();
  }

  revoke(): void {
    clearInterval(this.#extending);
    using file = this.#issued?.file;
    this.#issued = undefined;
    file?.clear();
  }
}
