import type { Clusters } from '../cluster/clusters.js';
import type { FaultInjector } from '../cluster/records/fault-injector.js';
import type { RunningCluster } from '../cluster/running-cluster.js';
import { KeyspanError } from '../core/errors.js';
import type { FaultRule, ListedFault } from '../core/fault-rules.js';
import type { Principal } from '../auth/principal.js';
import { faultRule, readFaultRule } from '../protocol/fault.js';
import { SchemaError, object, text } from '../protocol/schema.js';
import type { OperatorHandlers } from './server.js';
import { selectCluster } from './cluster-actions.js';

/** Fault injection (needs `up --faults`). */
export interface FaultControl {
  /** @param target an HSM id, `next` (the next HSM to start) or `daemon` */
  add(target: string, rule: FaultRule): Promise<number>;
  list(): Promise<readonly (ListedFault & { readonly hsm: string })[]>;
  clear(): Promise<void>;
}

const addRequest = object({ Hsm: text({ max: 64 }), Rule: faultRule });
const ACTIONS: ReadonlySet<string> = new Set(['AddFault', 'ListFaults', 'ClearFaults']);

export const isFaultAction = (action: string): boolean => ACTIONS.has(action);

/**
 * @throws KeyspanError UnsupportedOperationException without `--faults`, AccessDeniedException for
 * principals other than an account root, ValidationException
 */
export async function performFault(
  control: FaultControl | undefined,
  principal: Principal,
  request: { readonly action: string; readonly params: unknown },
): Promise<Readonly<Record<string, unknown>>> {
  if (!control) {
    const message = 'Fault injection needs `keyspan up --faults`.';
    throw new KeyspanError('UnsupportedOperationException', message);
  }
  if (principal.type !== 'Account') {
    throw new KeyspanError('AccessDeniedException', 'Only the account root can inject faults.');
  }
  if (request.action === 'ListFaults') return { Faults: await control.list() };
  if (request.action === 'AddFault') return await addFault(control, request.params);
  await control.clear();
  return {};
}

async function addFault(control: FaultControl, params: unknown): Promise<{ Id: number }> {
  try {
    const { Hsm, Rule } = addRequest(params);
    return { Id: await control.add(Hsm, Rule) };
  } catch (error) {
    const isSchemaError = error instanceof SchemaError;
    const isUsage = error instanceof KeyspanError && error.code === 'KeyspanUsage';
    if (isSchemaError || isUsage) throw new KeyspanError('ValidationException', error.message);
    throw error;
  }
}

/** The actions of `keyspan fault`. The selected cluster holds those for `daemon` and `next`. */
export function faultHandlers(
  clusters: Clusters,
): Pick<OperatorHandlers, 'FaultAdd' | 'FaultList' | 'FaultClear'> {
  const requireInjector = ({ faults }: RunningCluster): FaultInjector => {
    if (faults) return faults;
    throw new KeyspanError('KeyspanRefused', 'Fault injection needs `keyspan up --faults`.');
  };
  const injectors = (): FaultInjector[] => clusters.all.map(requireInjector);
  return {
    FaultAdd: async ({ cluster, hsm, rule }) => {
      const injector = requireInjector(clusters.withHsm(hsm) ?? selectCluster(clusters, cluster));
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
