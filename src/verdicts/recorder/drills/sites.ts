// Finds the site of each call, and says whether it is one at which the run's failure is due
// (src/verdicts/DESIGN.md, "Places").
import {
  isPkcs11Call,
  type ApplicationCall,
  type KmsKeyName,
  type KmsResources,
  type NewResource,
} from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import type { FinishedCall } from '../../../pkcs11/trace/tracer.js';
import { canFail } from '../../../protocol/keyspan/drill/call-kinds.js';
import type { DrillObservation, PlannedFailure } from '../../../protocol/keyspan/drill/drill.js';
import {
  isSameKey,
  isSameProcess,
  toSiteId,
  type CountedSite,
  type Site,
  type SiteTarget,
  type Subject,
} from '../../../protocol/keyspan/drill/drill-sites.js';
import type { RunningTests } from '../running-tests.js';
import { FailedKeys } from './failed-keys.js';
import {
  createAnonymousKey,
  findSession,
  isKeyInSession,
  Pkcs11Keys,
  type CallKey,
} from './pkcs11-keys.js';
import { ProcessOrder, type Caller } from './process-order.js';
import { SiteCounts } from './site-counts.js';
import { toSubjectId } from './subject-id.js';
import { TestLog } from './test-log.js';

export interface SitesParts {
  readonly folder: string | undefined;
  readonly findKms: () => KmsResources | undefined;
  readonly tests: Pick<RunningTests, 'findRepeatable'>;
  /** whether a site has a test in place of its process */
  readonly isByTest?: boolean;
}

/** A call of a watched program, whose arguments arrive only when it has ended. */
interface PendingCall {
  readonly call: ApplicationCall;
  readonly process: Subject | undefined;
  readonly nth: number;
  readonly hasOwnFault: boolean;
}

function describeTest(test: string): Subject {
  const id = toSubjectId(test);
  return { id, name: id, order: 1 };
}

export class Sites {
  readonly #failure: PlannedFailure | undefined;
  readonly #parts: SitesParts;
  readonly #processes: ProcessOrder;
  readonly #pkcs11Keys = new Pkcs11Keys();
  readonly #counts = new SiteCounts();
  readonly #sites = new WeakMap<ApplicationCall, CountedSite>();
  readonly #callers = new WeakMap<ApplicationCall, Subject | undefined>();
  /** the processes of the calls that get no site */
  readonly #skipped = new WeakMap<ApplicationCall, Subject | undefined>();
  /** how many KMS keys such calls have created, by the id of their process */
  readonly #skippedKeys = new Map<string | undefined, number>();
  /** each call's number at its site */
  readonly #numbers = new WeakMap<ApplicationCall, number>();
  readonly #tests = new WeakMap<ApplicationCall, string>();
  readonly #testSubjects = new BoundedMap<Subject>(LIMITS.drill_sites_max);
  readonly #testLog: TestLog | undefined;
  /** by session */
  readonly #pending = new Map<string, PendingCall>();
  /** the first use of each new resource, by its id */
  readonly #firstUses = new Map<string, CountedSite>();
  /** by kind and process */
  readonly #resourceCounts = new Map<string, number>();
  /** by their ids */
  readonly #createdKeys = new BoundedMap<KmsKeyName>(LIMITS.drill_new_resources_max);
  readonly #knownIds: ReadonlySet<string>;
  readonly #failedKeys = new FailedKeys();
  readonly #injected = new WeakSet<ApplicationCall>();
  /** how many calls the failure has hit, by call and process */
  readonly #injections = new Map<string, number>();

  constructor(failure: PlannedFailure | undefined, parts: SitesParts) {
    this.#failure = failure;
    this.#parts = parts;
    this.#processes = new ProcessOrder(parts.folder);
    this.#knownIds = new Set(failure?.knownIds);
    this.#testLog = failure ? undefined : new TestLog();
  }

