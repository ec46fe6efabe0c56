// The statements of the AWS managed policies that Keyspan knows, as AWS publishes them: those for
// Keyspan's own services, and those that configurations attach to the clients of a cluster.

/** @param actions separated by white space */
const allow = (actions: string, more: object = {}): object => ({
  Effect: 'Allow',
  Action: actions.trim().split(/\s+/),
  Resource: '*',
  ...more,
});

const WRITE_LOGS = 'logs:CreateLogGroup logs:CreateLogStream logs:PutLogEvents';
const SSM_AGENT = `
  ssm:DescribeAssociation ssm:GetDeployablePatchSnapshotForInstance ssm:GetDocument
  ssm:DescribeDocument ssm:GetManifest ssm:GetParameters ssm:ListAssociations
  ssm:ListInstanceAssociations ssm:PutInventory ssm:PutComplianceItems
  ssm:PutConfigurePackageResult ssm:UpdateAssociationStatus ssm:UpdateInstanceAssociationStatus
  ssm:UpdateInstanceInformation`;
const SSM_MESSAGES = [
  allow(`ssmmessages:CreateControlChannel ssmmessages:CreateDataChannel
    ssmmessages:OpenControlChannel ssmmessages:OpenDataChannel`),
  allow(`ec2messages:AcknowledgeMessage ec2messages:DeleteMessage ec2messages:FailMessage
    ec2messages:GetEndpoint ec2messages:GetMessages ec2messages:SendReply`),
];
const LINKED_BY_EC2 = [
  'autoscaling.amazonaws.com',
  'ec2scheduled.amazonaws.com',
  'elasticloadbalancing.amazonaws.com',
  'spot.amazonaws.com',
  'spotfleet.amazonaws.com',
  'transitgateway.amazonaws.com',
];

