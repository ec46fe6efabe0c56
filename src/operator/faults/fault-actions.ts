import type { Clusters } from '../../cluster/clusters.js';
import { APPLICATION, type ApplicationFaults } from '../../core/faults/application-faults.js';
import { KeyspanError } from '../../core/errors.js';
import type { FaultRule, ListedFault } from '../../core/faults/fault-rules.js';
import type { Principal } from '../../auth/principal.js';
import {
  applicationRule,
  faultRule,
  readApplicationRule,
  readFaultRule,
} from '../../protocol/fault.js';
import type { PlacedFault } from '../../protocol/keyspan/operator.js';
import { SchemaError, object, text } from '../../protocol/schema.js';
import type { OperatorHandlers } from '../server.js';
import { selectCluster } from '../cluster-actions.js';

/** Injects faults into a cluster's HSMs and the daemon. */
export interface FaultControl {
  /** @param target an HSM id, `next` (the next HSM to start) or `daemon` */
  add(target: string, rule: FaultRule): Promise<number>;
  list(): Promise<readonly (ListedFault & { readonly hsm: string })[]>;
  clear(): Promise<void>;
}

const addRequest = object({ Hsm: text({ max: 64 }), Rule: faultRule });
const applicationRequest = object({ Rule: applicationRule });
export const FAULT_ACTIONS: ReadonlySet<string> = new Set([
  'AddFault',
  'ListFaults',
  'ClearFaults',
]);

export const isFaultAction = (action: string): boolean => FAULT_ACTIONS.has(action);

const NEEDS_FLAG = 'Fault injection over WebSocket needs --faults. Run `keyspan restart --faults`.';
const NEEDS_ONE_MACHINE =
  'Injected HSM and daemon faults are not available with etcd. ' +
  'Use --call or --action, keyspan hsm kill or pause, or stop a machine.';

/** @throws KeyspanError KeyspanRefused */
export function requireFaults<T>(faults: T | undefined): T {
  if (faults) return faults;
  throw new KeyspanError('KeyspanRefused', NEEDS_ONE_MACHINE);
}

/**
 * @param control absent with etcd
 * @throws KeyspanError UnsupportedOperationException without `--faults`, AccessDeniedException for
 * principals other than an account root, ValidationException
 */
export async function performFault(
  control: FaultControl | undefined,
  principal: Principal,
  request: { readonly action: string; readonly params: unknown },
  application?: ApplicationFaults,
): Promise<Readonly<Record<string, unknown>>> {
  if (!application?.isForTests) throw new KeyspanError('UnsupportedOperationException', NEEDS_FLAG);
  if (principal.type !== 'Account') {
    throw new KeyspanError('AccessDeniedException', 'Only the account root can inject faults.');
  }
  if (request.action === 'AddFault') return await addFault(control, application, request.params);
  if (request.action === 'ListFaults') {
    return { Faults: [...application.list(), ...((await control?.list()) ?? [])] };
  }
  application.clear();
  await control?.clear();
  return {};
}

async function addFault(
  control: FaultControl | undefined,
  application: ApplicationFaults,
  params: unknown,
): Promise<{ Id: number }> {
  try {
    if ((params as { Hsm?: unknown } | undefined)?.Hsm === undefined) {
      return { Id: await application.add(applicationRequest(params).Rule) };
    }
    const { Hsm, Rule } = addRequest(params);
    if (!control) throw new KeyspanError('UnsupportedOperationException', NEEDS_ONE_MACHINE);
    return { Id: await control.add(Hsm, Rule) };
  } catch (error) {
    const isSchemaError = error instanceof SchemaError;
    const isUsage = error instanceof KeyspanError && error.code === 'KeyspanUsage';
    if (isSchemaError || isUsage) throw new KeyspanError('ValidationException', error.message);
    throw error;
  }
}

async function listClusterFaults({ id, faults }: Clusters['all'][number]): Promise<PlacedFault[]> {
  const listed = await requireFaults(faults).list();
  return listed.map((fault) =>
    ['next', 'daemon'].includes(fault.hsm) ? { ...fault, cluster: id } : fault,
  );
}

/**
 * The actions of `keyspan fault`. The selected cluster holds those for `daemon` and `next`.
 * @param clusters absent with etcd
 */
export function faultHandlers(application: ApplicationFaults | undefined, clusters?: Clusters) {
  const injectors = () => clusters?.all.map(({ faults }) => requireFaults(faults)) ?? [];
  return {
    FaultAdd: async ({ cluster, hsm, rule }) => {
      if (hsm === APPLICATION) {
        return { id: await requireFaults(application).add(readApplicationRule(rule)) };
      }
      if (!clusters) throw new KeyspanError('KeyspanRefused', NEEDS_ONE_MACHINE);
      const { faults } = clusters.withHsm(hsm) ?? selectCluster(clusters, cluster);
      return { id: await requireFaults(faults).add(hsm, readFaultRule(rule)) };
    },
    FaultList: async () => {
      const own = requireFaults(application).list();
      const lists = await Promise.all((clusters?.all ?? []).map(listClusterFaults));
      return { faults: [...own, ...lists.flat()] };
    },
    FaultRemove: async ({ cluster, hsm, id }) => {
      const requireListed = (faults: readonly { hsm: string; id: number }[]): void => {
        if (faults.some((one) => one.hsm === hsm && one.id === id)) return;
        const place = hsm === APPLICATION ? 'for applications. For others, add --hsm' : `in ${hsm}`;
        const message = `There is no fault ${id} ${place}. See \`keyspan fault list\`.`;
        throw new KeyspanError('KeyspanUsage', message);
      };
      if (hsm === APPLICATION) {
        requireListed(requireFaults(application).list());
        application?.remove(id);
        return {};
      }
      if (!clusters) throw new KeyspanError('KeyspanRefused', NEEDS_ONE_MACHINE);
      const { faults } = clusters.withHsm(hsm) ?? selectCluster(clusters, cluster);
      requireListed(await requireFaults(faults).list());
      await faults?.remove(hsm, id);
      return {};
    },
    FaultClear: async ({ test }) => {
      requireFaults(application).clear(test);
      await Promise.all(injectors().map((injector) => injector.clear(test)));
      return {};
    },
  } satisfies Partial<OperatorHandlers>;
}
