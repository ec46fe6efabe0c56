import { LIMITS } from '../../core/limits.js';
import { CKR } from '../../core/pkcs11.js';
import { CALLS_WITHOUT_SESSION, callNamed } from '../../protocol/p11/calls.js';
import type { P11Request } from '../../protocol/p11/codec.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import { RELAYED_CALLS } from '../../protocol/p11/relayed-calls.js';
import type { TokenApplication } from '../softhsm/token-application.js';
import type { TokenSession } from '../softhsm/token-client.js';
import { readObjectSummary, type ObjectSummary } from './softhsm-keys.js';
import { explainSoftHsmRefusal } from './softhsm-reasons.js';

const KEY_INITS: ReadonlySet<string | undefined> = new Set([
  'C_EncryptInit',
  'C_DecryptInit',
  'C_SignInit',
  'C_VerifyInit',
]);
const OPERATION_STEP = /^C_(?:Encrypt|Decrypt|Sign|Verify)(?:Update|Final)?$/;

/** Return values for which looking up the call's objects would not help to explain the refusal. */
const NEEDS_NO_OBJECT: ReadonlySet<number> = new Set([
  CKR.DEVICE_ERROR,
  CKR.DEVICE_MEMORY,
  CKR.DEVICE_REMOVED,
  CKR.OBJECT_HANDLE_INVALID,
  CKR.OPERATION_ACTIVE,
  CKR.OPERATION_NOT_INITIALIZED,
  CKR.SIGNATURE_INVALID,
]);

/** Gathers what is needed to explain a refusal in the `softhsm` profile. */
export class SoftHsmExplainer {
  readonly #lastInits = new WeakMap<TokenSession, P11Request>();
  #lookups = 0;

  /** Remembers an operation's mechanism and key, in case one of its later steps fails. */
  noteSuccess(tokens: TokenApplication, request: P11Request): void {
    const session = KEY_INITS.has(request.call) && tokens.sessions.get(request.args[0] as number);
    if (session) this.#lastInits.set(session, request);
  }

  /**
   * Works out why SoftHSM2 refused a call. The object lookups start immediately, so they run before
   * the application's next call.
   */
  async explain(
    tokens: TokenApplication,
    request: P11Request,
    rv: number,
  ): Promise<string | undefined> {
    const { call, args } = request;
    if (call === undefined) return undefined;
    const session = CALLS_WITHOUT_SESSION.has(call)
      ? undefined
      : tokens.sessions.get(args[0] as number);
    const init = session && OPERATION_STEP.test(call) ? this.#lastInits.get(session) : undefined;
    const source = init ?? request;
    const sourceCall = source.call ?? call;
    const hasMechanism = callNamed(sourceCall).requestFields[1]?.token === 'M';
    const mechanism = hasMechanism ? (source.args[1] as P11Mechanism | undefined) : undefined;
    const positions = NEEDS_NO_OBJECT.has(rv) ? [] : (RELAYED_CALLS[sourceCall]?.objects ?? []);
    const objects = await Promise.all(
      positions.map((at) => this.#lookUp(tokens, session, source.args[at] as number)),
    );
    const known = rv === CKR.MECHANISM_INVALID ? await tokens.partitions.mechanisms() : undefined;
    const mechanismFlags = known && (known.find(([type]) => type === mechanism?.type)?.[3] ?? 0);
    return explainSoftHsmRefusal({ call, args, rv, mechanism, mechanismFlags, objects });
  }

  async #lookUp(
    { version }: TokenApplication,
    session: TokenSession | undefined,
    handle: number,
  ): Promise<ObjectSummary | undefined> {
    if (!session || this.#lookups >= LIMITS.p11_trace_lookups_max) return undefined;
    this.#lookups += 1;
    try {
      return await readObjectSummary(session, handle, version);
    } catch {
      // the handle is invalid, or the object is private
      return undefined;
    } finally {
      this.#lookups -= 1;
    }
  }
}
