// The operations that no table has, each with the reason.

export interface Exemption {
  /** `GROUP:NAME` */
  readonly names: readonly string[];
  readonly reason: string;
}

/** @param names separated by white space */
const exempt = (group: string, names: string, reason: string): Exemption => ({
  names: names
    .trim()
    .split(/\s+/)
    .map((name) => `${group}:${name}`),
  reason,
});

/** They change nothing that another operation reads or changes. */
export const WITHOUT_CONFLICT = [
  exempt(
    'operator',
    `Version Status Credentials ClusterCertificates CertificateList StartSettings AuditHead
    RecordRead OwnRecordRead TestRefusals AwsRefusals MachineAudit ClusterEndpoints PendingWork
    BackupShow CiphertextLocate PrincipalShow ClusterEvidence ClusterReview XksCredentialList
    TokenDefault Pkcs11Refusals SnapshotList SecretCompare TestRequests`,
    'only reports the state',
  ),
  exempt('operator', 'BackupExport HomeCopy', 'writes only to the path that its caller has chosen'),
  exempt('operator', 'SignClusterCsr', 'returns a certificate, and leaves the cluster as it is'),
  exempt('operator', 'IssueCredentials', 'returns a sealed token, and stores no session'),
  exempt('sts', 'AssumeRole', 'returns a sealed token, and stores no session'),
  exempt('s3', 'PutBucketAcl PutObjectAcl', 'accepts only the private ACL, and stores nothing'),
  exempt('websocket', 'Subscribe', 'changes only which events its own connection gets'),
  exempt(
    'operator',
    `RecordStart RecordFinish OwnRecordReset Pkcs11Trace LenienciesTake TestWarn
    TestAccount TestDefaultAccount TestPhase TestAttempt`,
    'changes only what the daemon notes about requests, in its memory',
  ),
  exempt(
    'operator',
    'TurnTake TurnKeep TurnEnd TurnList',
    'is how commands take turns; test/cli/turns.slow.test.ts pairs those commands',
  ),
  exempt('operator', 'ProxyHealthCheck', "asks for a proxy's health, which only reports show"),
  exempt(
    'job',
    'aws/external-stores/proxy-monitor.ts',
    "asks for a proxy's health, which only reports show",
  ),
  exempt('job', 'websocket/websocket.ts', 'pings the connections, and closes those that are dead'),
  exempt('operator', 'KmsCall LoadStart LoadStop', "only sends KMS's own actions, or stops that"),
  exempt('job', 'operator/load-generator.ts', 'only sends Encrypt or GenerateRandom'),
  exempt('clean-up', 'hsm/token/softhsm.ts', 'removes nothing'),
  exempt(
    'clean-up',
    `cluster/backups/backups.ts daemon/s3/s3-service.ts daemon/home/installation.ts
    machines/joining/taken-files.ts machines/joining/shared-directory.ts daemon/machines/join.ts
    store/sqlite/kept-copies.ts`,
    'runs while a daemon starts or stops, or a store moves, when no request is served',
  ),
  exempt(
    'clean-up',
    'installation/ephemeral-installation.ts',
    'removes only the homes of processes that have ended',
  ),
  exempt(
    'clean-up',
    'home/certificate-folders.ts',
    'removes only certificates that their holder can no longer use, which no request reads',
  ),
];

