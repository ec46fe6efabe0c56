import { join } from 'node:path';
import type { Events } from '../../audit/events.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { createExclusively } from '../../core/files/exclusive-file.js';
import type { Home } from '../../core/home-paths.js';
import type { CallFaults } from '../../operator/faults/call-faults.js';
import type { CloudHsmCheck } from '../../pkcs11/check/cloudhsm-check.js';
import type { FinishedCall, Tracer } from '../../pkcs11/trace/tracer.js';
import type { CallerCounts, Gap, RecordPlan, RunRecord } from '../../protocol/keyspan/record.js';
import { findEvidence } from '../analysis/evidence.js';
import type { RunningTests } from './running-tests.js';
import type { DrillRun } from './drills/drill-run.js';
import type { HsmTrouble } from './drills/hsm-trouble.js';
import type { DrilledClusters } from './drills/older-clusters.js';
import { ProgramFilter } from './program-filter.js';
import { RequestLog } from './request-log.js';
import { RoleRun } from './permissions/role-run.js';
import type { Roles } from './permissions/roles.js';
import { TokenUseLog } from './token-use.js';
import { openSocketLookup } from '../../auth/client-end.js';
import type { WasteList } from './waste/waste-list.js';
import { getTimeScale } from '../../core/tasks/required-waits.js';

export interface RecordingParts {
  readonly config: {
    readonly home: Home;
    readonly ephemeral: boolean;
    readonly softhsm: boolean;
    readonly timeScale: number;
    readonly requireWaits?: boolean;
    readonly module?: string | undefined;
  };
  readonly events: Events;
  readonly tests: RunningTests;
  readonly tracer: Tracer;
  readonly isFips: () => boolean;
  /** whether someone else may be using the installation, so that no drill or role may disturb it */
  readonly isShared?: boolean;
  /** absent if a drill cannot inject its failures here */
  readonly injection: Injection | undefined;
}

interface Injection {
  readonly faults: CallFaults;
  readonly hsms: HsmTrouble;
  readonly clusters: DrilledClusters;
}

/** Every daemon keeps a record, but few need this. */
const loadOptionalCode = async () => ({
  ...(await import('../../pkcs11/check/cloudhsm-check.js')),
  ...(await import('./drills/drill-run.js')),
  ...(await import('./key-journal.js')),
  ...(await import('./waste/call-waste.js')),
  ...(await import('./waste/request-waste.js')),
  ...(await import('./waste/waste-list.js')),
});
type OptionalCode = Awaited<ReturnType<typeof loadOptionalCode>>;

export interface RecordingPlan extends RecordPlan {
  /** applies `check` only to the requests of HSM users, so that PKCS #11 calls stay quick */
  readonly skipsCalls?: boolean;
}

/** One record while it is being written. */
export class Recording {
  readonly #plan: RecordingPlan;
  readonly #parts: RecordingParts;
  readonly #programs: ProgramFilter | undefined;
  readonly #requests: RequestLog;
  readonly #check: CloudHsmCheck | undefined;
  readonly #tokenUse: TokenUseLog | undefined;
  readonly #waste: WasteList | undefined;
  readonly #drill: DrillRun | undefined;
  readonly #before: Pick<Tracer, 'total' | 'unseen' | 'unanswered'>;
  /** what stops each part */
  readonly #stops: (() => unknown)[];
  /** until there is a role, and for good after `keyspan up`, every request bypasses it */
  readonly #noRole = new RoleRun({ arn: '', caller: undefined, permissions: undefined });
  #role: RoleRun | undefined;

