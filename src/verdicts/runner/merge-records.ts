// Adds the records of a command's other installations to that of its own. Pure.
import { sum, sumCounts, type Counts } from '../../core/counts.js';
import { LIMITS } from '../../core/limits.js';
import { toDenialId } from '../../protocol/keyspan/denial.js';
import type { DrillObservation, UnreadPages } from '../../protocol/keyspan/drill/drill.js';
import { toSiteId } from '../../protocol/keyspan/drill/drill-sites.js';
import type { CheckReport, Unchecked } from '../../protocol/keyspan/pkcs11-trace.js';
import type { Gap, ProgramSelection, RunRecord } from '../../protocol/keyspan/record.js';
import {
  toFailureId,
  type AnyFinding,
  type RequestReport,
} from '../../protocol/keyspan/request-check.js';
import type { RoleObservation, UsedPermissions } from '../../protocol/keyspan/role-actions.js';
import { keepWorst, type WasteReport } from '../../protocol/keyspan/waste.js';

/** The first is that of the command's own installation. */
type Parts<T> = readonly [T, ...T[]];

const unite = <T>(all: readonly (readonly T[])[]): T[] => [...new Set(all.flat())];

/** Merges one field of the records, which the others may lack. */
function mergeField<R, T>(
  [own, ...others]: Parts<R>,
  pick: (record: R) => T | undefined,
  merge: (parts: Parts<T>) => T,
): T | undefined {
  const first = pick(own);
  return first && merge([first, ...others.map(pick).filter((part) => part !== undefined)]);
}

/** Keeps the first of the entries that have the same name, with the sum of their counts. */
function mergeEntries<T extends { readonly count: number }>(
  entries: readonly T[],
  name: (entry: T) => string,
): T[] {
  const merged = new Map<string, T>();
  for (const entry of entries) {
    const known = merged.get(name(entry));
    merged.set(name(entry), known ? { ...known, count: known.count + entry.count } : entry);
  }
  return [...merged.values()];
}

function mergeLists(all: readonly RunRecord['callersOfFindings'][]): Record<string, string[]> {
  const names = unite(all.map((lists) => Object.keys(lists)));
  return Object.fromEntries(names.map((name) => [name, unite(all.map((one) => one[name] ?? []))]));
}

export const mergeGaps = (gaps: readonly Gap[]): Gap[] =>
  mergeEntries(gaps, ({ kind, subject, caller }) => `${kind} ${subject} ${caller}`);

export function mergeRecords(all: Parts<RunRecord>): RunRecord {
  if (all.length === 1) return all[0];
  return {
    ...all[0],
    callCount: sum(all.map((one) => one.callCount)),
    calls: mergeField(all, (one) => one.calls, mergeCalls),
    tokenUse: mergeTokenUse(all),
    waste: mergeWaste(all),
    requests: mergeRequests(all.map((one) => one.requests)),
    callersOfFindings: mergeLists(all.map((one) => one.callersOfFindings)),
    denials: mergeEntries(
      all.flatMap((one) => one.denials),
      toDenialId,
    ),
    gaps: mergeGaps(all.flatMap((one) => one.gaps)),
    running: unite(all.map((one) => one.running)),
    hasCreatedHsm: all.some((one) => one.hasCreatedHsm),
    selection: mergeField(all, (one) => one.selection, mergeSelections),
    role: mergeField(all, (one) => one.role, mergeRoles),
    drill: mergeField(all, (one) => one.drill, mergeDrills),
  };
}

function mergeFindings<F extends AnyFinding>(
  all: readonly { findings: readonly F[]; notes: readonly F[]; omitted: number }[],
): { findings: F[]; notes: F[]; omitted: number } {
  const merge = (list: 'findings' | 'notes'): F[] =>
    mergeEntries(
      all.flatMap((one) => one[list]),
      ({ subject }) => subject,
    );
  return {
    findings: merge('findings'),
    notes: merge('notes'),
    omitted: sum(all.map((one) => one.omitted)),
  };
}

const mergeCalls = (all: Parts<CheckReport>): CheckReport => ({
  ...all[0],
  target: all.every(({ target }) => target === 'cloudhsm-fips') ? 'cloudhsm-fips' : 'cloudhsm',
  calls: sum(all.map((one) => one.calls)),
  ...mergeFindings(all),
  programs: sumCounts(all.map((one) => one.programs)),
  functions: sumCounts(all.map(({ functions = {} }) => functions)),
  mechanisms: sumCounts(all.map((one) => one.mechanisms)),
  unchecked: sumCounts(all.map((one) => ({ ...one.unchecked }))) as Counts & Unchecked,
  foundNoToken: hasFoundNoToken(all) || undefined,
});

/** The use is unknown if a record has judged calls without noting it. */
function mergeTokenUse(records: readonly RunRecord[]): RunRecord['tokenUse'] {
  const isUnknown = records.some(({ calls, tokenUse }) => calls?.calls && !tokenUse);
  const known = records.flatMap(({ tokenUse }) => (tokenUse ? [tokenUse] : []));
  return isUnknown || known.length === 0 ? undefined : unite(known);
}

function mergeWaste(records: readonly RunRecord[]): WasteReport {
  const notes = keepWorst(records.flatMap(({ waste }) => waste?.notes ?? []));
  const isFull = notes.length > LIMITS.p11_check_findings_max;
  return {
    notes: notes.slice(0, LIMITS.p11_check_findings_max),
    isIncomplete: isFull || records.some(({ waste }) => waste?.isIncomplete ?? true),
  };
}

