import { LIMITS } from '../../core/limits.js';
import { FIPS_RULES } from '../../protocol/rules/call-rules.js';
import { describeBreach, type Breach } from '../../protocol/rules/cloudhsm-rules.js';
import type { CheckReport, CheckTarget, Finding } from '../../protocol/keyspan/pkcs11-trace.js';
import { SOFTHSM_UTIL } from '../../protocol/keyspan/record.js';
import { FindingList } from './finding-list.js';
import { CALLS_WITHOUT_SESSION } from '../../protocol/p11/calls.js';
import { MECHANISM_USES } from '../../protocol/p11/mechanism-uses.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import { nameMechanism } from '../../protocol/p11/names.js';
import { nameFunction } from '../trace/describe-call.js';
import { describeCall, type FinishedCall } from '../trace/tracer.js';
import { fitAdvice } from './advice.js';
import { ApplicationCheck } from './application-check.js';
import { findAnsweringProfile, hasChosenNonFips, isSoftHsmUtil } from './caller.js';
import { ObjectHistory } from './known-objects.js';
import { TestNames, type KitTests } from './test-names.js';
import type { SharedKeys } from './token-keys.js';
import { LockoutCheck } from './lockout-check.js';
import { TokenSearch } from './token-search.js';
import { fitLabelAdvice } from './token-use.js';

/** The name under which a program counts if it is unknown, or if the list is full. */
const OTHERS = 'others';

const UTIL_ADVICE = 'This tool does not work with CloudHSM. Import the key there in another way.';

function count(counts: Map<string, number>, given: string): void {
  const name = counts.has(given) || counts.size < LIMITS.p11_check_names_max ? given : OTHERS;
  counts.set(name, (counts.get(name) ?? 0) + 1);
}

/** Collects what CloudHSM would refuse or do differently, for `keyspan check`. */
export class CloudHsmCheck {
  /** by the application, or by its life if it has one */
  #applications = new WeakMap<object, ApplicationCheck>();
  readonly #history: ObjectHistory;
  readonly #tokenSearch = new TokenSearch();
  #lockouts = new LockoutCheck();
  readonly #findings = new FindingList<Finding>();
  readonly #programs = new Map<string, number>();
  readonly #functions = new Map<string, number>();
  readonly #mechanisms = new Map<string, number>();
  readonly #pending = new Set<Promise<unknown>>();
  readonly #target: CheckTarget;
  readonly #testNames: TestNames;
  #calls = 0;
  #failedCalls = 0;

  constructor(target: CheckTarget, tests?: KitTests, shared?: SharedKeys) {
    this.#history = new ObjectHistory(shared);
    this.#testNames = new TestNames(tests);
    this.#target = target;
  }

