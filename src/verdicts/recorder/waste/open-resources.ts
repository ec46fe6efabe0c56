import { LIMITS } from '../../../core/limits.js';
import { Accumulation } from './accumulation.js';
import { formatNumber, type Scope, type WasteList } from './waste-list.js';

const SESSIONS_MAX = formatNumber(LIMITS.p11_sessions_max);
export const SESSIONS_OUTCOME = `sessions open. CloudHSM allows ${SESSIONS_MAX}.`;
const KEYS_OUTCOME =
  `session keys on the HSM. An hsm2m.medium holds ${formatNumber(LIMITS.hsm_keys_max)} keys, ` +
  `of which ${formatNumber(LIMITS.hsm_asymmetric_keys_max)} may be asymmetric.`;

/** The sessions and session keys that one application has created within a scope. */
export class OpenResources {
  readonly sessions: Accumulation;
  readonly keys: Accumulation;
  /** the slot of each session */
  readonly #slots = new Map<number, number>();
  /** the session of each key, and the keys of each session */
  readonly #owners = new Map<number, number>();
  readonly #ownedKeys = new Map<number, Set<number>>();

  constructor(scope: Scope, list: WasteList) {
    const parts = { scope, list };
    this.sessions = new Accumulation({
      ...parts,
      rule: 'open-sessions',
      outcome: SESSIONS_OUTCOME,
    });
    this.keys = new Accumulation({ ...parts, rule: 'session-keys', outcome: KEYS_OUTCOME });
  }

  openSession({ session, slot }: { session: number; slot: number }): void {
    // a library may reuse the handle of a session that it has dropped
    this.closeSession(session);
    if (this.#slots.size >= LIMITS.waste_resources_max) return;
    this.#slots.set(session, slot);
    this.sessions.add([session]);
  }

  closeSession(session: number): void {
    this.#slots.delete(session);
    this.sessions.remove(session);
    for (const key of this.#ownedKeys.get(session) ?? []) this.destroyKey(key);
  }

  closeAllSessions(closedSlot: number): void {
    for (const [session, slot] of this.#slots) {
      if (slot === closedSlot) this.closeSession(session);
    }
    // the slot of a session from before the scope is unknown
    this.destroyAllKeys();
  }

  hasKey(key: number): boolean {
    return this.#owners.has(key);
  }

  /** @param keys one key, or the two of a pair */
  createKeys(keys: readonly number[], session: number): void {
    if (keys.length === 0 || this.#owners.size >= LIMITS.waste_resources_max) return;
    for (const key of keys) {
      // a library may reuse the handle of a key that it has dropped
      this.destroyKey(key);
      this.#owners.set(key, session);
      this.#ownedKeys.set(session, (this.#ownedKeys.get(session) ?? new Set<number>()).add(key));
    }
    this.keys.add(keys);
  }

  destroyKey(key: number): void {
    const session = this.#owners.get(key);
    if (session === undefined) return;
    this.#owners.delete(key);
    this.keys.remove(key);
    const owned = this.#ownedKeys.get(session);
    owned?.delete(key);
    if (owned?.size === 0) this.#ownedKeys.delete(session);
  }

  destroyAllKeys(): void {
    for (const key of this.#owners.keys()) this.destroyKey(key);
  }
}