/** They make their change through the same function as these operations, which tables have. */
export const REPRESENTED: readonly (Exemption & { readonly by: readonly string[] })[] = [
  {
    ...exempt(
      'iam',
      `CreateUser UpdateUser DeleteLoginProfile CreateGroup UpdateGroup DeleteGroup
      AddUserToGroup RemoveUserFromGroup CreateRole DeleteRole UpdateAssumeRolePolicy UpdateRole
      UpdateRoleDescription CreateServiceLinkedRole DeleteServiceLinkedRole PutUserPolicy
      DeleteUserPolicy PutGroupPolicy DeleteGroupPolicy PutRolePolicy DeleteRolePolicy
      DetachUserPolicy AttachGroupPolicy DetachGroupPolicy AttachRolePolicy DetachRolePolicy
      PutUserPermissionsBoundary DeleteUserPermissionsBoundary PutRolePermissionsBoundary
      DeleteRolePermissionsBoundary TagUser UntagUser TagRole UntagRole CreatePolicy
      CreatePolicyVersion DeletePolicyVersion SetDefaultPolicyVersion TagPolicy UntagPolicy
      CreateInstanceProfile AddRoleToInstanceProfile RemoveRoleFromInstanceProfile
      DeleteInstanceProfile TagInstanceProfile UntagInstanceProfile UpdateAccessKey
      DeleteAccessKey`,
      'decides and commits inside Directory.change, which runs one change of IAM at a time',
    ),
    by: ['iam:DeleteUser', 'iam:CreateAccessKey', 'iam:AttachUserPolicy', 'iam:DeletePolicy'],
  },
  {
    ...exempt(
      'ec2',
      `CreateNetworkAcl DeleteNetworkAcl ReplaceNetworkAclAssociation
      CreateNetworkAclEntry ReplaceNetworkAclEntry DeleteNetworkAclEntry
      ModifyVpcEndpointServicePermissions AcceptVpcEndpointConnections RejectVpcEndpointConnections
      CreateDefaultSubnet CreateDefaultVpc AllocateAddress ReleaseAddress DisassociateAddress
      CreateVpcEndpoint ModifyVpcEndpoint DeleteVpcEndpoints CreateSecurityGroup DeleteSecurityGroup
      CreateNetworkInterface DeleteNetworkInterface ModifyNetworkInterfaceAttribute
      CreateInternetGateway DeleteInternetGateway AttachInternetGateway DetachInternetGateway
      CreateNatGateway DeleteNatGateway CreateRoute ReplaceRoute DeleteRoute CreateRouteTable
      DeleteRouteTable AssociateRouteTable DisassociateRouteTable ReplaceRouteTableAssociation
      AuthorizeSecurityGroupIngress AuthorizeSecurityGroupEgress RevokeSecurityGroupIngress
      RevokeSecurityGroupEgress UpdateSecurityGroupRuleDescriptionsIngress
      UpdateSecurityGroupRuleDescriptionsEgress ModifySecurityGroupRules
      CreateVpcEndpointServiceConfiguration ModifyVpcEndpointServiceConfiguration
      StartVpcEndpointServicePrivateDnsVerification DeleteVpcEndpointServiceConfigurations
      DeleteSubnet ModifySubnetAttribute CreateTags DeleteTags CreateVpc ModifyVpcAttribute
      AssociateVpcCidrBlock DisassociateVpcCidrBlock`,
      'is a synchronous function inside Networks.change, which runs one change at a time',
    ),
    by: ['ec2:CreateSubnet', 'ec2:DeleteVpc'],
  },
  {
    ...exempt(
      's3',
      `PutBucketEncryption DeleteBucketEncryption PutBucketPolicy DeleteBucketPolicy
      PutBucketLifecycleConfiguration DeleteBucketLifecycle PutBucketCors DeleteBucketCors
      PutBucketLogging PutPublicAccessBlock DeletePublicAccessBlock PutBucketOwnershipControls
      DeleteBucketOwnershipControls DeleteBucketTagging PutBucketAbac TagResource UntagResource`,
      "replaces fields of the bucket's record with BucketRecords.update",
    ),
    by: ['s3:PutBucketVersioning', 's3:PutBucketTagging'],
  },
  {
    ...exempt(
      'logs',
      `CreateLogGroup DeleteRetentionPolicy AssociateKmsKey DisassociateKmsKey
      TagResource UntagResource TagLogGroup UntagLogGroup`,
      "is a synchronous function inside changeRecord, which rewrites the group's one record",
    ),
    by: ['logs:DeleteLogGroup', 'logs:PutRetentionPolicy'],
  },
  {
    ...exempt(
      'job',
      'cluster/control-plane/backup-jobs.ts',
      'takes a backup as BackupCreate does, and then runs the purge',
    ),
    by: ['operator:BackupCreate', 'clean-up:cluster/control-plane/backup-purge.ts'],
  },
  {
    ...exempt(
      'clean-up',
      'cluster/keys/copy-discarder.ts',
      "is the second half of a key's deletion",
    ),
    by: ['websocket:KeyDelete'],
  },
  {
    ...exempt('clean-up', 'cluster/repair/membership.ts', "is the last step of an HSM's removal"),
    by: ['operator:HsmRemove'],
  },
];