/** By the part of the ARN that follows `policy/`. */
export const AWS_MANAGED_STATEMENTS: Readonly<Record<string, readonly object[]>> = {
  AdministratorAccess: [allow('*')],
  PowerUserAccess: [
    { Effect: 'Allow', NotAction: ['iam:*', 'organizations:*', 'account:*'], Resource: '*' },
    allow(`account:GetAccountInformation account:GetGovCloudAccountInformation
      account:GetPrimaryEmail account:ListRegions iam:CreateServiceLinkedRole
      iam:DeleteServiceLinkedRole iam:ListRoles organizations:DescribeEffectivePolicy
      organizations:DescribeOrganization`),
  ],
  IAMFullAccess: [
    allow(`iam:* organizations:DescribeAccount organizations:DescribeOrganization
      organizations:DescribeOrganizationalUnit organizations:DescribePolicy
      organizations:ListChildren organizations:ListParents organizations:ListPoliciesForTarget
      organizations:ListRoots organizations:ListPolicies organizations:ListTargetsForPolicy`),
  ],
  IAMReadOnlyAccess: [
    allow(`iam:GenerateCredentialReport iam:GenerateServiceLastAccessedDetails iam:Get* iam:List*
      iam:SimulateCustomPolicy iam:SimulatePrincipalPolicy`),
  ],

  AWSCloudHSMFullAccess: [allow('cloudhsm:*')],
  AWSCloudHSMReadOnlyAccess: [allow('cloudhsm:Get* cloudhsm:List* cloudhsm:Describe*')],
  'service-role/AWSCloudHSMRole': [
    allow(`ec2:CreateNetworkInterface ec2:CreateTags ec2:DeleteNetworkInterface
      ec2:DescribeNetworkInterfaceAttribute ec2:DescribeNetworkInterfaces ec2:DescribeSubnets
      ec2:DescribeVpcs ec2:DetachNetworkInterface`),
  ],
  'aws-service-role/CloudHSMServiceRolePolicy': [
    allow(`${WRITE_LOGS} logs:DescribeLogStreams`, { Resource: ['arn:aws:logs:*:*:*'] }),
  ],

  AWSKeyManagementServicePowerUser: [
    allow(`kms:CreateAlias kms:CreateKey kms:DeleteAlias kms:Describe* kms:GenerateRandom kms:Get*
      kms:List* kms:TagResource kms:UntagResource iam:ListGroups iam:ListRoles iam:ListUsers`),
  ],
  'aws-service-role/AWSKeyManagementServiceCustomKeyStoresServiceRolePolicy': [
    allow(`cloudhsm:Describe* ec2:CreateNetworkInterface ec2:AuthorizeSecurityGroupIngress
      ec2:CreateSecurityGroup ec2:DescribeSecurityGroups ec2:RevokeSecurityGroupEgress
      ec2:DeleteSecurityGroup ec2:DescribeVpcs ec2:DescribeNetworkAcls
      ec2:DescribeNetworkInterfaces`),
  ],

  AmazonEC2FullAccess: [
    allow('ec2:*'),
    allow('elasticloadbalancing:*'),
    allow('cloudwatch:*'),
    allow('autoscaling:*'),
    allow('iam:CreateServiceLinkedRole', {
      Condition: { StringEquals: { 'iam:AWSServiceName': LINKED_BY_EC2 } },
    }),
  ],
  AmazonEC2ReadOnlyAccess: [
    allow('ec2:Describe* ec2:Get*', { Sid: 'EC2' }),
    allow('elasticloadbalancing:Describe*', { Sid: 'ELB' }),
    allow('cloudwatch:ListMetrics cloudwatch:GetMetricStatistics cloudwatch:Describe*', {
      Sid: 'Cloudwatch',
    }),
    allow('autoscaling:Describe*', { Sid: 'Autoscaling' }),
  ],
  AmazonS3FullAccess: [allow('s3:* s3-object-lambda:*')],
  AmazonS3ReadOnlyAccess: [
    allow('s3:Get* s3:List* s3:Describe* s3-object-lambda:Get* s3-object-lambda:List*'),
  ],

  AmazonSSMManagedInstanceCore: [allow(`${SSM_AGENT} ssm:GetParameter`), ...SSM_MESSAGES],
  'service-role/AmazonEC2RoleforSSM': [
    allow(SSM_AGENT),
    ...SSM_MESSAGES,
    allow('cloudwatch:PutMetricData'),
    allow('ec2:DescribeInstanceStatus'),
    allow('ds:CreateComputer ds:DescribeDirectories'),
    allow(`${WRITE_LOGS} logs:DescribeLogGroups logs:DescribeLogStreams`),
    allow(`s3:GetBucketLocation s3:PutObject s3:GetObject s3:GetEncryptionConfiguration
      s3:AbortMultipartUpload s3:ListMultipartUploadParts s3:ListBucket
      s3:ListBucketMultipartUploads`),
  ],
  CloudWatchAgentServerPolicy: [
    allow(
      `cloudwatch:PutMetricData ec2:DescribeVolumes ec2:DescribeTags ${WRITE_LOGS}
      logs:PutRetentionPolicy logs:DescribeLogStreams logs:DescribeLogGroups xray:PutTraceSegments
      xray:PutTelemetryRecords xray:GetSamplingRules xray:GetSamplingTargets
      xray:GetSamplingStatisticSummaries`,
      { Sid: 'CWACloudWatchServerPermissions' },
    ),
    allow('ssm:GetParameter', {
      Sid: 'CWASSMServerPermissions',
      Resource: 'arn:aws:ssm:*:*:parameter/AmazonCloudWatch-*',
    }),
  ],
  'service-role/AWSLambdaBasicExecutionRole': [allow(WRITE_LOGS)],
  'service-role/AWSLambdaVPCAccessExecutionRole': [
    allow(
      `${WRITE_LOGS} ec2:CreateNetworkInterface ec2:DescribeNetworkInterfaces ec2:DescribeSubnets
      ec2:DeleteNetworkInterface ec2:AssignPrivateIpAddresses ec2:UnassignPrivateIpAddresses`,
      { Sid: 'AWSLambdaVPCAccessExecutionPermissions' },
    ),
  ],
};
