import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKF } from '../../core/pkcs11.js';
import type { Breach } from '../../protocol/rules/cloudhsm-rules.js';
import { CALLS_WITHOUT_SESSION, type P11CallName } from '../../protocol/p11/calls.js';
import { RELAYED_CALLS } from '../../protocol/p11/relayed-calls.js';
import type { FinishedCall } from '../trace/tracer.js';

interface Session {
  /** undefined if another process has opened it */
  readonly slot?: number;
  readonly isReadOnly?: boolean;
  /** whether this process has begun an operation in it */
  hasBegun?: boolean;
}

/** Checks what one application does with its sessions, and a forked child with its parent's. */
export class SessionCheck {
  /** an application that has more has got a finding */
  readonly #sessions = new BoundedMap<Session>(2 * LIMITS.p11_sessions_max);
  readonly #isChild: boolean;

  constructor({ isChild }: { readonly isChild: boolean }) {
    this.#isChild = isChild;
  }

  isOpen(session: number): boolean {
    return this.#sessions.has(String(session));
  }

  isReadOnly(session: number): boolean {
    return this.#sessions.get(String(session))?.isReadOnly === true;
  }

  /** Must see each call of the application. */
  check(call: P11CallName, { application, request: { args }, result }: FinishedCall): Breach[] {
    if (!result.values) return [];
    const [first, flags] = args as [number, number];
    if (call === 'C_OpenSession') {
      const isReadOnly = (flags & CKF.RW_SESSION) === 0;
      this.#sessions.set(String(result.values[0]), { slot: first, isReadOnly });
      const count = application.softHsm?.sessionCount ?? 0;
      return count > LIMITS.p11_sessions_max ? [{ rule: 'session-count' }] : [];
    }
    if (call === 'C_CloseAllSessions') {
      for (const [key, { slot }] of this.#sessions) if (slot === first) this.#sessions.delete(key);
    }
    if (call === 'C_CloseSession') this.#sessions.delete(String(first));
    else if (this.#isChild && !CALLS_WITHOUT_SESSION.has(call))
      return this.#checkChild(call, first);
    return [];
  }

  #checkChild(call: P11CallName, handle: number): Breach[] {
    const session = this.#sessions.getOrCreate(String(handle), () => ({}));
    if (session.slot !== undefined) return [];
    const isStep = RELAYED_CALLS[call]?.effect === 'operation' || call === 'C_FindObjects';
    if (isStep && call.endsWith('Init')) session.hasBegun = true;
    return [{ rule: isStep && !session.hasBegun ? 'fork-operation' : 'fork-session' }];
  }
}
