// Notices a program that needs more than one token at a time, and so more than one cluster.
import type { Finding } from '../../protocol/keyspan/pkcs11-trace.js';
import { CALLS_WITHOUT_SESSION, type P11CallName } from '../../protocol/p11/calls.js';
import type { Breach } from '../../protocol/rules/cloudhsm-rules.js';
import type { FinishedCall } from '../trace/tracer.js';
import { findSession } from './caller.js';
import type { SessionCheck } from './session-check.js';

/** Follows the tokens that one application is logged in to. */
export class TokenUse {
  /**
   * A suite that takes a new token for each test may never log out of the old ones. So a login
   * counts only if it was made or used since the last new test or token.
   */
  readonly #slots = new Set<number>();
  readonly #sessions: SessionCheck;
  #test: string | undefined;

  constructor(sessions: SessionCheck) {
    this.#sessions = sessions;
  }

  /** Must see each call of the application, after the `SessionCheck` has. */
  check(call: P11CallName, finished: FinishedCall, test: string | undefined): Breach[] {
    if (!finished.result.values) return [];
    if (call === 'C_InitToken' || test !== this.#test) this.#slots.clear();
    this.#test = test;
    if (call === 'C_CloseSession' || call === 'C_CloseAllSessions') {
      for (const slot of this.#slots) if (!this.#sessions.hasSlot(slot)) this.#slots.delete(slot);
      return [];
    }
    if (CALLS_WITHOUT_SESSION.has(call)) return [];
    const handle = finished.request.args[0] as number;
    const slot = this.#sessions.findSlot(handle);
    const session = findSession(finished.application, handle);
    // a slot without such a token is a cluster already
    if (slot === undefined || session?.token === undefined) return [];
    const before = this.#slots.size;
    if (session.hasUser) this.#slots.add(slot);
    else this.#slots.delete(slot);
    return this.#slots.size > Math.max(before, 1) ? [{ rule: 'several-tokens' }] : [];
  }
}

const SELECT_BY_SLOT = 'Select each token by a configurable slot, because all have the same label.';

/** The usual advice on a label would put the keys of all tokens into the first slot. */
export function fitLabelAdvice(findings: Finding[]): Finding[] {
  if (!findings.some(({ rule }) => rule === 'several-tokens')) return findings;
  return findings.map((finding) =>
    finding.rule === 'token-label' ? { ...finding, advice: SELECT_BY_SLOT } : finding,
  );
}
