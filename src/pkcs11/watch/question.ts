import {
  DroppedResponse,
  InjectedError,
  type ApplicationCall,
  type ApplicationFaults,
} from '../../core/faults/application-faults.js';
import { LIMITS } from '../../core/limits.js';
import { CKR } from '../../core/pkcs11.js';
import { describeTimeout } from '../../core/limits/timeouts.js';
import type { P11Call } from '../../protocol/p11/calls.js';
import { hasResults } from '../../protocol/p11/watch-records.js';
import { LOSES } from '../../protocol/p11/watch.js';
import type { ObservedApplication } from '../observed-application.js';
import { fail, P11Failure, returnValue } from '../server/failure.js';
import { findLosses, isExempt, nameError, toFailure } from '../server/injected-errors.js';
import type { AssignedHsm } from './assigned-hsm.js';
import type { WatchedLife } from './lives.js';

export interface AskedCall {
  readonly known: P11Call;
  /** 0 for a call without one */
  readonly session: number;
  readonly isLengthQuery: boolean;
}

export interface Asker {
  readonly application: ObservedApplication & { readonly life: WatchedLife };
  readonly hsm: AssignedHsm;
  readonly faults: ApplicationFaults | undefined;
  /** @param rv CKR_OK lets the call go on, or keep its result */
  readonly answer: (rv: number, losses: number) => void;
}

/** Keyspan's dialect has a second form of some calls. */
export const nameForFaults = (name: string): string => name.replace(/2$/, '');

export const describeAsked = (
  { known, session, isLengthQuery }: AskedCall,
  { application, hsm }: Pick<Asker, 'application' | 'hsm'>,
): ApplicationCall => ({
  name: nameForFaults(known.name),
  session: session === 0 ? undefined : `${application.id}/${session}`,
  program: application.program?.pid ?? `#${application.id}`,
  programName: application.program?.program,
  otherNames: application.program?.otherNames,
  instance: application.life.id,
  isLengthQuery,
  findHsm: () => hsm.id,
  nameError,
});

/** The library's own refusal, which a drill must see and the program keeps. */
class OwnRefusal extends P11Failure {}

/**
 * One call about which a program asks twice: whether it may make it, and whether its result stands.
 * Each of the two gets exactly one answer, and an error in the first ends the call.
 */
export class Question {
  /** the error that the program got instead of the library's result */
  error: unknown;
  readonly #asked: AskedCall;
  readonly #asker: Asker;
  readonly #call: ApplicationCall;
  /** runs while the program waits */
  #timer: NodeJS.Timeout | undefined;
  #resume: ((rv: number) => void) | undefined;

  constructor(asked: AskedCall, asker: Asker) {
    this.#asked = asked;
    this.#asker = asker;
    this.#call = describeAsked(asked, asker);
    asker.faults?.drill?.noteProgram(this.#call);
    this.#startWaiting();
    void this.#decide();
  }

  /** the fault that was injected, for the trace */
  get fault(): string | undefined {
    return this.#call.fault;
  }

  /** Takes the library's return value, with which the program asks for the second time. */
  resume(rv: number): void {
    if (!this.#resume) return;
    this.#startWaiting();
    this.#resume(rv);
    this.#resume = undefined;
  }

  /** The program has gone. */
  abandon(): void {
    this.resume(CKR.OK);
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  async #decide(): Promise<void> {
    const { faults } = this.#asker;
    const work = (): Promise<void> => this.#work();
    try {
      await (faults && !isExempt(this.#asked.known.name)
        ? faults.perform(this.#call, work)
        : work());
      this.#answer();
    } catch (error) {
      if (error instanceof InjectedError) {
        const failure = toFailure(error);
        this.#fail(failure, findLosses(failure.rv));
      } else if (error instanceof OwnRefusal) this.#answer();
      else if (!(error instanceof DroppedResponse)) this.#fail(error);
    }
  }

  async #work(): Promise<void> {
    const { known } = this.#asked;
    await this.#asker.hsm.reach(known.name);
    if (!this.#timer) return;
    const rv = await new Promise<number>((resolve) => {
      this.#resume = resolve;
      this.#answer();
    });
    if (!hasResults(known, rv)) throw new OwnRefusal(rv);
  }

  /** A library that gives up on its connection loses what it had on the HSM. */
  #startWaiting(): void {
    const timeoutMs = LIMITS.p11_module_timeout_ms;
    const giveUp = (): void => {
      const failure = fail('DEVICE_ERROR', describeTimeout('the HSM did not answer', timeoutMs));
      this.#fail(failure, LOSES.OPERATION | LOSES.LOGIN | LOSES.OBJECTS);
    };
    this.#timer = setTimeout(giveUp, timeoutMs).unref();
  }

  #fail(error: unknown, losses = 0): void {
    if (!this.#timer) return;
    this.error = error;
    // SoftHSM2 has no other error for a C_Initialize that cannot work
    const rv = this.#asked.known.name === 'C_Initialize' ? undefined : returnValue(error);
    this.#answer(rv ?? CKR.GENERAL_ERROR, losses);
  }

  #answer(rv: number = CKR.OK, losses = 0): void {
    if (!this.#timer) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#asker.answer(rv, losses | (this.#asker.hsm.takeLoss() ? LOSES.OBJECTS : 0));
  }
}
