/**
 * The actions that a bucket policy can name, with their resource type and condition keys (Service
 * Authorization Reference, September 2026). It includes actions that Keyspan does not support.
 */
export interface PolicyAction {
  /** in lower case, with the prefix `s3:`, like the keys */
  readonly name: string;
  readonly resource: 'bucket' | 'object';
  /** in addition to the common ones. A key that ends in a slash is followed by a tag's key. */
  readonly keys: readonly string[];
}

const toNames = (words: string): string[] =>
  (words.match(/\S+/g) ?? []).map((word) => `s3:${word.toLowerCase()}`);

const on =
  (resource: PolicyAction['resource']) =>
  (actions: string, keys = ''): PolicyAction[] =>
    toNames(actions).map((name) => ({ name, resource, keys: toNames(keys) }));
const [onBucket, onObject] = [on('bucket'), on('object')];

/** The condition keys that are accepted with every action. */
export const COMMON_KEYS = toNames(`authType ResourceAccount signatureAge signatureversion
  TlsVersion x-amz-content-sha256 BucketTag/ AccessPointNetworkOrigin AccessPointTag/
  DataAccessPointAccount DataAccessPointArn AccessGrantsInstanceArn AccessGrantScope
  AccessGrantsLocationScope`);

const ACL = `x-amz-acl x-amz-grant-full-control x-amz-grant-read x-amz-grant-read-acp
  x-amz-grant-write x-amz-grant-write-acp`;
const ENCRYPTION = `x-amz-server-side-encryption x-amz-server-side-encryption-aws-kms-key-id
  x-amz-server-side-encryption-customer-algorithm`;
const HOLD = 'object-lock-event-hold object-lock-event-hold-duration-days';
const NEW_TAGS = 'RequestObjectTag/ RequestObjectTagKeys';

export const POLICY_ACTIONS: readonly PolicyAction[] = [
  onBucket(`CreateBucketMetadataTableConfiguration DeleteBucket
    DeleteBucketMetadataTableConfiguration
    DeleteBucketPolicy DeleteBucketWebsite GetAccelerateConfiguration GetAnalyticsConfiguration
    GetBucketAbac GetBucketAcl GetBucketCORS GetBucketLocation GetBucketLogging
    GetBucketMetadataTableConfiguration GetBucketNotification GetBucketObjectLockConfiguration
    GetBucketOwnershipControls GetBucketPolicy GetBucketPolicyStatus GetBucketPublicAccessBlock
    GetBucketRequestPayment GetBucketTagging GetBucketVersioning GetBucketWebsite
    GetEncryptionConfiguration GetIntelligentTieringConfiguration GetInventoryConfiguration
    GetLifecycleConfiguration GetMetricsConfiguration GetReplicationConfiguration
    ListBucketMultipartUploads ListTagsForResource PutAccelerateConfiguration
    PutAnalyticsConfiguration PutBucketAbac PutBucketCORS PutBucketLogging PutBucketNotification
    PutBucketObjectLockConfiguration PutBucketOwnershipControls PutBucketPolicy
    PutBucketPublicAccessBlock PutBucketRequestPayment PutBucketTagging PutBucketVersioning
    PutBucketWebsite PutEncryptionConfiguration PutIntelligentTieringConfiguration
    PutLifecycleConfiguration PutMetricsConfiguration TagResource UntagResource
    UpdateBucketMetadataAnnotationTableConfiguration
    UpdateBucketMetadataInventoryTableConfiguration
    UpdateBucketMetadataJournalTableConfiguration`),
  onBucket('PutBucketAcl', ACL),
  onBucket('PutInventoryConfiguration', 'InventoryAccessibleOptionalFields'),
  onBucket('ListBucket ListBucketVersions', 'delimiter max-keys prefix'),
  onBucket(
    'AllowVendedLogDeliveryForResource',
    'deliverySourceArn logType resourceArnBeingAuthorized',
  ),
  onBucket('PauseReplication', 'destinationRegion'),
  onBucket('PutReplicationConfiguration', 'isReplicationPauseRequest'),
  onObject(`AbortMultipartUpload GetObjectLegalHold GetObjectRetention GetObjectTorrent
    GetObjectVersionAnnotationForReplication GetObjectVersionForReplication InitiateReplication
    ListMultipartUploadParts ObjectOwnerOverrideToBucketOwner ReplicateDelete
    ReplicateObjectAnnotation ReplicateTags RestoreObject`),
  onObject('ReplicateObject', `${HOLD} ${ENCRYPTION}`),
  onObject(
    'PutObjectRetention',
    `${HOLD} object-lock-mode object-lock-remaining-retention-days object-lock-retain-until-date`,
  ),
  onObject(
    'BypassGovernanceRetention',
    `${NEW_TAGS} x-amz-copy-source ${ACL} x-amz-metadata-directive ${ENCRYPTION}
    x-amz-storage-class x-amz-website-redirect-location`,
  ),
  onObject(
    `DeleteObjectTagging GetObject GetObjectAcl GetObjectAnnotation GetObjectAttributes
    GetObjectTagging`,
    'ExistingObjectTag/',
  ),
  onObject('PutObjectAcl', `ExistingObjectTag/ ${ACL} x-amz-storage-class`),
  onObject('PutObjectTagging', `ExistingObjectTag/ ${NEW_TAGS}`),
  onObject('PutObjectVersionTagging', `ExistingObjectTag/ ${NEW_TAGS} versionid`),
  onObject('ListObjectAnnotations', 'ExistingObjectTag/ annotation-prefix max-annotation-results'),
  onObject(
    'ListObjectVersionAnnotations',
    'ExistingObjectTag/ annotation-prefix max-annotation-results versionid',
  ),
  onObject(
    `DeleteObjectVersionTagging GetObjectVersion GetObjectVersionAcl GetObjectVersionAnnotation
    GetObjectVersionAttributes GetObjectVersionTagging`,
    'ExistingObjectTag/ versionid',
  ),
  onObject('PutObjectVersionAcl', `ExistingObjectTag/ versionid ${ACL} x-amz-storage-class`),
  onObject(
    'DeleteObjectVersionAnnotation PutObjectVersionAnnotation',
    'ExistingObjectTag/ versionid x-amz-object-if-match',
  ),
  onObject(
    'DeleteObjectAnnotation PutObjectAnnotation',
    'ExistingObjectTag/ x-amz-object-if-match',
  ),
  onObject(
    'UpdateObjectEncryption',
    `ExistingObjectTag/ x-amz-server-side-encryption x-amz-server-side-encryption-aws-kms-key-id`,
  ),
  onObject(
    'PutObject',
    `ObjectCreationOperation ${NEW_TAGS} if-match if-none-match ${HOLD} object-lock-legal-hold
    object-lock-mode object-lock-remaining-retention-days object-lock-retain-until-date
    x-amz-copy-source ${ACL} x-amz-metadata-directive x-amz-object-annotation-directive
    ${ENCRYPTION} x-amz-storage-class x-amz-website-redirect-location`,
  ),
  onObject('DeleteObject', 'if-match'),
  onObject('PutObjectLegalHold', 'object-lock-legal-hold'),
  onObject('DeleteObjectVersion GetObjectVersionTorrent', 'versionid'),
].flat();