  private constructor(plan: RecordingPlan, parts: RecordingParts, code: OptionalCode | undefined) {
    const { events, tests, tracer } = parts;
    this.#plan = plan;
    this.#parts = parts;
    this.#before = { total: tracer.total, unseen: tracer.unseen, unanswered: tracer.unanswered };
    this.#programs = plan.programs && new ProgramFilter(plan.programs);
    this.#requests = new RequestLog(tests, this.#programs, plan.check);
    this.#stops = [events.watchCalls(this.#requests)];
    for (const listener of events.onRecordStart) listener();
    if (plan.role) this.#stops.push(events.watchCalls(this.#noRole));
    for (const event of [...events.seedBreaches.values()].flat()) this.#requests.noteBreach(event);
    this.#check = code && this.#startCheck(code);
    this.#tokenUse = this.#check && this.#startTokenUse();
    this.#waste = code && this.#startWaste(code);
    this.#drill = code && this.#startDrill(code);
  }

  static async start(plan: RecordingPlan, parts: RecordingParts): Promise<Recording> {
    const checksCalls = plan.check !== undefined && !plan.skipsCalls;
    const code = checksCalls || plan.drill ? await loadOptionalCode() : undefined;
    if (plan.programs || plan.drill) await openSocketLookup();
    // otherwise the record would get earlier calls
    await parts.tracer.settle();
    return new Recording(plan, parts, code);
  }