  get observation(): Pick<DrillObservation, 'sites' | 'firstUses' | 'testCalls'> {
    if (this.#failure) return {};
    const testCalls = this.#testLog?.observation;
    return { sites: this.#counts.all, firstUses: [...this.#firstUses.values()], testCalls };
  }

  /** how many calls of C_DestroyObject were no work */
  get cleanUps(): number {
    return this.#pkcs11Keys.cleanUps;
  }

  noteProgram(caller: Caller): void {
    this.#processes.describe(caller);
  }

  find(call: ApplicationCall): Site | undefined {
    return this.#sites.get(call);
  }

  /** @param position `nth` is the call's number among those with its name, or 0 if it has none */
  begin(
    call: ApplicationCall,
    caller: Caller,
    position: Pick<PendingCall, 'nth' | 'hasOwnFault'>,
  ): void {
    if (position.nth === 0 || !canFail(call.name)) return;
    const isWatched = isPkcs11Call(call.name) && !call.args;
    const test = this.#findTest(caller);
    if (test !== undefined) this.#tests.set(call, test);
    const process = this.#identify(caller, test);
    this.#callers.set(call, process);
    const begun = { call, process, ...position };
    if (!isWatched || isKeyInSession(call.name)) this.#count(begun, call.args);
    else if (call.session) this.#pending.set(call.session, begun);
  }

  /** Takes the place of `begin` for a spared call of a runner's set-up, which gets no site. */
  skip(call: ApplicationCall, caller: Caller): void {
    if (!canFail(call.name)) return;
    this.#testLog?.noteCall(call.name, undefined, undefined);
    this.#skipped.set(call, this.#identify(caller, this.#findTest(caller)));
  }

  /** Is told of each PKCS #11 call that has ended. */
  finish(finished: FinishedCall): void {
    const { request } = finished;
    const session = findSession(finished);
    const pending = this.#pending.get(session);
    if (pending && request.call?.startsWith(pending.call.name)) {
      this.#pending.delete(session);
      this.#count(pending, request.args);
    }
    this.#pkcs11Keys.learn(finished);
  }

  /** Whether a call is the one with this number at a site of the normal run, or a later one. */
  isAt(call: ApplicationCall, target: SiteTarget, nth: number): boolean {
    if (!this.#callers.has(call)) return false;
    const process = this.#callers.get(call);
    if (!this.#isTargetProcess(process, target)) return false;
    const site = this.#sites.get(call);
    if (site) return isSameKey(site.key, target.key, this.#isKnown) && site.count >= nth;
    // the normal run had no repetitions of failed calls
    const repeated = this.#injections.get(toSiteId({ call: call.name, process })) ?? 0;
    return this.#counts.countInProcess(call.name, process) + 1 - repeated >= target.nthInProcess;
  }

  /** Whether a call may be the repetition of one that has failed. */
  repeats(call: ApplicationCall, failed: ApplicationCall): boolean {
    if (call.name !== failed.name) return false;
    if (this.#callers.get(call) !== this.#callers.get(failed)) return false;
    const [key, failedKey] = [call, failed].map((each) => this.#sites.get(each)?.key?.id);
    return key === undefined || key === failedKey;
  }

  noteInjection(call: ApplicationCall): void {
    const id = toSiteId({ call: call.name, process: this.#callers.get(call) });
    this.#injections.set(id, (this.#injections.get(id) ?? 0) + 1);
    this.#injected.add(call);
    const site = this.#sites.get(call);
    if (site) this.#failedKeys.noteFailure(site);
  }

  noteResult(call: ApplicationCall, error: string | undefined): void {
    const test = this.#tests.get(call);
    if (test !== undefined && !error) this.#testLog?.noteSuccess(call.name, test);
    const site = this.#sites.get(call);
    if (!site) return;
    if (error) site.hasFailed = true;
    else this.#counts.noteSuccess(site, this.#numbers.get(call) ?? site.count);
  }

  /** Threads may use their keys in any order, but a program usually creates them in a fixed one. */
  noteCreatedKey(call: ApplicationCall, id: string): void {
    const site = this.#sites.get(call);
    const { key, process = this.#skipped.get(call) } = site ?? {};
    if (!key && !this.#skipped.has(call)) return;
    const skipped = (this.#skippedKeys.get(process?.id) ?? 0) + (key ? 0 : 1);
    this.#skippedKeys.set(process?.id, skipped);
    // set-up's keys count too, so a key keeps its number in a run that is in doubt about its phase
    const order = skipped + (key?.order ?? this.#counts.countKeys(call.name, process));
    const name = `created key ${order}`;
    this.#createdKeys.set(id, { identity: `${name} ${process?.id}`, name });
    if (site) site.knownAs = name;
  }

  noteKeyStoreUse(call: ApplicationCall): void {
    const site = this.#sites.get(call);
    if (site) site.usesKeyStore = true;
  }

  /** @returns the site of the resource's first use, unless the list has no room for it */
  noteResourceUse(call: ApplicationCall, kind: NewResource, id: string): Site | undefined {
    const known = this.#firstUses.get(id);
    if (known || this.#firstUses.size >= LIMITS.drill_sites_max) return known;
    const process = this.#callers.get(call);
    const counter = `${kind} ${process?.id}`;
    const order = (this.#resourceCounts.get(counter) ?? 0) + 1;
    this.#resourceCounts.set(counter, order);
    const name = `new ${kind} ${order}`;
    const nth = this.#sites.get(call)?.last ?? 0;
    const numbers = { count: 1, first: nth, last: nth, firstInProcess: 1 };
    const key = { id: toSubjectId(name), name, order };
    const knownAs =
      kind === 'key' ? this.#createdKeys.get(id.replace(/.*\//, ''))?.name : undefined;
    const site = { call: call.name, key, knownAs, process, ...numbers };
    this.#firstUses.set(id, site);
    return site;
  }

  /** Whether a new resource is the planned one. Its id has its kind and number. */
  isResource(firstUse: Site, target: SiteTarget): boolean {
    return firstUse.key?.id === target.key?.id && this.#isTargetProcess(firstUse.process, target);
  }

  readonly #isKnown = (id: string): boolean => this.#knownIds.has(id);

  #findTest({ program }: Caller): string | undefined {
    return this.#parts.tests.findRepeatable(typeof program === 'number' ? program : undefined);
  }

  #identify(caller: Caller, test: string | undefined): Subject | undefined {
    if (!this.#parts.isByTest) return this.#processes.identify(caller);
    if (test === undefined) return undefined;
    return this.#testSubjects.getOrInsertComputed(test, () => describeTest(test));
  }

  #isTargetProcess(process: Subject | undefined, target: SiteTarget): boolean {
    if (target.isInAnyProcess) return process?.name === target.process?.name;
    return isSameProcess(process, target.process, this.#isKnown);
  }

  #count(begun: PendingCall, args: readonly unknown[] | undefined): void {
    const { call, process, nth, hasOwnFault } = begun;
    const found = isPkcs11Call(call.name)
      ? this.#pkcs11Keys.find(call.name, call.session ?? '', args)
      : this.#findKmsKey(call);
    const key = found && this.#failedKeys.identify({ call: call.name, process }, found);
    const site = this.#counts.add({ call: call.name, key, process, nth });
    this.#testLog?.noteCall(call.name, site, this.#tests.get(call));
    if (!site) return;
    this.#sites.set(call, site);
    this.#numbers.set(call, site.count);
    if (hasOwnFault) site.withOwnFault = (site.withOwnFault ?? 0) + 1;
    if (this.#injected.has(call)) this.#failedKeys.noteFailure(site);
  }

  #findKmsKey({ name, kms }: ApplicationCall): CallKey | undefined {
    if (name === 'kms:CreateKey') return createAnonymousKey();
    const key = kms && this.#parts.findKms()?.nameKey(kms, (id) => this.#createdKeys.get(id));
    return key && { id: toSubjectId(key.identity), name: key.name };
  }
}