  get report(): CheckReport {
    const { tokenKeys, unknownObjects, unwrappedKeys } = this.#history;
    const { earlierCount: earlierKeys, ambiguousCount: ambiguousKeys } = tokenKeys;
    const failedCalls = this.#failedCalls;
    const { findings, notes, omitted } = this.#findings.content;
    return {
      version: 1,
      target: this.#target,
      calls: this.#calls,
      findings: fitLabelAdvice(findings),
      notes,
      omitted,
      programs: Object.fromEntries(this.#programs),
      functions: Object.fromEntries(this.#functions),
      mechanisms: Object.fromEntries(this.#mechanisms),
      unchecked: { failedCalls, earlierKeys, ambiguousKeys, unknownObjects, unwrappedKeys },
      ...(this.#tokenSearch.foundNothing && { foundNoToken: true }),
    };
  }

  get omittedNotes(): number {
    return this.#findings.omittedNotes;
  }

  /** grows whenever the report gains more than a count */
  get size(): number {
    return this.#findings.size + this.#programs.size + this.#tokenSearch.size;
  }

  /** Waits for the objects that are being read to judge earlier calls. */
  async settle(): Promise<void> {
    await Promise.all(this.#pending);
  }

  check(finished: FinishedCall): void {
    const { application, request, result } = finished;
    this.#count(finished);
    this.#tokenSearch.note(finished);
    const lockout = this.#lockouts.check(finished);
    // a test suite that passes with SoftHSM2 expects the calls that it refuses to fail
    if (findAnsweringProfile(application) === 'softhsm' && !result.values) {
      this.#failedCalls += 1;
      return;
    }
    const check = this.#findCheck(finished);
    const subjects = new Set<string>();
    const test = this.#testNames.find(application);
    const isFips = this.#appliesFips(finished);
    const add = (breaches: readonly Breach[]): void => {
      for (const breach of breaches) {
        const { rule, subject } = describeBreach(breach);
        if (!isFips && rule in FIPS_RULES) continue;
        if (check.rules.has(rule) && !subjects.has(subject))
          this.#add(breach, finished, { test, isFips });
        subjects.add(subject);
      }
    };
    for (const breaches of [lockout, ...check.check(finished, test)]) {
      if (breaches instanceof Promise) this.#waitFor(breaches.then(add));
      else add(breaches);
    }
    // handles begin again. A life ends here, but its children may still need its state
    if (request.call === 'C_Finalize') this.#applications.delete(application);
  }

  forgetFindings(): void {
    this.#findings.clear();
    for (const map of [this.#programs, this.#functions, this.#mechanisms]) map.clear();
    [this.#calls, this.#failedCalls] = [0, 0];
  }

  /** Must be called if calls go unchecked, since those may replace keys and operations. */
  forgetApplications(): void {
    this.#applications = new WeakMap();
    this.#lockouts = new LockoutCheck();
  }

  #count({ application, request }: FinishedCall): void {
    const { call, args } = request;
    this.#calls += 1;
    count(this.#functions, nameFunction(request));
    count(this.#programs, application.program?.program ?? OTHERS);
    const mechanism = call && MECHANISM_USES[call] && (args[1] as P11Mechanism | null | undefined);
    if (mechanism) count(this.#mechanisms, nameMechanism(mechanism.type));
  }

  #appliesFips({ application, request: { call, args } }: FinishedCall): boolean {
    if (this.#target !== 'cloudhsm-fips') return false;
    if (call === undefined || CALLS_WITHOUT_SESSION.has(call)) return true;
    return !hasChosenNonFips(application, args[0] as number);
  }

  #waitFor(judging: Promise<void>): void {
    const pending = judging
      .catch(() => (this.#history.unknownObjects += 1))
      .finally(() => this.#pending.delete(pending));
    this.#pending.add(pending);
  }

  #findCheck({ application, request }: FinishedCall): ApplicationCheck {
    const { life } = application;
    // with library.reset_on_fork, a child starts afresh
    const isReset = life !== undefined && request.call === 'C_Initialize';
    const known = this.#applications.get(life ?? application);
    if (known && !isReset) return known;
    const { parent, at = 0 } = life?.fork ?? {};
    const check = new ApplicationCheck(application, {
      isFips: this.#target === 'cloudhsm-fips',
      history: this.#history,
      fork:
        life?.fork && !isReset
          ? { parent: parent && this.#applications.get(parent), at }
          : undefined,
    });
    this.#applications.set(life ?? application, check);
    return check;
  }

  #add(
    breach: Breach,
    finished: FinishedCall,
    { test, isFips }: { readonly test: string | undefined; readonly isFips: boolean },
  ): void {
    const described = describeBreach(breach);
    const { outcome = 'refused' } = described;
    const isFixture = isSoftHsmUtil(finished.application) && described.kind !== 'token';
    // with a subject of its own, it cannot hide the same finding of the program
    const subject = isFixture ? `${SOFTHSM_UTIL}: ${described.subject}` : described.subject;
    this.#findings.add({ subject, outcome }, () => {
      const { application } = finished;
      const { rule, kind, reason, advice } = describeBreach(
        fitAdvice(breach, {
          isFips,
          isSoftHsm: findAnsweringProfile(application) === 'softhsm',
          hasClient: application.options.cloudHsm !== undefined,
          isJava: application.options.cloudHsm?.component === 'jce',
        }),
      );
      const firstCall = { ...describeCall(finished), ...(test !== undefined && { test }) };
      const finding: Finding = {
        rule,
        kind,
        subject,
        outcome,
        reason,
        advice,
        count: 1,
        firstCall,
      };
      return isFixture ? { ...finding, kind: 'token', advice: UTIL_ADVICE } : finding;
    });
  }
}
