import { LIMITS } from '../../core/limits.js';
import { CKR } from '../../core/pkcs11.js';
import { callNamed } from '../../protocol/p11/calls.js';
import type { P11Request } from '../../protocol/p11/codec.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import { RELAYED_CALLS } from '../../protocol/p11/relayed-calls.js';
import type { SoftHsmView } from '../observed-application.js';
import { summarize, type ObjectSummary } from './softhsm-keys.js';
import { explainSoftHsmRefusal } from './softhsm-reasons.js';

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

/** Gathers what is needed to explain a refusal of SoftHSM2. */
export class SoftHsmExplainer {
  #lookups = 0;

  /**
   * Works out why SoftHSM2 refused a call. The object lookups start immediately, so they run before
   * the application's next call.
   */
  async explain(
    softHsm: SoftHsmView,
    request: P11Request,
    rv: number,
  ): Promise<string | undefined> {
    const { call, args } = request;
    // another library may mean something else by the same return value
    if (call === undefined || softHsm.isOtherLibrary) return undefined;
    const session = args[0] as number;
    const init = OPERATION_STEP.test(call) ? softHsm.findInit(session) : undefined;
    const source = init ?? request;
    const sourceCall = source.call ?? call;
    const hasMechanism = callNamed(sourceCall).requestFields[1]?.token === 'M';
    const mechanism = hasMechanism ? (source.args[1] as P11Mechanism | undefined) : undefined;
    const positions = NEEDS_NO_OBJECT.has(rv) ? [] : (RELAYED_CALLS[sourceCall]?.objects ?? []);
    const isRefused = rv === CKR.MECHANISM_INVALID && mechanism;
    const [mechanismFlags, objects] = await Promise.all([
      isRefused ? softHsm.readMechanismFlags(mechanism.type) : undefined,
      Promise.all(positions.map((at) => this.#lookUp(softHsm, session, source.args[at] as number))),
    ]);
    return explainSoftHsmRefusal({ call, args, rv, mechanism, mechanismFlags, objects });
  }

  async #lookUp(
    softHsm: SoftHsmView,
    session: number,
    handle: number,
  ): Promise<ObjectSummary | undefined> {
    if (this.#lookups >= LIMITS.p11_trace_lookups_max) return undefined;
    let attributes = softHsm.readObject(session, handle);
    if (attributes instanceof Promise) {
      this.#lookups += 1;
      attributes = await attributes;
      this.#lookups -= 1;
    }
    return attributes && summarize(attributes);
  }
}
