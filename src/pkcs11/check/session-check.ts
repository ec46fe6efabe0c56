import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKF } from '../../core/pkcs11.js';
import type { Breach } from '../../protocol/rules/cloudhsm-rules.js';
import { CALLS_WITHOUT_SESSION, type P11CallName } from '../../protocol/p11/calls.js';
import { RELAYED_CALLS } from '../../protocol/p11/relayed-calls.js';
import { hasNote } from '../../protocol/p11/call-notes.js';
import type { FinishedCall } from '../trace/tracer.js';

interface Session {
  /** unknown if a watched program has inherited it */
  readonly slot?: number;
  readonly isReadOnly?: boolean;
  /** whether the parent of a forked child has opened it */
  readonly isInherited: boolean;
  /** whether a step would continue an operation that the parent may have begun */
  hasParentsOperation: boolean;
  /** known only for Keyspan's module; a watched library keeps the login, and shows it */
  hasParentsLogin?: boolean;
}

const LOGIN_CALLS: ReadonlySet<P11CallName> = new Set(['C_Login', 'C_LoginUser', 'C_Logout']);

/** Checks what one application does with its sessions, and a forked child with its parent's. */
export class SessionCheck {
  /** an application that has more has got a finding */
  readonly #sessions = new BoundedMap<Session>(2 * LIMITS.p11_sessions_max);
  readonly #isWatchedChild: boolean;

  constructor({ isWatchedChild }: { readonly isWatchedChild: boolean }) {
    this.#isWatchedChild = isWatchedChild;
  }

  isOpen(session: number): boolean {
    return this.#sessions.has(String(session));
  }

  findSlot(session: number): number | undefined {
    return this.#sessions.get(String(session))?.slot;
  }

  /** Whether a session is open in the slot. */
  hasSlot(slot: number): boolean {
    for (const session of this.#sessions.values()) if (session.slot === slot) return true;
    return false;
  }

  isReadOnly(session: number): boolean {
    return this.#sessions.get(String(session))?.isReadOnly === true;
  }

  /** Whether the session's login was the parent's, which Keyspan's module has not passed on. */
  hasParentsLogin(session: number): boolean {
    return this.#sessions.get(String(session))?.hasParentsLogin === true;
  }

  /** Must see each call of the application. */
  check(call: P11CallName, finished: FinishedCall): Breach[] {
    const { request, result } = finished;
    const first = request.args[0] as number;
    // Keyspan's module refuses much of what a child may not do, so failed calls count here
    if (call !== 'C_CloseSession' && !CALLS_WITHOUT_SESSION.has(call)) {
      if (LOGIN_CALLS.has(call)) this.#forgetParentsLogin(first);
      return this.#checkInheritance(call, first);
    }
    if (!result.values) return [];
    if (call === 'C_OpenSession') return this.#open(result.values[0] as number, finished);
    if (call === 'C_CloseAllSessions') {
      for (const [key, { slot }] of this.#sessions) if (slot === first) this.#sessions.delete(key);
    }
    if (call === 'C_CloseSession') this.#sessions.delete(String(first));
    return [];
  }

  #open(handle: number, { application, request: { args, notes } }: FinishedCall): Breach[] {
    const [slot, flags] = args as [number, number];
    this.#sessions.set(String(handle), {
      slot,
      isReadOnly: (flags & CKF.RW_SESSION) === 0,
      isInherited: hasNote(notes, 'INHERITED'),
      hasParentsOperation: hasNote(notes, 'PARENTS_OPERATION'),
      hasParentsLogin: hasNote(notes, 'PARENTS_LOGIN'),
    });
    const breaches: Breach[] = [];
    const count = application.softHsm?.sessionCount ?? 0;
    if (count > LIMITS.p11_sessions_max) breaches.push({ rule: 'session-count' });
    if (hasNote(notes, 'CALLBACK')) breaches.push({ rule: 'session-callback' });
    return breaches;
  }

  /** A child that tries to log in or out does not rely on the token's earlier login. */
  #forgetParentsLogin(handle: number): void {
    const slot = this.findSlot(handle);
    for (const session of this.#sessions.values()) {
      if (session.slot === slot) session.hasParentsLogin = false;
    }
  }

  #checkInheritance(call: P11CallName, handle: number): Breach[] {
    const key = String(handle);
    // Keyspan's module opens an inherited session again, but a watched library just uses it
    const session = this.#isWatchedChild
      ? this.#sessions.getOrInsertComputed(key, () => ({
          isInherited: true,
          hasParentsOperation: true,
        }))
      : this.#sessions.get(key);
    if (!session?.isInherited) return [];
    const isStep = RELAYED_CALLS[call]?.effect === 'operation' || call === 'C_FindObjects';
    if (isStep && call.endsWith('Init')) session.hasParentsOperation = false;
    return [{ rule: isStep && session.hasParentsOperation ? 'fork-operation' : 'fork-session' }];
  }
}
