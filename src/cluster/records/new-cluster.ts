import { randomBytes } from 'node:crypto';
import { joinParts, type CommitPart } from '../../core/commit.js';
import {
  newClusterId,
  newEniId,
  newHsmId,
  newMaskingKeyId,
  type ClusterId,
} from '../../core/ids.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import {
  pickZone,
  encodeCluster,
  encodeHsm,
  type ClusterRecord,
  type HsmRecord,
} from './cluster.js';
import { noFreeAddress, unusedEnis, type Block, type Eni } from './eni-addresses.js';
import type { Secrets } from './secrets.js';

/** The users of the default cluster. */
export const USERS = {
  admin: 'admin',
  /** the name under which the admin's pre-activation password is stored */
  preCrypto: 'admin_before_activation',
  appliance: 'app_user',
  cryptoUser: 'crypto_user',
  kms: 'kmsuser',
} as const;

/**
 * The lengths of the passwords that `keyspan credentials` shows. Prefixed with `crypto_user:`, the
 * PIN has 31 characters, the most that OpenSSL's engine reads from a `pin-source` file.
 */
const SHOWN_PASSWORD_CHARS: Readonly<Record<string, number>> = {
  [USERS.admin]: 20,
  [USERS.cryptoUser]: 19,
};

export interface NewCluster {
  readonly account: string;
  readonly region: string;
  readonly hsms: number;
  readonly fips?: boolean | undefined;
  readonly block: Block;
  /** where the HSMs of other clusters listen */
  readonly taken?: readonly Eni[];
  /** simulated time */
  readonly nowMs: number;
}

const awsId = (kind: string): string => `${kind}-${randomBytes(9).toString('hex').slice(0, 17)}`;

/** Creates the records of a cluster and its HSMs in one commit. The HSMs have no tokens yet. */
export async function createCluster(
  store: Store,
  secrets: Secrets,
  wanted: NewCluster,
): Promise<ClusterId> {
  const hsms = newHsms(wanted);
  const [founder] = hsms;
  const { account, region, nowMs } = wanted;
  const record = newClusterRecord({
    account,
    region,
    nowMs,
    vpcId: newVpcId(),
    origin: 'installation',
    state: 'INITIALIZED',
    mode: wanted.fips ? 'FIPS' : 'NON_FIPS',
    subnets: Object.fromEntries(hsms.map(({ az, subnetId }) => [az, subnetId])),
    founder: (founder as HsmRecord).id,
    availability: hsms.length > 1 ? 2 : 1,
  });
  const { id } = record;
  const parts: CommitPart[] = [
    create(KEYSPACE.cluster(id), encodeCluster(record)),
    ...Object.values(USERS).map((user) =>
      secrets.newUserPassword(id, user, SHOWN_PASSWORD_CHARS[user]),
    ),
    ...hsms.map((hsm) => create(KEYSPACE.hsm(id, hsm.id), encodeHsm(hsm))),
    ...hsms.map((hsm) => secrets.newPins(id, hsm.id)),
  ];
  await store.commit(joinParts(...parts));
  return id;
}

/** The state of a cluster before its first HSM. */
const UNFOUNDED = {
  founder: null,
  founded: false,
  availability: 1,
  clusterKey: null,
  certificate: null,
  trustAnchor: null,
  ceremony: null,
};

/** The field values that reset a cluster, so that its next first HSM creates new masking keys. */
export const unfounded = (): typeof UNFOUNDED & Pick<ClusterRecord, 'maskingKeyId'> => ({
  ...UNFOUNDED,
  maskingKeyId: newMaskingKeyId(),
});

/** The fields of a new cluster's record. `nowMs` is simulated time. */
export type NewRecord = Partial<ClusterRecord> &
  Pick<ClusterRecord, 'account' | 'region' | 'vpcId' | 'origin' | 'state'> & {
    readonly nowMs: number;
  };

/** A new cluster's record. */
export function newClusterRecord({ nowMs, ...of }: NewRecord): ClusterRecord {
  return {
    id: newClusterId(),
    subnets: {},
    dueMs: null,
    hsmType: 'hsm2m.medium',
    formerHsmType: null,
    rollbackUntilMs: null,
    mode: 'FIPS',
    networkType: 'IPV4',
    retentionDays: 90,
    createdMs: Math.floor(nowMs),
    epoch: 1,
    adoption: 0,
    family: null,
    sourceBackupId: null,
    restoreFrom: null,
    ...unfounded(),
    ...of,
  };
}

/** Writes a value if the key does not exist yet. */
export const create = (key: string, value: Uint8Array): CommitPart => ({
  compares: [{ key, modRevision: null }],
  writes: [{ op: 'put', key, value }],
});

export const newSubnetId = (): string => awsId('subnet');
export const newVpcId = (): string => awsId('vpc');

function newHsms({ hsms, region, block, taken = [] }: NewCluster): HsmRecord[] {
  const enis = unusedEnis(block, taken);
  const subnets = new Map<string, string>();
  return Array.from({ length: hsms }, (_, index) => {
    const az = pickZone(region, index);
    const subnetId = subnets.get(az) ?? newSubnetId();
    subnets.set(az, subnetId);
    const eni = enis[index];
    if (!eni) throw noFreeAddress();
    return {
      id: newHsmId(),
      az,
      subnetId,
      eniId: newEniId(),
      eniIp: eni.ip,
      eniPort: eni.port,
      serial: null,
      joined: false,
      intent: 'run' as const,
      readyMs: null,
      leaveMs: null,
    };
  });
}
