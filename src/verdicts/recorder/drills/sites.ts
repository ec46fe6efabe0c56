// Finds the site of each call, and says whether it is the one at which the run's failure is due
// (src/verdicts/DESIGN.md, "Places").
import {
  isPkcs11Call,
  type ApplicationCall,
  type KmsKeyName,
  type KmsKeyNames,
  type NewResource,
} from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import type { FinishedCall } from '../../../pkcs11/trace/tracer.js';
import { canFail } from '../../../protocol/keyspan/call-kinds.js';
import type { DrillObservation, PlannedFailure } from '../../../protocol/keyspan/drill.js';
import {
  isSameKey,
  isSameProcess,
  toSiteId,
  type CountedSite,
  type Site,
  type SiteTarget,
  type Subject,
} from '../../../protocol/keyspan/drill-sites.js';
import { findSession, isKeyInSession, Pkcs11Keys, type CallKey } from './pkcs11-keys.js';
import { ProcessOrder, type Caller } from './process-order.js';
import { SiteCounts } from './site-counts.js';
import { createSubjectId, toSubjectId } from './subject-id.js';

export interface SitesParts {
  readonly folder: string | undefined;
  readonly findKmsKeys: () => KmsKeyNames | undefined;
  /** whether programs that load their own library ask before each call, and report it afterwards */
  readonly seesEveryCall: boolean;
}

/** A call of a watched program, whose arguments arrive only when it has ended. */
interface PendingCall {
  readonly call: ApplicationCall;
  readonly process: Subject | undefined;
  readonly nth: number;
}

export class Sites {
  readonly #failure: PlannedFailure | undefined;
  readonly #parts: SitesParts;
  readonly #processes: ProcessOrder;
  readonly #pkcs11Keys = new Pkcs11Keys();
  readonly #counts = new SiteCounts();
  readonly #sites = new WeakMap<ApplicationCall, CountedSite>();
  readonly #callers = new WeakMap<ApplicationCall, Subject | undefined>();
  /** by session */
  readonly #pending = new Map<string, PendingCall>();
  /** the first use of each new resource, by its id */
  readonly #firstUses = new Map<string, CountedSite>();
  /** by kind and process */
  readonly #resourceCounts = new Map<string, number>();
  /** by their ids */
  readonly #createdKeys = new BoundedMap<KmsKeyName>(LIMITS.drill_new_resources_max);
  readonly #hit = new Map<string, Site>();
  readonly #otherIds: ReadonlySet<string>;
  #failedCall: ApplicationCall | undefined;

  constructor(failure: PlannedFailure | undefined, parts: SitesParts) {
    this.#failure = failure;
    this.#parts = parts;
    this.#processes = new ProcessOrder(parts.folder);
    this.#otherIds = new Set(failure?.site?.otherIds);
  }

  get observation(): Pick<DrillObservation, 'sites' | 'firstUses' | 'hitSites'> {
    if (!this.#failure)
      return { sites: this.#counts.all, firstUses: [...this.#firstUses.values()] };
    if (this.#failure.name === 'not-yet-visible') return { hitSites: [...this.#hit.values()] };
    const site = this.#failedCall && this.#sites.get(this.#failedCall);
    return { hitSites: site ? [site] : [] };
  }

  /** @param nth the call's number among those with its name, or 0 if it does not count */
  begin(call: ApplicationCall, caller: Caller, nth: number): void {
    if (nth === 0 || !canFail(call.name)) return;
    const isWatched = isPkcs11Call(call.name) && !call.args;
    if (isWatched && !this.#parts.seesEveryCall) return;
    const process = this.#processes.identify(caller);
    this.#callers.set(call, process);
    if (!isWatched || isKeyInSession(call.name)) this.#count({ call, process, nth }, call.args);
    else if (call.session) this.#pending.set(call.session, { call, process, nth });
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

  /** Whether a call is one that the failure is to hit. Without a planned site, any call may be. */
  admits(call: ApplicationCall): boolean {
    const target = this.#failure?.site;
    if (!target) return true;
    if (!this.#callers.has(call)) return false;
    const process = this.#callers.get(call);
    if (!this.#isTargetProcess(process, target)) return false;
    if (this.#failedCall) return this.#repeats(call, this.#failedCall);
    const site = this.#sites.get(call);
    if (site) return this.#isTargetKey(site, target) && site.count >= target.nth;
    return this.#counts.countInProcess(call.name, process) + 1 >= target.nthInProcess;
  }

  noteInjection(call: ApplicationCall): void {
    this.#failedCall ??= call;
  }

  /** Threads may use their keys in any order, but a program usually creates them in a fixed one. */
  noteCreatedKey(call: ApplicationCall, id: string): void {
    const { key, process } = this.#sites.get(call) ?? {};
    if (!key) return;
    const name = `created key ${key.order}`;
    this.#createdKeys.set(id, { identity: `${name} ${process?.id}`, name });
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
    const site = { call: call.name, key, process, ...numbers };
    this.#firstUses.set(id, site);
    return site;
  }

  /** Whether a new resource is the planned one. Its id has its kind and number. */
  isTargetResource(firstUse: Site | undefined): boolean {
    const target = this.#failure?.site;
    if (!target || !firstUse) return false;
    return firstUse.key?.id === target.key?.id && this.#isTargetProcess(firstUse.process, target);
  }

  noteHidden(firstUse: Site | undefined): void {
    if (firstUse) this.#hit.set(toSiteId(firstUse), firstUse);
  }

  #isTargetProcess(process: Subject | undefined, target: SiteTarget): boolean {
    if (target.isInAnyProcess) return process?.name === target.process?.name;
    return isSameProcess(process, target.process, (id) => this.#otherIds.has(id));
  }

  #isTargetKey({ key }: Site, target: SiteTarget): boolean {
    return isSameKey(key, target.key, (id) => this.#otherIds.has(id));
  }

  /** A failure that hits twice must stay at its place, but a retry may create or find a new key. */
  #repeats(call: ApplicationCall, failed: ApplicationCall): boolean {
    const id = this.#sites.get(call)?.key?.id;
    if (id === this.#sites.get(failed)?.key?.id) return true;
    return id === undefined || (!this.#otherIds.has(id) && !this.#hasUsedKeyBefore(call));
  }

  #hasUsedKeyBefore(call: ApplicationCall): boolean {
    return (this.#sites.get(call)?.count ?? 1) > 1;
  }

  #count({ call, process, nth }: PendingCall, args: readonly unknown[] | undefined): void {
    const key = isPkcs11Call(call.name)
      ? this.#pkcs11Keys.find(call.name, call.session ?? '', args)
      : this.#findKmsKey(call);
    const site = this.#counts.add({ call: call.name, key, process, nth });
    if (site) this.#sites.set(call, site);
  }

  #findKmsKey({ name, kms }: ApplicationCall): CallKey | undefined {
    if (name === 'kms:CreateKey') return { id: createSubjectId() };
    const key = kms && this.#parts.findKmsKeys()?.nameKey(kms, (id) => this.#createdKeys.get(id));
    return key && { id: toSubjectId(key.identity), name: key.name };
  }
}
