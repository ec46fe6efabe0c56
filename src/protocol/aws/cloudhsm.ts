import {
  BOOLEAN,
  list,
  map,
  oneOf,
  pattern,
  required,
  string,
  structure,
  TIMESTAMP,
  unanchored,
  type ResultOf,
} from './shapes.js';

/** CloudHSM V2 API, Cluster$State. */
export const CLUSTER_STATES = [
  'CREATE_IN_PROGRESS',
  'UNINITIALIZED',
  'INITIALIZE_IN_PROGRESS',
  'INITIALIZED',
  'ACTIVE',
  'UPDATE_IN_PROGRESS',
  'MODIFY_IN_PROGRESS',
  'ROLLBACK_IN_PROGRESS',
  'PENDING_ROLLBACK',
  'DELETE_IN_PROGRESS',
  'DELETED',
  'DEGRADED',
] as const;

/** CloudHSM V2 API, Hsm$State. */
export const HSM_STATES = [
  'CREATE_IN_PROGRESS',
  'ACTIVE',
  'DEGRADED',
  'DELETE_IN_PROGRESS',
  'DELETED',
] as const;

/** CloudHSM V2 API, Backup$BackupState. */
export const BACKUP_STATES = [
  'CREATE_IN_PROGRESS',
  'READY',
  'DELETED',
  'PENDING_DELETION',
] as const;

const id = (kind: string): ReturnType<typeof string> =>
  string({ pattern: pattern(`${kind}-[2-7a-zA-Z]{11,16}`) });
const PARTITION = 'arn:aws(-(us-gov))?:cloudhsm:';
const ARN_REGION =
  '([a-z]{2}(-(gov|isob|iso))?-(east|west|north|south|central){1,2}-[0-9]{1}):[0-9]{12}:';
const REGION_TEXT = '[a-z]{2}(-(gov))?-(east|west|north|south|central){1,2}-\\d';
const TAG_TEXT = '^([\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]*)$';

export const CLUSTER_ID = id('cluster');
export const HSM_ID = id('hsm');
export const BACKUP_ID = id('backup');
export const RESOURCE_ID = id('(?:cluster|backup)');
export const BACKUP_ARN = string({
  pattern: pattern(`^(${PARTITION}${ARN_REGION}backup/)?backup-[2-7a-zA-Z]{11,16}`),
});
export const CLOUDHSM_ARN = string({
  pattern: pattern(
    `${PARTITION}${ARN_REGION}(backup/backup|cluster/cluster|hsm/hsm)-[2-7a-zA-Z]{11,16}`,
  ),
});
export const HSM_TYPE = string({ max: 32, pattern: pattern('((p|)hsm[0-9][a-z.]*\\.[a-zA-Z]+)') });
export const MODE = oneOf('FIPS', 'NON_FIPS');
export const NETWORK_TYPE = oneOf('IPV4', 'DUALSTACK');
export const EXTERNAL_AZ = string({ pattern: pattern(`${REGION_TEXT}[a-z]`) });
export const REGION = string({ pattern: pattern(REGION_TEXT) });
export const SUBNET_ID = string({ pattern: pattern('subnet-[0-9a-fA-F]{8,17}') });
export const ENI_ID = string({ pattern: pattern('eni-[0-9a-fA-F]{8,17}') });
export const IP_ADDRESS = string({ pattern: pattern('\\d{1,3}\\.\\d{1,3}\\.\\d{1,3}\\.\\d{1,3}') });
// `+-/` is a range, which also matches comma, dot and hyphen
export const CERT = string({ max: 20_000, pattern: pattern('[a-zA-Z0-9+-/=\\s]*') });
export const STATE_MESSAGE = string({ max: 300, pattern: pattern('.*') });
export const NEXT_TOKEN = string({ max: 256, pattern: pattern('.*') });
export const RESOURCE_POLICY = string({ min: 1, max: 20_000 });
const TAG_KEY = string({ min: 1, max: 128, pattern: pattern(TAG_TEXT) });
const TAG_VALUE = string({ min: 0, max: 256, pattern: pattern(TAG_TEXT) });
export const TAG_LIST = list(structure({ Key: required(TAG_KEY), Value: required(TAG_VALUE) }), {
  min: 1,
  max: 50,
});
/** results may have an empty list, although AWS's model requires an item */
export const RESULT_TAGS = list(TAG_LIST.of, { max: 50 });
export const TAG_KEYS = list(TAG_KEY, { min: 1, max: 50 });
export const RETENTION = structure({
  Type: oneOf('DAYS'),
  Value: string({ min: 1, max: 3, pattern: pattern('[0-9]+') }),
});
export const FILTERS = map(string({ pattern: pattern('[a-zA-Z0-9_-]+') }), list(string()), {
  max: 30,
});

const CERTIFICATES = structure({
  ClusterCsr: CERT,
  HsmCertificate: CERT,
  AwsHardwareCertificate: CERT,
  ManufacturerHardwareCertificate: CERT,
  ClusterCertificate: CERT,
});

export const HSM = structure({
  AvailabilityZone: EXTERNAL_AZ,
  ClusterId: CLUSTER_ID,
  SubnetId: SUBNET_ID,
  EniId: ENI_ID,
  EniIp: IP_ADDRESS,
  EniIpV6: string({ max: 100 }),
  HsmId: required(HSM_ID),
  HsmType: HSM_TYPE,
  State: oneOf(...HSM_STATES),
  StateMessage: string(),
});

export const CLUSTER = structure({
  BackupPolicy: oneOf('DEFAULT'),
  BackupRetentionPolicy: RETENTION,
  Certificates: CERTIFICATES,
  ClusterId: CLUSTER_ID,
  CreateTimestamp: TIMESTAMP,
  Hsms: list(HSM),
  HsmType: HSM_TYPE,
  HsmTypeRollbackExpiration: TIMESTAMP,
  Mode: MODE,
  NetworkType: NETWORK_TYPE,
  PreCoPassword: string({ min: 7, max: 32 }),
  SecurityGroup: string({ pattern: pattern('sg-[0-9a-fA-F]{8,17}') }),
  SourceBackupId: BACKUP_ID,
  State: oneOf(...CLUSTER_STATES),
  StateMessage: STATE_MESSAGE,
  SubnetMapping: map(EXTERNAL_AZ, SUBNET_ID),
  TagList: RESULT_TAGS,
  VpcId: string({ pattern: unanchored('vpc-[0-9a-fA-F]') }),
});

export const BACKUP = structure({
  BackupId: required(BACKUP_ID),
  BackupArn: BACKUP_ARN,
  BackupState: oneOf(...BACKUP_STATES),
  ClusterId: CLUSTER_ID,
  CreateTimestamp: TIMESTAMP,
  CopyTimestamp: TIMESTAMP,
  NeverExpires: BOOLEAN,
  SourceRegion: REGION,
  SourceBackup: BACKUP_ID,
  SourceCluster: CLUSTER_ID,
  DeleteTimestamp: TIMESTAMP,
  TagList: RESULT_TAGS,
  HsmType: HSM_TYPE,
  Mode: MODE,
});

export type CloudHsmCluster = ResultOf<typeof CLUSTER>;
export type CloudHsmHsm = ResultOf<typeof HSM>;
export type CloudHsmBackup = ResultOf<typeof BACKUP>;
export type CloudHsmCertificates = ResultOf<typeof CERTIFICATES>;
