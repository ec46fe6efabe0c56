// Injects the faults of `keyspan fault add --call`, and makes the state match their errors.
import {
  DroppedResponse,
  InjectedError,
  type ApplicationCall,
  type ApplicationFaults,
} from '../../core/faults/application-faults.js';
import {
  CALLS_WITHOUT_SESSION,
  OPERATION_KINDS,
  P11_CALLS,
  type OperationCall,
  type P11CallName,
} from '../../protocol/p11/calls.js';
import { LOSES } from '../../protocol/p11/watch.js';
import { encodeCall } from '../softhsm/encode-call.js';
import type { Application, ObservedRequest } from './application.js';
import { isJce } from './calls/handlers.js';
import { SESSION_CALLS } from './calls/session-calls.js';
import { fail } from './failure.js';
import { findLosses, isExempt, nameError, toFailure } from './injected-errors.js';

interface CallSteps {
  readonly work: () => unknown;
  /** converts an error of the work to the one that the application gets */
  readonly explain: (cause: unknown) => unknown;
}

/** The faults of one application. */
export class InjectedFaults {
  readonly #faults: ApplicationFaults;
  readonly #application: Application;
  /** once true, the module's own idea of sessions and logins may be wrong */
  #hasFailed = false;

  constructor(faults: ApplicationFaults, application: Application) {
    this.#faults = faults;
    this.#application = application;
  }

  /** With `--faults`, a fault must hit its very call even in an application that is running. */
  get needsEveryCall(): boolean {
    return this.#faults.isForTests || this.#faults.needsEveryCall;
  }

  /** Whether a call has to pass through `perform`. */
  concerns(call: P11CallName | undefined): boolean {
    return this.#faults.isArmed || call === 'C_HasFaults';
  }