/** No serial order describes them, or the holding daemon cannot run them. */
export const OUT_OF_REACH = [
  exempt(
    'operator',
    'HsmStop HsmKill HsmCrash HsmPause HsmResume HsmStart HsmWipe Shutdown',
    'ends or starts a process, which is meant to interrupt requests; test/faults does that',
  ),
  exempt(
    'operator',
    'FaultAdd FaultRemove FaultClear',
    'is meant to change how requests under way end',
  ),
  exempt('websocket', 'AddFault ClearFaults', 'is meant to change how requests under way end'),
  exempt(
    'job',
    'cluster/supervision/channel.ts cluster/supervision/regular-checks.ts',
    'acts only on an HSM that hangs or has died; test/faults causes that',
  ),
  exempt(
    'operator',
    'MachineInvite MachineRemove',
    'needs etcd, and the holding daemon has SQLite',
  ),
  exempt('clean-up', 'store/etcd', 'needs etcd, and the holding daemon has SQLite'),
  exempt(
    'job',
    'cluster/supervision/direct-permits.ts',
    "extends the permits for direct use of HSMs, which the scenes' clients do not request",
  ),
  exempt(
    'clean-up',
    'hsm/state hsm/token/removal',
    "runs inside an HSM's process, where no point can be held",
  ),
  exempt(
    'operator',
    'ConsoleOpen ConsoleClose AwsListen',
    'opens or closes a port, which is not a point that can be held',
  ),
  exempt(
    'operator',
    'Seed TestUndo',
    'is a series of ordinary requests, and does not promise to be atomic',
  ),
];

/** They can conflict, and no test pairs them. The reason says what a table needs. */
export const UNTESTED = [
  exempt('cloudhsm', 'InitializeCluster', 'needs a new cluster with an HSM for each trial'),
  exempt('websocket', 'ClusterActivate', 'needs a new cluster with an HSM for each trial'),
  exempt('operator', 'AdminPasswordCreate', 'needs a new cluster with an HSM for each trial'),
  exempt('operator', 'HsmReplace', 'needs a scene that survives the loss of its first HSM'),
  exempt('websocket', 'UserReplicate KeyReplicate', 'needs two clusters of one family'),
  exempt('websocket', 'MtlsSetEnforcement', 'needs a connection with a client certificate'),
  exempt(
    'websocket',
    'UserChangeMfa UserChangeQuorum',
    "needs signed tokens, and an observation of a user's public keys",
  ),
  exempt('operator', 'BackupImport', 'needs an observation of several imports of one backup'),
  exempt('operator', 'TokenImport', "needs an observation of a token's objects"),
  exempt('operator', 'CertificateAdd', 'needs a certificate that the store does not list'),
  exempt('operator', 'RoleStart RoleKey KitKey IssueRoleCertificate', 'needs a record with a role'),
  exempt(
    'operator',
    'TestBegin TestClaim TestAbandon TestEnd',
    'needs test workers, and an observation of their turns',
  ),
  exempt(
    'operator',
    `StoreAdopt ClusterCheck ClusterDiscardUnknown ClusterRecoverLost
    ClusterRecoverHsms ClusterDiscardLost`,
    'needs damaged tokens or an old store for each trial',
  ),
  exempt('job', 'cluster/repair/upkeep.ts', 'needs damaged tokens for each trial'),
  exempt(
    'clean-up',
    'cluster/repair/key-copier.ts cluster/repair/token-repair.ts',
    'needs damaged tokens for each trial',
  ),
  exempt('clean-up', 'cluster/control-plane/backup-jobs.ts', 'needs a backup that fails'),
  exempt(
    'job',
    'daemon/kms/completed-requests.ts',
    'needs a way to start the sweep, which runs on real time',
  ),
];
