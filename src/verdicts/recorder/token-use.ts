import { nameFunction } from '../../pkcs11/trace/describe-call.js';
import type { FinishedCall } from '../../pkcs11/trace/tracer.js';
import { SOFTHSM_UTIL, type TokenUse } from '../../protocol/keyspan/record.js';
import { CALLS_WITHOUT_SESSION } from '../../protocol/p11/calls.js';
import { isSetUpProgram } from '../analysis/evidence.js';

/** The calls of `softhsm2-util --init-token` and `--import`. */
const PREPARING: ReadonlySet<string> = new Set(['C_InitToken', 'C_CreateObject']);

/** Listing the slots is no use of a token: a TLS library does it, and so does a skipped test. */
function usesToken({ request: { call }, result }: FinishedCall): boolean {
  if (call === undefined || !result.values) return false;
  return call === 'C_OpenSession' || !CALLS_WITHOUT_SESSION.has(call);
}

/** Notes whether a program has used a token, and not only its set-up. */
export class TokenUseLog {
  readonly #selected: readonly string[];
  readonly #uses = new Set<TokenUse>();

  /** @param selected the names of `--program`, which are never set-up */
  constructor(selected: readonly string[] = []) {
    this.#selected = selected;
  }

  get content(): TokenUse[] {
    return [...this.#uses];
  }

  get size(): number {
    return this.#uses.size;
  }

  noteCall(finished: FinishedCall): void {
    const { application, request, result } = finished;
    if (!application.softHsm) return;
    if (this.#isUse(finished)) this.#uses.add('softhsm-used');
    const isUtil = application.program?.program === SOFTHSM_UTIL;
    if (isUtil && result.values && PREPARING.has(nameFunction(request)))
      this.#uses.add('softhsm-prepared');
  }

  /** Takes only the calls that `--program` selects. */
  noteSelectedCall(finished: FinishedCall): void {
    if (this.#isUse(finished)) this.#uses.add('session');
  }

  #isUse(finished: FinishedCall): boolean {
    const name = finished.application.program?.program ?? '';
    return usesToken(finished) && (!isSetUpProgram(name) || this.#selected.includes(name));
  }
}
