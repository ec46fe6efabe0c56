import { describeBreach, type Breach } from '../../protocol/rules/cloudhsm-rules.js';
import type { Leniencies } from '../../protocol/keyspan/request-check.js';
import type { FinishedCall } from '../trace/tracer.js';
import { ApplicationCheck } from './application-check.js';
import { findAnsweringProfile } from './caller.js';
import { ObjectHistory } from './known-objects.js';

function isCertain(breach: Breach): boolean {
  const { outcome, kind } = describeBreach(breach);
  return outcome === undefined && kind !== 'token';
}

/**
 * Counts the calls that succeed in the default profile, and that CloudHSM would refuse. It misses
 * those that go directly to an HSM, and keeps nothing of an application that has ended.
 */
export function countBreaches(leniencies: Leniencies): (call: FinishedCall) => void {
  const checks = new WeakMap<object, ApplicationCheck>();
  return (finished) => {
    const { application, request, result } = finished;
    if (!result.values || findAnsweringProfile(application) !== 'pkcs11') return;
    const check =
      checks.get(application) ??
      new ApplicationCheck(application, {
        isFips: false,
        history: new ObjectHistory(),
        fork: undefined,
        skipsSearchResults: true,
      });
    if (request.call === 'C_Finalize') checks.delete(application);
    else checks.set(application, check);
    // only the objects of SoftHSM2 are read asynchronously
    const breaches = check.check(finished).flatMap((one) => (one instanceof Promise ? [] : one));
    if (breaches.some((one) => check.rules.has(one.rule) && isCertain(one))) leniencies.calls += 1;
  };
}
