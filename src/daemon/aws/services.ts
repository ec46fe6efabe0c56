import { toClusterView } from '../../cluster/clusters.js';
import { describeCluster, type ClusterView } from '../../cluster/records/api-description.js';
import { ResourceTags } from '../../cluster/records/resource-tags.js';
import { operationsAt } from '../../aws/endpoint/audited-operations.js';
import type { AwsServerOptions } from '../../aws/endpoint/server.js';
import type { AwsOperations, AwsService } from '../../aws/endpoint/service.js';
import type { Kms } from '../../aws/kms/kms.js';
import { findResultFields, isSilent, isSlow } from '../../protocol/aws/kms.js';
import type { HsmServices } from '../clusters/startup.js';
import type { DaemonContext } from '../context.js';
import type { LeaderServices } from '../kms/kms-services.js';
import { findServiceResources } from './service-resources.js';
import type { ClusterRecord } from '../../cluster/records/cluster.js';

export interface AwsOptions extends DaemonContext, LeaderServices {
  readonly hsms: HsmServices;
}

/** The services of the AWS endpoint. All but KMS are loaded at their first request. */
export const createAwsServices = (
  options: AwsOptions,
): Pick<AwsServerOptions, 'services' | 's3'> => ({
  s3: options.s3.loadCodec,
  services: [
    createKmsService(options.kms),
    createCloudHsmService(options),
    createStsService(options),
    createIamService(options),
    createEc2Service(options),
    createLogsService(options),
    ...createCloudTrailServices(options),
  ],
});

export function createKmsService(kms: Kms): AwsService {
  const operations = { ...operationsAt('aws', kms), findResultFields };
  return {
    target: 'TrentService',
    signingName: 'kms',
    keepsDeadlines: true,
    isSilent,
    isSlow,
    load: () => operations,
  };
}

export function createCloudHsmService(options: AwsOptions): AwsService {
  const { store, callers, simulated, steady, rewound, events, log } = options;
  const { control, backups } = options.hsms;
  const open = async (): Promise<AwsOperations> => {
    const { cloudHsmService } = await import('../../aws/cloudhsm/cloudhsm.js');
    const clusters = (): ClusterView[] =>
      control.present().map((cluster) => toClusterView(cluster));
    const tags = new ResourceTags(store);
    const identities = callers.directory;
    const parts = { clusters, control, backups, simulated, steady, rewound, tags, identities };
    return cloudHsmService({ ...parts, waits: options.waits, faults: options.faults, events, log });
  };
  return {
    target: 'BaldrApiService',
    signingName: 'cloudhsm',
    // any action may read a whole backup, or wait while a large cluster is erased
    isSlow: () => true,
    load: once(open),
  };
}

function createStsService({ callers, simulated, events, log }: AwsOptions): AwsService {
  const open = async (): Promise<AwsOperations> => {
    const { stsService } = await import('../../aws/iam/sts.js');
    const { directory, sessions, acceptsAny: rootMayAssume } = callers;
    return stsService({ directory, sessions, simulated, rootMayAssume }, { events, log });
  };
  return { signingName: 'sts', load: once(open) };
}

function createIamService(options: AwsOptions): AwsService {
  const { callers, simulated, events, log } = options;
  const open = async (): Promise<AwsOperations> => {
    const { iamService } = await import('../../aws/iam/iam.js');
    const findResources = findServiceResources.bind(undefined, options);
    const parts = { directory: callers.directory, simulated, findServiceResources: findResources };
    return iamService(parts, { events, log });
  };
  return { signingName: 'iam', load: once(open) };
}

export function createEc2Service(options: AwsOptions): AwsService {
  const { config, hsms, callers, simulated, events, log } = options;
  const open = async (): Promise<AwsOperations> => {
    const { ec2Service } = await import('../../aws/ec2/ec2.js');
    return ec2Service({
      networks: async () => (await hsms.networks.open()).networks,
      findDefaultCluster: ({ account, region }) => {
        const { own } = hsms.clusters;
        const isHere = own?.record.account === account && own.record.region === region;
        return isHere ? describeCluster(toClusterView(own), [], options.steady()) : undefined;
      },
      finishDeletions: () => hsms.control.finishDeletions(),
      waits: options.waits,
      listSlowSteps: (id) => hsms.control.listSlowSteps((cluster) => usesNetwork(cluster, id)),
      vpcsPerRegion: config.vpcsPerRegion,
      zonesWithoutCloudHsm: config.zonesWithoutCloudHsm,
      keyStoreServices: () => listKeyStoreServices(options.kms),
      identities: callers.directory,
      simulated,
      events,
      log,
    });
  };
  return { signingName: 'ec2', load: once(open) };
}

const usesNetwork = ({ vpcId, securityGroupId, subnets }: ClusterRecord, id: string): boolean =>
  [vpcId, securityGroupId, ...Object.values(subnets)].includes(id);

/** On AWS, KMS has an endpoint to the service of each external key store that is connected. */
const listKeyStoreServices = (kms: Kms): Map<string, string> =>
  new Map(
    kms
      .listKeyStores()
      .flatMap(({ id, connection, place }) =>
        connection === 'CONNECTED' && place.type === 'EXTERNAL_KEY_STORE' && place.serviceName
          ? [[place.serviceName, id] as const]
          : [],
      ),
  );

function createLogsService(options: AwsOptions): AwsService {
  const open = async (): Promise<AwsOperations> => {
    const { logsService } = await import('../../aws/logs/cloudwatch-logs.js');
    return logsService((await import('./log-parts.js')).createLogParts(options));
  };
  return { target: 'Logs_20140328', signingName: 'logs', load: once(open) };
}

/** AWS's SDKs differ in the target that they send. */
function createCloudTrailServices(options: AwsOptions): AwsService[] {
  const load = once(async () => {
    const { cloudTrailService } = await import('../../aws/logs/cloudtrail.js');
    return cloudTrailService((await import('./log-parts.js')).createLogParts(options));
  });
  const targets = ['CloudTrail_20131101', 'com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101'];
  return targets.map((target) => ({ target, signingName: 'cloudtrail', load }));
}

function once(open: () => Promise<AwsOperations>): AwsService['load'] {
  let loaded: Promise<AwsOperations> | undefined;
  return () => (loaded ??= open());
}
