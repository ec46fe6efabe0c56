// All tables except those of PKCS #11, by their scenes.
import { AccountScene } from './account-scene.js';
import { BACKUP_TABLES, BackupScene } from './tables/backups.js';
import { CLOUDHSM_STORE_TABLES, CloudHsmScene } from './tables/cloudhsm-key-stores.js';
import { CLUSTER_TABLES, ClusterScene } from './tables/clusters.js';
import { EXTERNAL_STORE_TABLES, ExternalScene } from './tables/external-key-stores.js';
import { IAM_EC2_AND_LOG_TABLES } from './tables/iam-ec2-and-logs.js';
import { KMS_TABLES } from './tables/kms.js';
import { MEMBER_TABLES } from './tables/members.js';
import { OPERATOR_TABLES } from './tables/operator.js';
import { S3_TABLES } from './tables/s3.js';
import { SNAPSHOT_TABLES } from './tables/snapshots.js';
import { USER_KEY_TABLES } from './tables/user-keys.js';
import { USER_TABLES } from './tables/users.js';
import { UserScene } from './user-scene.js';

export const SUITES = {
  services: {
    name: 'services',
    open: () => AccountScene.open(),
    tables: [...KMS_TABLES, ...S3_TABLES, ...IAM_EC2_AND_LOG_TABLES, ...OPERATOR_TABLES],
  },
  users: {
    name: 'HSM users',
    open: () => UserScene.open(),
    tables: [...USER_TABLES, ...USER_KEY_TABLES, ...SNAPSHOT_TABLES, ...MEMBER_TABLES],
  },
  clusters: { name: 'clusters', open: () => ClusterScene.open(), tables: CLUSTER_TABLES },
  backups: { name: 'backups', open: () => BackupScene.open(), tables: BACKUP_TABLES },
  cloudhsmStores: {
    name: 'CloudHSM key stores',
    open: () => CloudHsmScene.open(),
    tables: CLOUDHSM_STORE_TABLES,
  },
  externalStores: {
    name: 'external key stores',
    open: () => ExternalScene.open(),
    tables: EXTERNAL_STORE_TABLES,
  },
};
