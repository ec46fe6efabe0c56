import type { Events } from '../../audit/events.js';
import type { Clusters } from '../../cluster/clusters.js';
import { KeyspanError } from '../../core/errors.js';
import { requireFaults } from '../../faults/server/fault-actions.js';
import type { OperatorHandlers } from '../../operator/server.js';
import type { DrillResults } from '../../protocol/keyspan/drill.js';
import type { CallFaults } from '../../faults/server/call-faults.js';
import { HsmTrouble } from './hsm-trouble.js';

/** The operator's actions behind `keyspan drill`. */
export function drillHandlers(
  { faults: given, events }: { faults?: CallFaults | undefined; events: Events },
  clusters: Clusters,
): Pick<OperatorHandlers, keyof DrillResults> {
  const hsms = new HsmTrouble(clusters);
  return {
    DrillStart: async (plan) => {
      const faults = requireFaults(given);
      const { DrillRun } = await import('./drill-run.js');
      faults.drill = new DrillRun(plan, { hsms, events });
      return {};
    },
    DrillFinish: async () => {
      const faults = requireFaults(given);
      using drill = faults.drill;
      if (!drill) throw new KeyspanError('KeyspanRefused', 'No drill has been started.');
      faults.drill = undefined;
      await hsms.recover();
      return drill.observation;
    },
  };
}
