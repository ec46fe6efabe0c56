import type { Events } from '../../audit/events.js';
import { KeyspanError } from '../../core/errors.js';
import type { CallFaults } from '../../faults/server/call-faults.js';
import { CloudHsmCheck } from '../../pkcs11/check/cloudhsm-check.js';
import type { Tracer } from '../../pkcs11/trace/tracer.js';
import type { CallerCounts, Gap, RecordPlan, RunRecord } from '../../protocol/keyspan/record.js';
import type { RunningTests } from '../../testing/server/running-tests.js';
import { DrillRun } from './drill-run.js';
import type { HsmTrouble } from './hsm-trouble.js';
import { ProgramFilter } from './program-filter.js';
import { RequestLog } from './request-log.js';
import type { RoleRun } from './role-run.js';
import type { Roles } from './roles.js';

export interface RecordingParts {
  readonly events: Events;
  readonly tests: RunningTests;
  readonly tracer: Tracer;
  readonly isFips: () => boolean;
  /** absent if a drill cannot inject its failures here */
  readonly injection: { readonly faults: CallFaults; readonly hsms: HsmTrouble } | undefined;
}

/** One record while it is being written. */
export class Recording {
  readonly #plan: RecordPlan;
  readonly #parts: RecordingParts;
  readonly #programs: ProgramFilter | undefined;
  readonly #requests: RequestLog;
  readonly #check: CloudHsmCheck | undefined;
  readonly #drill: DrillRun | undefined;
  readonly #before: Pick<Tracer, 'total' | 'unseen' | 'unanswered'>;
  /** what stops each part */
  readonly #stops: (() => unknown)[];
  #role: RoleRun | undefined;

  /** The tracer must have settled, or the record would get earlier calls. */
  constructor(plan: RecordPlan, parts: RecordingParts) {
    const { events, tests, tracer } = parts;
    this.#plan = plan;
    this.#parts = parts;
    this.#before = { total: tracer.total, unseen: tracer.unseen, unanswered: tracer.unanswered };
    this.#programs = plan.programs && new ProgramFilter(plan.programs);
    this.#requests = new RequestLog(tests, this.#programs);
    this.#stops = [events.watchCalls(this.#requests)];
    this.#check = this.#startCheck();
    this.#drill = this.#startDrill();
  }

  /** the ARN of its role or user, after `startRole` */
  get role(): string | undefined {
    return this.#role?.arn;
  }

  /** @throws the errors of `Roles.start` */
  async startRole(roles: Roles | undefined): Promise<string> {
    const { role: request } = this.#plan;
    if (!roles || !request) throw new KeyspanError('KeyspanRefused', 'The record has no role.');
    const run = (this.#role ??= await roles.start(request));
    this.#stops.push(() => roles.end(run));
    return run.arn;
  }

  async read(): Promise<RunRecord> {
    const { tracer } = this.#parts;
    await tracer.settle();
    await this.#check?.settle();
    return {
      version: 1,
      callCount: tracer.total - this.#before.total,
      calls: this.#check?.report,
      requests: this.#requests.report,
      denials: this.#requests.denials,
      gaps: this.#listGaps().filter(({ count }) => count > 0),
      running: (tracer.source?.listPrograms() ?? []).map(({ program }) => program),
      hasLastingChange: this.#requests.hasLastingChange,
      selection: this.#programs?.selection,
      role: this.#role?.observation,
      drill: this.#drill?.observation,
    };
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0)) await stop();
  }

  #startCheck(): CloudHsmCheck | undefined {
    const { check: target } = this.#plan;
    if (!target) return undefined;
    const { tracer, tests, isFips } = this.#parts;
    const check = new CloudHsmCheck(isFips() ? 'cloudhsm-fips' : target, tests);
    const stop = tracer.listen((call) => {
      if (this.#programs?.admits(call.application.program?.program) ?? true) check.check(call);
    });
    this.#stops.push(stop);
    return check;
  }

  #startDrill(): DrillRun | undefined {
    const { events, injection } = this.#parts;
    if (!this.#plan.drill || !injection) return undefined;
    const { faults, hsms } = injection;
    const drill = new DrillRun(this.#plan.drill.failure, {
      hsms,
      events,
      programs: this.#programs,
    });
    faults.drill = drill;
    this.#stops.push(() => {
      faults.drill = undefined;
      drill[Symbol.dispose]();
      return hsms.recover();
    });
    return drill;
  }

  #listGaps(): Gap[] {
    const { tracer } = this.#parts;
    const lost = this.#check ? tracer.unseen - this.#before.unseen : 0;
    const missed = this.#drill ? tracer.unanswered - this.#before.unanswered : 0;
    return [
      { kind: 'lost-calls', subject: '', count: lost },
      { kind: 'missed-failures', subject: '', count: missed },
      ...listBypasses(this.#role?.others.counts ?? {}),
      ...this.#requests.gaps,
    ];
  }
}

const listBypasses = (callers: CallerCounts): Gap[] =>
  Object.entries(callers).flatMap(([caller, counts]) =>
    Object.entries(counts).map(([subject, count]): Gap => {
      return { kind: 'bypassed-role', subject, caller, count };
    }),
  );
