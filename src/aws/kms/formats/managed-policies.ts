// The key policies of AWS managed keys. Each one is what GetKeyPolicy returned in us-east-1 in 2024
// or 2025, as recorded in reference_key_policies/NAME.json of
// https://github.com/FogSecurity/aws-managed-kms-keys. Do not add a service without a recording.
import { rootArn } from '../../../core/arn.js';
import { formatPolicy, type JsonObject } from './policy-text.js';

interface Place {
  readonly account: string;
  readonly region: string;
}

/** A statement, for the key of one account and region. */
type Statement = (place: Place) => JsonObject;

export interface ManagedService {
  /** its alias, without `alias/aws/` */
  readonly name: string;
  /** its name in the key's description */
  readonly title: string;
  /** what that description says the key protects; by default `data` */
  readonly contents?: string;
  /** its names in kms:ViaService, before the region; by default `name` */
  readonly via?: readonly string[];
  readonly policyId: string;
  readonly statements: readonly Statement[];
}

const CRYPTOGRAPHY = ['kms:Encrypt', 'kms:Decrypt', 'kms:ReEncrypt*', 'kms:GenerateDataKey*'];
const USE = [...CRYPTOGRAPHY, 'kms:DescribeKey'];
const USE_AND_GRANT = [...CRYPTOGRAPHY, 'kms:CreateGrant', 'kms:DescribeKey'];
const GRANT_AND_LIST = ['kms:CreateGrant', 'kms:ListGrants', 'kms:DescribeKey'];
const READ = ['kms:Describe*', 'kms:Get*', 'kms:List*'];
const READ_AND_REVOKE = [...READ, 'kms:RevokeGrant'];
const EVERYONE = { AWS: '*' };

type Actions = string | readonly string[];
type Conditions = (place: Place) => JsonObject;

const allow = (Sid: string, Principal: JsonObject, Action: Actions): JsonObject => ({
  Sid,
  Effect: 'Allow',
  Principal,
  Action,
  Resource: '*',
});

const allowEveryone =
  (sid: string, actions: Actions, conditions: Conditions): Statement =>
  (place) => ({ ...allow(sid, EVERYONE, actions), Condition: conditions(place) });

const via =
  (service: string): Conditions =>
  ({ account, region }) => ({
    StringEquals: {
      'kms:CallerAccount': account,
      'kms:ViaService': `${service}.${region}.amazonaws.com`,
    },
  });

const viaAnyRegion =
  (service: string): Conditions =>
  ({ account }) => ({
    StringEquals: { 'kms:CallerAccount': account },
    StringLike: { 'kms:ViaService': `${service}.*.amazonaws.com` },
  });

const FOR_PRINCIPALS = 'for all principals in the account that are authorized to use';

const allowThrough = (title: string, actions: Actions, conditions: Conditions): Statement =>
  allowEveryone(`Allow access through ${title} ${FOR_PRINCIPALS} ${title}`, actions, conditions);

const allowAccount =
  (actions: Actions): Statement =>
  ({ account }) =>
    allow('Allow direct access to key metadata to the account', { AWS: rootArn(account) }, actions);

const allowServiceToRead =
  (sid: string, service: string): Statement =>
  () =>
    allow(sid, { Service: `${service}.amazonaws.com` }, READ);

const allowAcmGrant = (sid: string, operations: Actions): Statement =>
  allowEveryone(sid, 'kms:CreateGrant', (place) => ({
    ...via('acm')(place),
    'ForAllValues:StringEquals': { 'kms:GrantOperations': operations },
    Bool: { 'kms:GrantIsForAWSResource': 'true' },
  }));

/** Unlike the other policies, this one lets nobody read the key's tags or its rotation status. */
const ACM_STATEMENTS: readonly Statement[] = [
  allowAcmGrant('Allow creation of decryption grants', 'Decrypt'),
  allowAcmGrant('Allow creation of encryption grant', ['Encrypt', 'ReEncryptFrom', 'ReEncryptTo']),
  allowEveryone(
    'Allowed operations for the key owner',
    ['kms:DescribeKey', 'kms:ListGrants', 'kms:RevokeGrant', 'kms:GetKeyPolicy'],
    ({ account }) => ({ StringEquals: { 'kms:CallerAccount': account } }),
  ),
  () => ({
    Sid: 'Deny re-encryption to any other key',
    Effect: 'Deny',
    Principal: EVERYONE,
    Action: 'kms:ReEncrypt*',
    Resource: '*',
    Condition: { Bool: { 'kms:ReEncryptOnSameKey': 'false' } },
  }),
  allowEveryone('Allow decrypt', 'kms:Decrypt', via('acm')),
];

const allowSnsArchive: Statement = ({ account, region }) => ({
  ...allow(
    'Allow SNS to decrypt archived messages',
    { Service: 'sns.amazonaws.com' },
    'kms:Decrypt',
  ),
  Condition: {
    StringEquals: { 'aws:SourceAccount': account },
    ArnLike: { 'aws:SourceArn': `arn:*:sns:${region}:${account}:*` },
  },
});

