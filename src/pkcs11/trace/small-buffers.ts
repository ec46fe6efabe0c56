import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKR } from '../../core/pkcs11.js';
import type { TracedCall } from '../../protocol/keyspan/pkcs11-trace.js';
import { CALLS_WITHOUT_SESSION } from '../../protocol/p11/calls.js';
import type { ObservedApplication } from '../observed-application.js';
import type { ObservedRequest } from '../server/application.js';

interface Call {
  readonly application: ObservedApplication;
  readonly request: ObservedRequest;
  readonly rv: number;
}

/**
 * Keeps the last calls whose buffer was too small, and that their session has not repeated. A
 * program that does repeat the call has only asked for the length.
 */
export class SmallBuffers {
  /** by application, session and function */
  readonly #unrepeated = new BoundedMap<TracedCall>(LIMITS.p11_last_refusals_max);

  /** oldest first */
  get calls(): TracedCall[] {
    return [...this.#unrepeated.values()];
  }

  note<C extends Call>(finished: C, describe: (finished: C) => TracedCall): void {
    const { application, request, rv } = finished;
    const isSmall = rv === CKR.BUFFER_TOO_SMALL;
    if (!isSmall && this.#unrepeated.size === 0) return;
    if (request.call === undefined || CALLS_WITHOUT_SESSION.has(request.call)) return;
    const id = `${application.id} ${request.args[0] as number} ${request.call}`;
    this.#unrepeated.delete(id);
    if (isSmall) this.#unrepeated.set(id, describe(finished));
  }
}
