import { LIMITS } from '../../core/limits.js';
import type { Breach } from '../../protocol/rules/cloudhsm-rules.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import { RELAYED_CALLS } from '../../protocol/p11/relayed-calls.js';
import { Application } from '../server/application.js';
import type { FinishedCall } from '../trace/tracer.js';

/** Tells a handle that is derived from an object's id from one that a test has made up. */
const isDerivedHandle = (value: unknown): value is number =>
  typeof value === 'number' && value >= 2 ** 32 && value < 2 ** 52;

/** Finds the object handles that an application uses without having obtained them. */
export class HandleCheck {
  /** undefined if the application may have obtained handles that are not listed here */
  #obtained: Set<number> | undefined;

  /** Must see each call of the application. */
  check(call: P11CallName, { application, request, result }: FinishedCall): Breach[] {
    if (!(application instanceof Application) || application.softHsm) return [];
    const used = (RELAYED_CALLS[call]?.objects ?? [])
      .map((at) => request.args[at])
      .filter(isDerivedHandle);
    if (result.values && used.some((handle) => application.freshHandles?.lacks(handle)))
      return [{ rule: 'finalized-handle' }];
    if (call === 'C_Initialize' && application.run?.isFirstConnection) this.#obtained = new Set();
    const obtained = this.#obtained;
    if (!obtained) return [];
    for (const value of result.values?.flat() ?? [])
      if (isDerivedHandle(value)) obtained.add(value);
    if (obtained.size > LIMITS.p11_check_keys_max) this.#obtained = undefined;
    return used.some((handle) => !obtained.has(handle)) ? [{ rule: 'saved-handle' }] : [];
  }
}