export const MANAGED_SERVICES: readonly ManagedService[] = [
  { name: 'acm', title: 'ACM', policyId: 'auto-acm-4', statements: ACM_STATEMENTS },
  {
    name: 'backup',
    title: 'Backup',
    policyId: 'auto-backup-1',
    statements: [
      allowEveryone(
        `Allow access through Backup ${FOR_PRINCIPALS} Backup Storage`,
        ['kms:CreateGrant', 'kms:Decrypt', 'kms:GenerateDataKey*'],
        via('backup'),
      ),
      allowAccount(READ_AND_REVOKE),
    ],
  },
  {
    name: 'dynamodb',
    title: 'DynamoDB',
    policyId: 'auto-dynamodb-3',
    statements: [
      allowThrough('Amazon DynamoDB', USE_AND_GRANT, viaAnyRegion('dynamodb')),
      allowAccount(READ_AND_REVOKE),
      allowServiceToRead('Allow DynamoDB to directly describe the key', 'dynamodb'),
    ],
  },
  {
    name: 'ebs',
    title: 'EBS',
    via: ['ec2'],
    policyId: 'auto-ebs-2',
    statements: [allowThrough('EBS', USE_AND_GRANT, via('ec2')), allowAccount(READ_AND_REVOKE)],
  },
  {
    name: 'elasticfilesystem',
    title: 'EFS',
    policyId: 'auto-elasticfilesystem-1',
    statements: [
      allowEveryone(
        `Allow access to EFS ${FOR_PRINCIPALS} EFS`,
        USE_AND_GRANT,
        via('elasticfilesystem'),
      ),
      allowAccount(READ_AND_REVOKE),
    ],
  },
  {
    name: 'es',
    title: 'Elasticsearch',
    policyId: 'auto-es-2',
    statements: [
      allowThrough('OpenSearch Service', USE_AND_GRANT, via('es')),
      allowAccount(READ_AND_REVOKE),
      allowServiceToRead('Allow OpenSearch service principals to describe the key directly', 'es'),
    ],
  },
  {
    name: 'fsx',
    title: 'FSx',
    policyId: 'auto-fsx-1',
    statements: [
      allowThrough('FSx', [...CRYPTOGRAPHY, ...GRANT_AND_LIST], via('fsx')),
      allowAccount(READ_AND_REVOKE),
    ],
  },
  {
    name: 'glue',
    title: 'Glue',
    policyId: 'auto-glue-1',
    statements: [allowThrough('Glue', USE_AND_GRANT, via('glue')), allowAccount(READ_AND_REVOKE)],
  },
  {
    name: 'kinesis',
    title: 'Kinesis',
    policyId: 'auto-kinesis-1',
    statements: [allowThrough('Amazon Kinesis', USE, via('kinesis')), allowAccount(READ)],
  },
  {
    name: 'lambda',
    title: 'Lambda',
    policyId: 'auto-awslambda',
    statements: [
      allowThrough('AWS Lambda', USE_AND_GRANT, via('lambda')),
      allowAccount(READ_AND_REVOKE),
    ],
  },
  {
    name: 'rds',
    title: 'RDS',
    policyId: 'auto-rds-2',
    statements: [
      allowThrough('RDS', [...CRYPTOGRAPHY, ...GRANT_AND_LIST], via('rds')),
      allowAccount(READ_AND_REVOKE),
    ],
  },
  {
    name: 'redshift',
    title: 'Redshift',
    via: ['redshift', 'redshift-serverless'],
    policyId: 'auto-redshift-3',
    statements: [
      allowThrough('RedShift', USE_AND_GRANT, via('redshift')),
      allowThrough('RedShift-Serverless', USE_AND_GRANT, via('redshift-serverless')),
      allowAccount(READ_AND_REVOKE),
    ],
  },
  {
    name: 's3',
    title: 'S3',
    contents: 'objects',
    policyId: 'auto-s3-2',
    statements: [allowThrough('S3', USE, via('s3')), allowAccount(READ)],
  },
  {
    name: 'secretsmanager',
    title: 'Secrets Manager',
    policyId: 'auto-secretsmanager-2',
    statements: [
      allowThrough(
        'AWS Secrets Manager',
        ['kms:Encrypt', 'kms:Decrypt', 'kms:ReEncrypt*', 'kms:CreateGrant', 'kms:DescribeKey'],
        via('secretsmanager'),
      ),
      allowThrough('AWS Secrets Manager', 'kms:GenerateDataKey*', viaAnyRegion('secretsmanager')),
      allowAccount(READ_AND_REVOKE),
    ],
  },
  {
    name: 'sns',
    title: 'SNS',
    policyId: 'auto-sns-2',
    statements: [
      allowThrough('SNS', ['kms:Decrypt', 'kms:GenerateDataKey*', ...GRANT_AND_LIST], via('sns')),
      allowAccount(READ_AND_REVOKE),
      allowSnsArchive,
    ],
  },
  {
    name: 'sqs',
    title: 'SQS',
    contents: 'messages',
    policyId: 'auto-sqs-1',
    statements: [
      allowEveryone(
        `Allow access through Simple Queue Service (SQS) ${FOR_PRINCIPALS} SQS`,
        USE_AND_GRANT,
        via('sqs'),
      ),
      allowAccount(READ_AND_REVOKE),
    ],
  },
  {
    name: 'ssm',
    title: 'SSM',
    policyId: 'auto-ssm-1',
    statements: [allowThrough('SSM', USE, via('ssm')), allowAccount(READ)],
  },
];

export const formatManagedPolicy = (service: ManagedService, place: Place): string =>
  formatPolicy({
    Version: '2012-10-17',
    Id: service.policyId,
    Statement: service.statements.map((statement) => statement(place)),
  });
