import type { ClusterSet } from '../../cluster/clusters.js';
import { KeyspanError } from '../../core/errors.js';
import type { OperatorHandlers } from '../../operator/server.js';
import type { CloudHsmCheck } from '../../pkcs11/check/cloudhsm-check.js';
import { countBreaches } from '../../pkcs11/check/breach-count.js';
import { Tracer, type FinishedCall } from '../../pkcs11/trace/tracer.js';
import type { CheckReport } from '../../protocol/keyspan/pkcs11-trace.js';
import type { RequestReport, WholeReport } from '../../protocol/keyspan/request-check.js';
import { ProgramFilter } from '../../protocol/keyspan/program-filter.js';
import type { DaemonContext } from '../context.js';

type TraceAction = Extract<keyof OperatorHandlers, `Pkcs11${string}`>;

export interface Tracing {
  readonly tracer: Tracer;
  readonly handlers: Pick<OperatorHandlers, TraceAction>;
}

/** Creates the observer of PKCS #11 calls, and the operator's actions that read from it. */
export function createTracing(
  clusters: ClusterSet,
  { events, log, tests, faults, requestCheck, leniencies }: DaemonContext,
): Tracing {
  const revokeDirectUse = (): void => {
    for (const { members } of clusters.all) {
      for (const { channel } of members) channel?.revokeDirectUse();
    }
  };
  faults?.onArmed.push(() => faults.needsEveryCall && revokeDirectUse());
  const overhear = leniencies && countBreaches(leniencies);
  const tracer = new Tracer({ revokeDirectUse, overhear, events, log });
  let check: CloudHsmCheck | undefined;
  let unseenBefore = 0;
  let filter: ProgramFilter | undefined;
  const checkCall = (call: FinishedCall): void => {
    if (!filter || filter.admits(call.application.program?.program)) check?.check(call);
  };
  return {
    tracer,
    handlers: {
      Pkcs11Trace: (params) => tracer.read(params),
      Pkcs11Refusals: async () => {
        const calls = await tracer.lastRefusals();
        const { total, directoryProblems: directories, source } = tracer;
        const { requests } = requestCheck.report;
        return { calls, total, requests, directories, unanswered: source?.unanswered ?? 0 };
      },
      Pkcs11CheckStart: async ({ target, programs }) => {
        const loaded = await import('../../pkcs11/check/cloudhsm-check.js');
        await tracer.settle();
        unseenBefore = tracer.unseen;
        if (!check) tracer.listen(checkCall);
        filter = programs && new ProgramFilter(programs);
        check = new loaded.CloudHsmCheck(target, tests);
        requestCheck.startListing(filter);
        return {};
      },
      Pkcs11CheckReport: async () => {
        if (!check) throw new KeyspanError('KeyspanRefused', 'No check has been started.');
        await tracer.settle();
        await check.settle();
        const running = (tracer.source?.listPrograms() ?? []).map(({ program }) => program);
        const report = joinReports(check.report, requestCheck.report);
        return {
          ...report,
          selection: filter?.selection,
          unseen: tracer.unseen - unseenBefore,
          running,
        };
      },
    },
  };
}

const joinReports = (calls: CheckReport, requests: RequestReport): WholeReport => ({
  ...calls,
  ...requests,
  findings: [...calls.findings, ...requests.findings],
  notes: [...calls.notes, ...requests.notes],
  omitted: calls.omitted + requests.omitted,
});
