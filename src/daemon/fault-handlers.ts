import type { FaultInjector } from '../cluster/records/fault-injector.js';
import { KeyspanError } from '../core/errors.js';
import type { AdminHandlers } from '../front/operator/admin.js';
import { readFaultRule } from '../protocol/fault.js';

interface FaultyCluster {
  readonly faults: FaultInjector | undefined;
}

/**
 * The admin handlers for fault injection.
 * @param own the cluster that backs KMS, which holds the faults for `daemon` and `next`
 */
export function faultHandlers(
  own: () => FaultyCluster,
  clusters: {
    readonly all: readonly FaultyCluster[];
    withHsm(hsm: string): FaultyCluster | undefined;
  },
): Pick<AdminHandlers, 'FaultAdd' | 'FaultList' | 'FaultClear'> {
  const requireInjector = ({ faults }: FaultyCluster): FaultInjector => {
    if (faults) return faults;
    throw new KeyspanError('KeyspanRefused', 'Fault injection needs `keyspan up --faults`.');
  };
  const injectors = (): FaultInjector[] => clusters.all.map(requireInjector);
  return {
    FaultAdd: async ({ hsm, rule }) => {
      const injector = requireInjector(clusters.withHsm(hsm) ?? own());
      return { id: await injector.add(hsm, readFaultRule(rule)) };
    },
    FaultList: async () => {
      const lists = await Promise.all(injectors().map((injector) => injector.list()));
      return { faults: lists.flat() };
    },
    FaultClear: async () => {
      await Promise.all(injectors().map((injector) => injector.clear()));
      return {};
    },
  };
}
