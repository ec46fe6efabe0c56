import type { SimulatedTime } from '../../core/clock.js';
import type { Events } from '../../audit/events.js';
import type { AwsService } from '../../aws/endpoint/service.js';
import type { S3 } from '../../aws/s3/s3.js';
import type { ServedClusters } from '../../cluster/clusters.js';
import type { BackupJobs } from '../../cluster/control-plane/backup-jobs.js';
import type { BackupRequests } from '../../cluster/control-plane/backup-requests.js';
import type { ControlPlane } from '../../cluster/control-plane/control-plane.js';
import type { ResourceTags } from '../../cluster/records/resource-tags.js';
import type { Secrets } from '../../cluster/records/secrets.js';
import type { ViewHandlers } from '../server/page-actions.js';
import type { TrafficReading } from '../server/traffic-meter.js';
import type { Home } from '../../core/home-paths.js';
import type { Logger } from '../../core/logs/log.js';
import type { DataPlane } from '../../cluster/users/actions/data-plane.js';
import type { OperatorServer } from '../../operator/server.js';
import type { Kms } from '../../aws/kms/kms.js';
import type { P11Endpoint } from '../../pkcs11/server/endpoint.js';
import type { Tracer } from '../../pkcs11/trace/tracer.js';
import type { APPLICATION_VIEWS } from '../../protocol/console/application-views.js';
import type { KeyStoreSummary } from '../../protocol/keyspan/key-stores.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import type { Settings } from '../../settings/settings.js';
import type { Cleanup } from '../../core/tasks/cleanup.js';
import type { Callers } from '../../auth/callers.js';

/** The views that need the services of the daemon that makes the changes. */
export type ServiceViews = Omit<ViewHandlers, 'AuditSearch' | keyof typeof APPLICATION_VIEWS>;

/** The services of the daemon that the console shows and acts on. */
export interface ConsoleParts {
  readonly config: Pick<
    Settings,
    'names' | 'pkcs11Profile' | 'softhsm' | 'sourceVpc' | 'sourceVpce'
  > & { readonly home: Home };
  readonly simulated: () => number;
  readonly events: Events;
  readonly tags: Pick<ResourceTags, 'of'>;
  readonly log: Logger;
  readonly cleanup: Cleanup;
  readonly kms: Kms;
  readonly hsms: ServedClusters;
  readonly operator: OperatorServer;
  readonly pkcs11: Pick<P11Endpoint, 'listApplications'> & {
    endpoint: P11Endpoint;
    tracer: Tracer;
  };
  readonly status: () => Promise<InstallationStatus>;
  readonly loadViews: () => Promise<ServiceViews>;
  /** by default, this daemon's traffic */
  readonly readTraffic?: () => TrafficReading;
}

/** The services behind `ServiceViews`. */
export interface ViewParts extends Pick<ConsoleParts, 'kms'>, SimulatedTime {
  readonly hsms: Omit<ServedClusters, 'control'> & {
    readonly control: ControlPlane;
    readonly backups: BackupRequests;
    readonly jobs: BackupJobs;
  };
  readonly secrets: Secrets;
  readonly callers: Callers;
  readonly s3: { load(): Promise<S3> };
  readonly dataPlane: DataPlane;
  readonly cloudHsm: AwsService;
  readonly listKeyStores: () => KeyStoreSummary[];
}