  /** @returns the values of the reply, or a promise of them */
  perform(request: ObservedRequest, { work, explain }: CallSteps): unknown {
    if (request.call === 'C_HasFaults') {
      if (this.#hasFailed || this.#faults.needsEveryCall) return [1];
      if (this.#faults.isForTests) return [0];
      // the module then does not ask again for a while
      throw fail('FUNCTION_REJECTED');
    }
    if (isExempt(request.call) || !this.#application.isInitialized) return work();
    const handle = findHandle(request);
    const call: ApplicationCall = {
      name: (request.call as P11CallName).replace(/2$/, ''),
      args: request.args,
      session: handle === undefined ? undefined : `${this.#application.id}/${handle}`,
      program: this.#application.program?.pid ?? `#${this.#application.id}`,
      programName: this.#application.program?.program,
      otherNames: this.#application.program?.otherNames,
      instance: this.#application.id,
      isLengthQuery: request.args.at(-1) === 'none',
      isJce: isJce(this.#application),
      findHsm: () => this.#findHsm(handle ?? 0),
      nameError: (cause) => nameError(explain(cause)),
    };
    const values = this.#faults.perform(call, work);
    if (call.fault === undefined) return values;
    request.fault = call.fault;
    return (values as Promise<unknown>).catch((error: unknown) => this.#fail(request, error));
  }

  async #fail(request: ObservedRequest, error: unknown): Promise<never> {
    // the module gives up on the connection after its timeout
    if (error instanceof DroppedResponse) await new Promise<never>(() => undefined);
    if (!(error instanceof InjectedError)) throw error;
    this.#hasFailed = true;
    const failure = toFailure(error);
    // a session or login that is gone already needs no change
    await this.#matchState(request, findLosses(failure.rv)).catch(() => undefined);
    throw failure;
  }

  async #matchState(request: ObservedRequest, losses: number): Promise<void> {
    const handle = findHandle(request);
    if (this.#faults.drill) this.#expireHandles(request, losses);
    if (losses & LOSES.OPERATION) await this.#endOperation(request);
    if (losses & LOSES.SESSION && handle !== undefined) await this.#close([handle]);
    if (losses & LOSES.TOKEN) await this.#close(this.#listSessions(request));
    if (losses & LOSES.LOGIN) await this.#loseLogin(this.#listSessions(request));
  }

  /** src/pkcs11/module/watch/losses.c applies the same rule to other libraries. */
  #expireHandles(request: ObservedRequest, losses: number): void {
    const [first = 0, ...others] = this.#listSessions(request);
    const view = this.#application.sessions.get(first)?.view;
    const losesAll = losses & LOSES.TOKEN || (losses & LOSES.SESSION && others.length === 0);
    if (losesAll || losses & LOSES.LOGIN) view?.expireHandles(losesAll ? 'all' : 'private');
  }

  get #sessions(): ReadonlyMap<number, { readonly handle: number; readonly slot: number }> {
    return (this.#application.tokens ?? this.#application).sessions;
  }

  /** Lists the application's sessions on the token that a call is about. */
  #listSessions(request: ObservedRequest): number[] {
    const handle = findHandle(request);
    const slot = handle === undefined ? request.args[0] : this.#sessions.get(handle)?.slot;
    const isMeant = (one: { slot: number }): boolean =>
      request.call === 'C_GetSlotList' || one.slot === slot;
    return [...this.#sessions.values()].filter(isMeant).map((session) => session.handle);
  }

  async #close(handles: readonly number[]): Promise<void> {
    for (const handle of handles) await this.#call('C_CloseSession', handle);
  }

  async #loseLogin([handle]: readonly number[]): Promise<void> {
    if (handle === undefined) return;
    await this.#call('C_Logout', handle);
    const { tokens } = this.#application;
    if (tokens) tokens.sessions.get(handle)?.client.login.lose();
    else this.#application.session(handle).view.hasLostLogin = true;
  }

  /** As the standard requires of any error, ends the operation of which a call is a step. */
  async #endOperation(request: ObservedRequest): Promise<void> {
    const name =
      request.call?.replace(/(?:Signature)?(?:Init|Update|Final|(?<=Digest)Key)?$/, '') ?? '';
    if (!Object.hasOwn(OPERATION_KINDS, name)) return;
    const [call, handle] = [name as OperationCall, findHandle(request) ?? 0];
    const { tokens } = this.#application;
    if (!tokens) return this.#application.session(handle).end(OPERATION_KINDS[call]);
    const session = tokens.sessions.get(handle);
    await session?.client.endOperation(session, P11_CALLS[call].id);
  }

  /** Makes a call on the application's behalf, which no trace shows. */
  async #call(call: 'C_CloseSession' | 'C_Logout', handle: number): Promise<void> {
    const { tokens } = this.#application;
    const { id } = P11_CALLS[call];
    if (tokens) await tokens.perform({ call, id, args: [handle], body: encodeCall(call) });
    else if (call === 'C_Logout') await SESSION_CALLS.C_Logout?.(this.#application, [handle]);
    else {
      // unlike the application's own C_CloseSession, this may meet a call of that session
      await this.#application.session(handle).view.order.betweenCalls(() => {
        const session = this.#application.sessions.get(handle);
        if (session) this.#application.close(session);
      });
    }
  }

  /** The HSM that holds a session's token or session keys, or else the first of its cluster. */
  #findHsm(handle: number): string | undefined {
    const { tokens, sessions } = this.#application;
    if (tokens) return tokens.sessions.get(handle)?.client.partition.host;
    const view = sessions.get(handle)?.view;
    const holder = view?.user && view.session.sessionKeys.hsm;
    return holder ?? view?.cluster.members.find(({ channel }) => channel)?.id;
  }
}

function findHandle({ call, args: [first] }: ObservedRequest): number | undefined {
  const hasSession = call !== undefined && !CALLS_WITHOUT_SESSION.has(call);
  return hasSession && typeof first === 'number' ? first : undefined;
}