  /** grows whenever the record gains more than a count */
  get size(): number {
    const ofCalls = (this.#check?.size ?? 0) + (this.#tokenUse?.size ?? 0);
    return this.#requests.size + ofCalls + (this.#waste?.size ?? 0);
  }

  /** the ARN of its role or user, after `startRole` */
  get role(): string | undefined {
    return this.#role?.arn;
  }

  /** @throws the errors of `Roles.start` */
  async startRole(roles: Roles | undefined): Promise<string> {
    const { role: request } = this.#plan;
    if (!roles || !request) throw new KeyspanError('KeyspanRefused', 'The record has no role.');
    if (this.#parts.isShared)
      throw new KeyspanError('KeyspanRefused', 'This needs a temporary installation.');
    const run = (this.#role ??= await roles.start(request));
    this.#stops.push(() => roles.end(run));
    return run.arn;
  }

  async read(): Promise<RunRecord> {
    await this.#parts.tracer.settle();
    await this.#check?.settle();
    return this.content;
  }

  /** Unlike `read`, it does not wait for the calls that programs have sent. */
  get content(): RunRecord {
    const { tracer, config } = this.#parts;
    const record: RunRecord = {
      version: 1,
      library: config.module ?? (config.softhsm ? 'SoftHSM2' : undefined),
      callCount: tracer.total - this.#before.total,
      calls: this.#check?.report,
      tokenUse: this.#tokenUse?.content,
      waste: this.#waste?.report,
      requests: this.#requests.report,
      callersOfFindings: this.#requests.callersOfFindings,
      denials: this.#requests.denials,
      gaps: [],
      running: (tracer.source?.listPrograms() ?? []).map(({ program }) => program),
      hasLastingChange: this.#requests.hasLastingChange,
      hasCreatedHsm: this.#requests.slowSteps.has('cloudhsm:CreateHsm') || undefined,
      selection: this.#programs?.selection,
      role: this.#role?.observation,
      drill: this.#drill?.observation,
    };
    return { ...record, gaps: this.#listGaps(record).filter(({ count }) => count > 0) };
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0)) await stop();
  }

  #startCheck(code: OptionalCode): CloudHsmCheck | undefined {
    const { check: target, folder, skipsCalls } = this.#plan;
    if (!target || skipsCalls) return undefined;
    const { tests, isFips } = this.#parts;
    const journal = folder === undefined ? undefined : new code.KeyJournal(join(folder, 'keys'));
    const check = new code.CloudHsmCheck(isFips() ? 'cloudhsm-fips' : target, tests, journal);
    this.#listen((call) => check.check(call));
    return check;
  }

  /** It also sees the programs that `--program` leaves out, because they prepare the tokens. */
  #startTokenUse(): TokenUseLog {
    const log = new TokenUseLog(this.#plan.programs);
    this.#stops.push(this.#parts.tracer.listen((call) => log.noteCall(call)));
    this.#listen((call) => log.noteSelectedCall(call));
    return log;
  }

  #startWaste(code: OptionalCode): WasteList | undefined {
    if (!this.#check) return undefined;
    const { events, tests } = this.#parts;
    const list = new code.WasteList();
    const calls = new code.CallWaste(list, tests);
    this.#listen((call) => calls.noteCall(call));
    const { isIgnored } = this.#requests;
    this.#stops.push(events.watchCalls(new code.RequestWaste({ list, tests, isIgnored })));
    return list;
  }

  /** Passes on the PKCS #11 calls that `--program` selects. */
  #listen(listener: (call: FinishedCall) => void): void {
    const stop = this.#parts.tracer.listen((call) => {
      const { program } = call.application;
      if (this.#programs?.admits(program?.program, program?.otherNames) ?? true) listener(call);
    });
    this.#stops.push(stop);
  }

  #startDrill(code: OptionalCode): DrillRun | undefined {
    const { events, injection, isShared, tests, tracer } = this.#parts;
    const { drill: request, folder } = this.#plan;
    if (!request || isShared || !injection || injection.faults.drill) return undefined;
    const { faults, hsms, clusters } = injection;
    // all installations of a run wait for the same calls, and the first one to get each fails it
    const claim = (target: number): boolean =>
      folder === undefined ||
      tryOr(() => createExclusively(join(folder, `hit-${target}`), '', { flush: false }), false);
    const drill = new code.DrillRun(request.failure, {
      hsms,
      clusters,
      events,
      claim,
      tests,
      programs: this.#programs,
      folder,
      isByTest: request.isByTest === true,
      includesSetUp: request.includesSetUp === true,
      findKms: () => faults.kmsResources,
    });
    this.#stops.push(tracer.listen((call) => drill.sites.finish(call)));
    this.#stops.push(tests.attempts.listen((...failed) => drill.attempts.noteFailure(...failed)));
    faults.drill = drill;
    this.#stops.push(() => {
      faults.drill = undefined;
      drill[Symbol.dispose]();
      return hsms.recover();
    });
    return drill;
  }

  #listGaps(record: RunRecord): Gap[] {
    const { tracer, config } = this.#parts;
    const { slowSteps } = this.#requests;
    const isUsed = findEvidence(record).hasCalls || this.#requests.hasProgramRequests;
    const isUnreached = this.#plan.drill !== undefined && !this.#drill && isUsed;
    const lost = (this.#check ?? this.#drill) ? tracer.unseen - this.#before.unseen : 0;
    const missed = this.#drill ? tracer.unanswered - this.#before.unanswered : 0;
    const notes = this.#requests.omittedNotes + (this.#check?.omittedNotes ?? 0);
    return [
      { kind: 'lost-calls', subject: '', count: lost + (this.#drill?.lostCalls ?? 0) },
      { kind: 'missed-failures', subject: '', count: missed },
      { kind: 'unreached-installation', subject: config.home.root, count: Number(isUnreached) },
      { kind: 'unlisted-notes', subject: '', count: notes },
      ...listBypasses((this.#role ?? this.#noRole).others.counts),
      ...this.#requests.gaps,
      ...(this.#plan.requiresWaits ? listUnscaledWaits(slowSteps, config) : []),
      ...(this.#check ? listUnreviewedClusters(slowSteps) : []),
    ];
  }
}

/** Keyspan does not guess whether a script has waited: only steps that take time show that. */
function listUnscaledWaits(
  steps: ReadonlyMap<string, number>,
  config: RecordingParts['config'],
): Gap[] {
  if (getTimeScale(config) > 0) return [];
  return [...steps].map(([subject, count]) => ({ kind: 'unscaled-wait', subject, count }));
}

function listUnreviewedClusters(steps: ReadonlyMap<string, number>): Gap[] {
  const count = steps.get('cloudhsm:InitializeCluster') ?? 0;
  return [{ kind: 'unreviewed-cluster', subject: '', count }];
}

const listBypasses = (callers: CallerCounts): Gap[] =>
  Object.entries(callers).flatMap(([caller, counts]) =>
    Object.entries(counts).map(([subject, count]): Gap => {
      return { kind: 'bypassed-role', subject, caller, count };
    }),
  );
