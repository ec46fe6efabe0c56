import type { ViewHandlers } from '../../console/server/page-actions.js';
import type { TrafficReading } from '../../console/server/traffic-meter.js';
import type { OperatorServer } from '../../operator/server.js';
import type { Kms } from '../../aws/kms/kms.js';
import type { APPLICATION_VIEWS } from '../../protocol/keyspan/application-views.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import type { ServedClusters } from '../clusters/startup.js';
import type { DaemonContext } from '../context.js';
import type { Pkcs11Services } from '../pkcs11/endpoint.js';

/** The views that need the services of the daemon that makes the changes. */
export type ServiceViews = Omit<ViewHandlers, 'AuditSearch' | keyof typeof APPLICATION_VIEWS>;

/** The services of the daemon that the console shows and acts on. */
export interface ConsoleParts extends DaemonContext {
  readonly kms: Kms;
  readonly hsms: ServedClusters;
  readonly operator: OperatorServer;
  readonly pkcs11: Pick<Pkcs11Services, 'endpoint' | 'listApplications' | 'tracer'>;
  readonly status: () => Promise<InstallationStatus>;
  readonly loadViews: () => Promise<ServiceViews>;
  /** by default, this daemon's traffic */
  readonly readTraffic?: () => TrafficReading;
}
