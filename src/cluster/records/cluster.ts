import {
  flag,
  int,
  mapOf,
  named,
  nullable,
  object,
  oneOf,
  optional,
  orElse,
  text,
  type Infer,
} from '../../protocol/schema.js';
import type { BackupId, ClusterId, HsmId, HsmKeyId, MaskingKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { decodeValue, encodeValue } from '../../store/value.js';

/** The records of a cluster and its HSMs in the store. */
const VERSION = 1;
const name = named<string>();
const pem = text({ max: 65_536 });

const ceremony = object({
  csr: pem,
  hsmCertificate: pem,
  awsHardwareCertificate: pem,
  manufacturerHardwareCertificate: pem,
});
/** steady time (`SimulatedTime`), in milliseconds since 1970 */
const moment = nullable(int({ min: 0 }));

const clusterSchema = object({
  v: oneOf(VERSION),
  id: named<ClusterId>(),
  account: name,
  region: name,
  /** created by the installation for KMS, or by a caller of CreateCluster */
  origin: orElse(oneOf('installation', 'caller'), 'installation'),
  /** the current state or step; cluster-states.ts computes the state to show */
  state: oneOf(
    'CREATE_IN_PROGRESS',
    'UNINITIALIZED',
    'INITIALIZE_IN_PROGRESS',
    'INITIALIZED',
    'ACTIVE',
    'MODIFY_IN_PROGRESS',
    'ROLLBACK_IN_PROGRESS',
    'DELETE_IN_PROGRESS',
  ),
  /** the completion time of the step in `state` */
  dueMs: orElse(moment, null),
  hsmType: orElse(text({ max: 32 }), 'hsm2m.medium'),
  /** the previous HSM type, to which the cluster can roll back until `rollbackUntilMs` */
  formerHsmType: orElse(nullable(text({ max: 32 })), null),
  rollbackUntilMs: orElse(moment, null),
  /** the backup from before the migration; a rollback removes this field once it has restored it */
  rollbackBackup: optional(named<BackupId>()),
  /** by HSM id: when that HSM has `hsmType`. Until then it has the other type */
  typeDueMs: optional(mapOf(int({ min: 0 }))),
  mode: orElse(oneOf('FIPS', 'NON_FIPS'), 'FIPS'),
  networkType: orElse(oneOf('IPV4', 'DUALSTACK'), 'IPV4'),
  /** backup retention in days; the fallback is AWS's default */
  retentionDays: orElse(int({ min: 7, max: 379 }), 90),
  /** simulated time, in milliseconds since 1970; null in records from older versions */
  createdMs: orElse(nullable(int({ min: 0 })), null),
  vpcId: name,
  /** present if EC2 knows the cluster's subnets */
  securityGroupId: optional(name),
  /** subnet ids by availability zone */
  subnets: mapOf(name),
  /** starts at 1 and is incremented by each membership change */
  epoch: int({ min: 1 }),
  maskingKeyId: named<MaskingKeyId>(),
  /** the first HSM, which is the only one that creates masking keys; null until it exists */
  founder: nullable(named<HsmId>()),
  /** whether the masking keys exist; once they do, they must never be regenerated */
  founded: flag,
  /** how often an operator has adopted an old copy of the store */
  adoption: orElse(int({ min: 0 }), 0),
  /** how many HSMs must have a new key before it is acknowledged */
  availability: int({ min: 1, max: 2 }),
  /** the HSM key behind the cluster's certificate */
  clusterKey: nullable(named<HsmKeyId>()),
  /** the certificate from the operator's CA, and that CA; PEM */
  certificate: nullable(pem),
  trustAnchor: nullable(pem),
  /** the first cluster of the family; null if that is this cluster */
  family: orElse(nullable(named<ClusterId>()), null),
  /** the backup that CreateCluster restored this cluster from */
  sourceBackupId: orElse(nullable(named<BackupId>()), null),
  /** the backup that the next HSM is restored from, while no HSM has the keys */
  restoreFrom: orElse(nullable(named<BackupId>()), null),
  /** the CSR and certificates for the operator, until the cluster is claimed */
  ceremony: orElse(nullable(ceremony), null),
});
export type ClusterRecord = Omit<Infer<typeof clusterSchema>, 'v'>;

const hsmSchema = object({
  v: oneOf(VERSION),
  id: named<HsmId>(),
  az: name,
  subnetId: name,
  eniId: name,
  /** where the HSM listens */
  eniIp: name,
  eniPort: int({ min: 0 }),
  /** its address in its subnet, which is never dialled; absent if that is simply `eniIp` */
  privateIp: optional(name),
  /** the token's serial number; null until the token is created, which happens only once */
  serial: nullable(name),
  /** whether the HSM has the masking keys */
  joined: flag,
  intent: oneOf('run', 'stop', 'kill', 'pause'),
  /** when the HSM starts to show as ACTIVE; null for as soon as it can serve requests */
  readyMs: orElse(moment, null),
  /** when the HSM will be removed; set by DeleteHsm */
  leaveMs: orElse(moment, null),
  /** why the last attempt to carry out DeleteHsm failed */
  removalRefusal: optional(text({ max: LIMITS.hsm_state_message_max_chars })),
});
export type HsmRecord = Omit<Infer<typeof hsmSchema>, 'v'>;

/** The address that the CloudHSM API shows for an HSM. */
export const getEniIp = ({ privateIp, eniIp }: HsmRecord): string => privateIp ?? eniIp;

/**
 * Returns the id of a cluster's family, which is embedded in masked objects, transcripts and HSMs.
 * Clusters with the same backup history share it, so they can unmask each other's keys.
 */
export const getFamily = ({ id, family }: Pick<ClusterRecord, 'id' | 'family'>): ClusterId =>
  family ?? id;

export const encodeCluster = (record: ClusterRecord): Uint8Array => encodeValue(VERSION, record);
export const decodeCluster = (value: Uint8Array): ClusterRecord =>
  decodeValue(value, clusterSchema);
export const encodeHsm = (record: HsmRecord): Uint8Array => encodeValue(VERSION, record);
export const decodeHsm = (value: Uint8Array): HsmRecord => decodeValue(value, hsmSchema);

/** Distributes HSMs over three availability zones. */
export const pickZone = (region: string, index: number): string =>
  `${region}${'abcdef'[index % 3] ?? 'a'}`;
