import { LIMITS } from '../../core/limits.js';
import type { CheckReport, CheckTarget, Finding } from '../../protocol/keyspan/pkcs11-trace.js';
import type { Application } from '../server/application.js';
import { describeCall, type FinishedCall } from '../trace/tracer.js';
import { ApplicationCheck } from './application-check.js';
import type { Problem } from './problem.js';

/** Collects what CloudHSM would refuse or do differently, for `keyspan run --check cloudhsm`. */
export class CloudHsmCheck {
  #applications = new WeakMap<Application, ApplicationCheck>();
  readonly #findings = new Map<string, Finding>();
  readonly #target: CheckTarget;
  #calls = 0;
  #omitted = 0;

  constructor(target: CheckTarget) {
    this.#target = target;
  }

  get report(): CheckReport {
    const findings = [...this.#findings.values()];
    return {
      version: 1,
      target: this.#target,
      calls: this.#calls,
      findings,
      omitted: this.#omitted,
    };
  }

  check(finished: FinishedCall): void {
    const { application, result } = finished;
    this.#calls += 1;
    // skip calls that SoftHSM2 also refused: a test suite that passes with SoftHSM2 expects them to
    // fail
    if (application.tokens && !result.values) return;
    const check = this.#applications.get(application) ?? this.#startChecking(application);
    for (const problem of check.check(finished)) {
      if (problem) this.#add(problem, finished);
    }
  }

  forgetFindings(): void {
    this.#findings.clear();
    [this.#calls, this.#omitted] = [0, 0];
  }

  /** Must be called if calls go unchecked, since those may replace keys and operations. */
  forgetApplications(): void {
    this.#applications = new WeakMap();
  }

  #startChecking(application: Application): ApplicationCheck {
    const check = new ApplicationCheck({
      // under another profile, the application would use AWS's PKCS #11 library
      isLibrary: application.isAwsLibrary || application.options.profile !== 'cloudhsm',
      isFips: this.#target === 'cloudhsm-fips',
    });
    this.#applications.set(application, check);
    return check;
  }

  #add(problem: Problem, finished: FinishedCall): void {
    const known = this.#findings.get(problem.subject);
    if (known) this.#findings.set(problem.subject, { ...known, count: known.count + 1 });
    else if (this.#findings.size >= LIMITS.p11_check_findings_max) this.#omitted += 1;
    else
      this.#findings.set(problem.subject, {
        ...problem,
        count: 1,
        firstCall: describeCall(finished),
      });
  }
}
