import type { ClusterSet } from '../../cluster/clusters.js';
import type { OperatorHandlers } from '../../operator/server.js';
import { countBreaches } from '../../pkcs11/check/breach-count.js';
import { Tracer } from '../../pkcs11/trace/tracer.js';
import type { DaemonContext } from '../context.js';

type TraceAction = Extract<keyof OperatorHandlers, `Pkcs11${string}`>;

export interface Tracing {
  readonly tracer: Tracer;
  readonly handlers: Pick<OperatorHandlers, TraceAction>;
}

/** Creates the observer of PKCS #11 calls, and the operator's actions that read from it. */
export function createTracing(
  clusters: ClusterSet,
  { events, log, faults, leniencies }: DaemonContext,
): Tracing {
  const revokeDirectUse = (): void => {
    for (const { members } of clusters.all) {
      for (const { channel } of members) channel?.revokeDirectUse();
    }
  };
  faults?.onArmed.push(() => faults.needsEveryCall && revokeDirectUse());
  const overhear = leniencies && countBreaches(leniencies);
  const tracer = new Tracer({ revokeDirectUse, overhear, events, log });
  return {
    tracer,
    handlers: {
      Pkcs11Trace: (params) => tracer.read(params),
      Pkcs11Refusals: async () => {
        const calls = await tracer.lastRefusals();
        const { total, directoryProblems: directories, unanswered } = tracer;
        return { calls, total, directories, unanswered };
      },
    },
  };
}
