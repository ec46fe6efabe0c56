import { examineLogKey } from '../../aws/kms/service-uses/log-group-use.js';
import type { LogParts } from '../../aws/logs/action.js';
import { createLocalHost } from '../../aws/logs/log-host.js';
import type { AuditOptions } from '../../aws/endpoint/audited-operations.js';
import { listFormerHsms } from '../../cluster/records/cluster-records.js';
import type { HsmServices } from '../clusters/startup.js';
import type { DaemonContext } from '../context.js';
import type { LeaderServices } from '../kms/kms-services.js';

/** What CloudWatch Logs and CloudTrail read from. */
export function createLogParts(
  options: DaemonContext & LeaderServices & { readonly hsms: HsmServices },
): LogParts & AuditOptions {
  const { config, store, hsms, callers, clock, simulated, events, log } = options;
  const local = createLocalHost(config.home, events);
  return {
    identities: callers.directory,
    store,
    simulated,
    real: () => clock.real(),
    events,
    log,
    examineKey: (arn, request) => examineLogKey(options.kms, arn, request),
    hosts: () => options.listLogHosts?.(local) ?? new Map([['local', local]]),
    listHsms: async (scope) => {
      // these are read first, so that an HSM that leaves meanwhile is in both lists, not in neither
      const present = hsms.clusters.all
        .filter(({ record }) => record.account === scope.account && record.region === scope.region)
        .flatMap(({ id: cluster, members }) => members.map(({ id: hsm }) => ({ cluster, hsm })));
      const former = await listFormerHsms(store, scope);
      return [...present, ...former.filter(({ hsm }) => !present.some((one) => one.hsm === hsm))];
    },
  };
}
