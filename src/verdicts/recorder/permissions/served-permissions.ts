import { KMS_ACTIONS } from '../../../protocol/aws/kms.js';
import { CLOUDHSM_ACTIONS } from '../../../aws/cloudhsm/cloudhsm.js';
import { EC2_ACTIONS } from '../../../aws/ec2/ec2.js';
import { IAM_ACTIONS } from '../../../aws/iam/iam.js';
import { STS_ACTIONS } from '../../../aws/iam/sts.js';
import { CLOUDTRAIL_ACTIONS } from '../../../aws/logs/cloudtrail.js';
import { LOGS_ACTIONS } from '../../../aws/logs/cloudwatch-logs.js';
import { S3_ACTIONS } from '../../../aws/s3/action-table.js';

const ACTIONS = {
  kms: KMS_ACTIONS,
  cloudhsm: CLOUDHSM_ACTIONS,
  ec2: EC2_ACTIONS,
  iam: IAM_ACTIONS,
  sts: STS_ACTIONS,
  cloudtrail: CLOUDTRAIL_ACTIONS,
  logs: LOGS_ACTIONS,
  s3: S3_ACTIONS,
};

/** Those not named after an action. iam:PassRole is left out: it is mostly for other services. */
const OTHERS = `kms:ReEncryptFrom kms:ReEncryptTo sts:SetSourceIdentity sts:TagSession
  s3:ListAllMyBuckets s3:ListBucket s3:ListBucketVersions s3:ListBucketMultipartUploads
  s3:ListMultipartUploadParts s3:GetEncryptionConfiguration s3:PutEncryptionConfiguration
  s3:GetLifecycleConfiguration s3:PutLifecycleConfiguration s3:GetBucketPublicAccessBlock
  s3:PutBucketPublicAccessBlock s3:GetObjectVersion s3:DeleteObjectVersion s3:GetObjectVersionAcl
  s3:PutObjectVersionAcl s3:GetObjectVersionTagging s3:PutObjectVersionTagging
  s3:DeleteObjectVersionTagging`.split(/\s+/);

/** The permissions whose use Keyspan can see. Importing this loads every service. */
export const SERVED_PERMISSIONS: readonly string[] = [
  ...Object.entries(ACTIONS).flatMap(([service, actions]) =>
    Object.keys(actions).map((name) => `${service}:${name}`),
  ),
  ...OTHERS,
];