/** Only the installations that had calls count. */
function hasFoundNoToken(all: readonly CheckReport[]): boolean {
  const used = all.filter(({ calls }) => calls > 0);
  return used.length > 0 && used.every((report) => report.foundNoToken);
}

function mergeRequests(all: readonly RequestReport[]): RequestReport {
  const callers = unite(all.map((one) => Object.keys(one.callers)));
  const countFor = (arn: string): Counts => sumCounts(all.map((one) => one.callers[arn] ?? {}));
  return {
    requests: sum(all.map((one) => one.requests)),
    failedRequests: sum(all.map((one) => one.failedRequests)),
    failures: mergeEntries(
      all.flatMap((one) => one.failures ?? []),
      toFailureId,
    ),
    servedClients: unite(all.map((one) => one.servedClients ?? [])),
    setUpRequests: sum(all.map((one) => one.setUpRequests)),
    actions: sumCounts(all.map((one) => one.actions)),
    callers: Object.fromEntries(callers.map((arn) => [arn, countFor(arn)])),
    ...mergeFindings(all),
  };
}

const mergeSelections = (all: Parts<ProgramSelection>): ProgramSelection => ({
  silent: all[0].silent.filter((name) => all.every(({ silent }) => silent.includes(name))),
  ignored: unite(all.map((one) => one.ignored)),
});

function mergeRoles(all: Parts<RoleObservation>): RoleObservation {
  const { arn } = all[0];
  // the role of `keyspan permissions` is in the account of each installation
  const rename = ({ arn: own, permissions }: RoleObservation): UsedPermissions | undefined =>
    permissions && {
      ...permissions,
      uses: permissions.uses.map((use) => (use.holder === own ? { ...use, holder: arn } : use)),
    };
  return {
    arn,
    requests: sum(all.map((one) => one.requests)),
    identityRequests: sum(all.map((one) => one.identityRequests)),
    policies: unite(all.map((one) => one.policies)),
    permissions: mergeField(all, rename, mergePermissions),
  };
}

const mergePermissions = (all: Parts<UsedPermissions>): UsedPermissions => ({
  uses: all.flatMap((one) => one.uses),
  isTruncated: all.some((one) => one.isTruncated),
  counts: sumCounts(all.map((one) => one.counts)),
  missed: unite(all.map((one) => one.missed)),
  hasOtherDenials: all.some((one) => one.hasOtherDenials),
  hasUploads: all.some((one) => one.hasUploads),
  held: all[0].held.map((held, at) => {
    // a seed may have given the role other policies there, which is a gap
    const same = all.flatMap((one) => (one.held[at]?.action === held.action ? one.held[at] : []));
    return { ...held, usedFor: unite(same.map(({ usedFor }) => usedFor)) };
  }),
});

function mergeDrills(all: Parts<DrillObservation>): DrillObservation {
  const hit = all.filter(({ fired }) => fired);
  const [injected = all[0]] = hit.toSorted((a, b) => (a.firedAtMs ?? 0) - (b.firedAtMs ?? 0));
  const later = injected.fired ? all.filter((one) => one.beganAtMs > injected.lastCallAtMs) : [];
  const { firedAtMs = Infinity } = injected;
  const used = all.filter(({ lastCallAtMs }) => lastCallAtMs > 0);
  const hitSites = hit.flatMap((observation) => observation.hitSites ?? []);
  return {
    ...injected,
    calls: sumCounts(all.map((one) => one.calls)),
    peakCalls: sumCounts(
      all.map((one) => one.calls),
      Math.max,
    ),
    sparedCalls: sumCounts(all.map(({ sparedCalls = {} }) => sparedCalls)),
    completed: sumCounts(all.map((one) => one.completed)),
    cleanUps: sumCounts(all.map(({ cleanUps = {} }) => cleanUps)),
    // nothing in the other installations is older than the run
    resources: all[0].resources,
    clusters: all[0].clusters,
    hasSecondGrant: all.some(({ hasSecondGrant }) => hasSecondGrant),
    hitSites: [...new Map(hitSites.map((site) => [toSiteId(site), site])).values()],
    hitPhases: unite(hit.map(({ hitPhases = [] }) => hitPhases)),
    failedAttempts: all.flatMap(({ failedAttempts = [] }) => failedAttempts),
    added: sumCounts(all.map((one) => ({ ...one.added }))),
    timeline: used.length === 1 ? used[0]?.timeline : undefined,
    // its indexes of sites hold only if no other installation has any
    testCalls: used.length === 1 ? used[0]?.testCalls : undefined,
    processes: sum(all.map((one) => one.processes)),
    programs: unite(all.map((one) => one.programs)),
    jceCalls: unite(all.map((one) => one.jceCalls)),
    sites: mergeEntries(
      all.flatMap(({ sites = [] }) => sites),
      toSiteId,
    ),
    firstUses: mergeEntries(
      all.flatMap(({ firstUses = [] }) => firstUses),
      toSiteId,
    ),
    serviceErrors: unite(all.map(({ serviceErrors = [] }) => serviceErrors)),
    lists: unite(all.map(({ lists = [] }) => lists)),
    kitLists: unite(all.map(({ kitLists = [] }) => kitLists)),
    unreadPages:
      injected.unreadPages &&
      (sumCounts(all.map((one) => ({ ...one.unreadPages }))) as Counts & UnreadPages),
    hasContinued: all.some((one) =>
      one === injected ? one.hasContinued : one.lastCallAtMs > firedAtMs,
    ),
    completedLater: sumCounts(later.map((one) => one.completed)),
  };
}
