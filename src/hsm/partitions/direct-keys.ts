import { randomBytes } from 'node:crypto';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { CKR } from '../../core/pkcs11.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import { findCallById, type P11CallName, type P11ReplyValue } from '../../protocol/p11/calls.js';
import type { P11Request } from '../../protocol/p11/codec.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import type { LibraryCopy } from '../token/instances/library-copy.js';
import type { PermitFile } from '../../core/processes/permit-file.js';
import { isFatalGcm, type CrashGuard } from './crash-guard.js';
import { callNative } from './native-calls.js';
import type { WorkingCopies } from './working-copies.js';

interface DirectKeysOptions {
  readonly library: LibraryCopy;
  /** a session that is hidden from the application and owns the working copies */
  readonly session: number;
  readonly openSession: () => number;
  readonly guard: CrashGuard;
  readonly copies: WorkingCopies | undefined;
}

interface DirectUse {
  readonly key: number;
  /** the handle of the key's working copy, or of the key itself if it has no copy */
  readonly used: number;
  readonly generation: number | undefined;
}

/** The maximum number of bytes by which a result can be longer than its input. */
const GROWTH_MAX_BYTES = 4_096;

const useName = (init: number, mechanism: number, handle: number): string =>
  `${init} ${mechanism} ${handle}`;

/** The keys that an application may use directly in its instance, bypassing the daemon. */
export class DirectKeys {
  readonly ticket = randomBytes(LIMITS.direct_ticket_chars / 2).toString('hex');
  readonly #options: DirectKeysOptions;
  readonly #uses = new Map<string, DirectUse>();
  /** the handles of the working copies, by the handle of the original key */
  readonly #copies = new Map<number, number>();
  readonly #copyHandles = new Set<number>();
  /** the session in which direct operations run */
  #session: number | undefined;

  constructor(options: DirectKeysOptions) {
    this.#options = options;
  }

  isCopy(handle: number): boolean {
    return this.#copyHandles.has(handle);
  }

  /** @throws KeyspanError HsmUsageRefused */
  permit(fields: HsmFields<'partition-direct'>): void {
    const { init, mechanism, handle, key, generation } = fields;
    const call = findCallById(init)?.name;
    if (!call || !this.#options.guard.allowsDirect(call, mechanism, key)) {
      throw new KeyspanError('HsmUsageRefused');
    }
    if (this.#uses.size >= LIMITS.direct_uses_max) this.revoke(() => true);
    const copy = this.#copies.get(key) ?? this.#copy(key);
    this.#uses.set(useName(init, mechanism, handle), { key, used: copy ?? key, generation });
  }

  #copy(key: number): number | undefined {
    const copy = this.#options.copies?.create(key);
    if (copy === undefined) return undefined;
    this.#copies.set(key, copy);
    this.#copyHandles.add(copy);
    return copy;
  }

  /** Revokes direct use of the keys whose handles match, and destroys their working copies. */
  revoke(isMeant: (key: number) => boolean): void {
    for (const [name, { key }] of this.#uses) if (isMeant(key)) this.#uses.delete(name);
    const { library, session } = this.#options;
    for (const [key, copy] of this.#copies) {
      if (!isMeant(key)) continue;
      this.#copies.delete(key);
      // a copy with CKA_DESTROYABLE false cannot be destroyed, so it must remain hidden
      const rv = library.call('C_DestroyObject', [session, copy]);
      if (rv === CKR.OK) this.#copyHandles.delete(copy);
    }
  }

  /** Revokes all direct uses without calling the library, which is about to be finalized. */
  end(): void {
    this.#uses.clear();
  }

  /** Runs a complete operation. Returns undefined if it is not permitted or does not succeed. */
  perform(
    init: P11Request,
    request: P11Request,
    permits: PermitFile,
  ): readonly P11ReplyValue[] | undefined {
    const [, mechanism, handle] = init.args as [number, P11Mechanism | null, number];
    const use = mechanism && this.#uses.get(useName(init.id, mechanism.type, handle));
    if (!use || (use.generation !== undefined && !permits.isValid(use.generation)))
      return undefined;
    const [, data, last] = request.args as [number, Uint8Array | null, Uint8Array | number];
    if (data === null || data.length === 0 || isFatalGcm(mechanism)) return undefined;
    const { library, openSession } = this.#options;
    const session = (this.#session ??= openSession());
    const begun = callNative(library, init.call as P11CallName, [session, mechanism, use.used]);
    if (begun.rv !== CKR.OK) return undefined;
    const output = typeof last === 'number' ? Math.min(last, data.length + GROWTH_MAX_BYTES) : last;
    const { rv, values } = callNative(library, request.call as P11CallName, [
      session,
      data,
      output,
    ]);
    if (rv === CKR.OK && typeof values[0] !== 'number') return values as P11ReplyValue[];
    // close the session, because the operation may still be active
    library.call('C_CloseSession', [session]);
    this.#session = undefined;
    return undefined;
  }
}
