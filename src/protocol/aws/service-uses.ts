// The KMS calls that AWS's services make with a customer's key. What is not listed is not known.
// A text may have {partition}, {region}, {account}, {resource}, {name} (the resource's), {source}
// and {sourceAccount}. A value that ends in … is known only up to there.
import type { GrantOperation } from './kms-fields.js';

export type Evidence = 'recorded' | 'documented' | 'inferred';
type Context = Readonly<Record<string, string>>;

export interface ServiceCall {
  readonly action: GrantOperation;
  readonly evidence: Evidence;
  /** the service principal that calls. By default, the call is made for the service's caller */
  readonly service?: string;
  /** who calls under the grant that an earlier call has created */
  readonly grantee?: string;
  /** in place of the use's */
  readonly via?: ServiceUse['via'];
  readonly context?: Context;
  /** the terms of CreateGrant, if they are known. The context constrains the grant */
  readonly grant?: {
    readonly grantee: string;
    readonly retiring: string;
    readonly operations: readonly GrantOperation[];
    readonly constraint: 'equals' | 'subset';
  };
  readonly isOnSameKey?: boolean;
  /** when the call is needed, if not always */
  readonly neededIf?: string | undefined;
  /** the use fails if all calls with this mark are denied */
  readonly isAlternative?: true;
}

/** A service that acts in place of the caller. */
export interface Actor {
  /** the ARN of the resource for which it calls. A service without one acts as its linked role */
  readonly source?: string;
  readonly evidence: Evidence;
  readonly failure: string;
  /** whether KMS is known to get the source only if that is a rule on a custom bus */
  readonly needsCustomBus?: true;
}

export interface ServiceUse {
  readonly protects: string;
  /** the possible services in kms:ViaService; undefined stands for none */
  readonly via: readonly (string | undefined)[];
  /** the ARN of what the key protects, if a condition can depend on it */
  readonly resource?: string;
  /** the form of that resource's name, if a condition would be misjudged with another */
  readonly name?: { readonly pattern: RegExp; readonly example: string };
  /** whether the service's own calls are known to have that ARN as their source */
  readonly isOwnSource?: true;
  readonly context?: Context;
  /** what the context also has when a service principal acts */
  readonly sourceContext?: Context;
  readonly calls: readonly ServiceCall[];
  readonly by?: Readonly<Record<string, Actor>>;
  /** what the user sees on AWS */
  readonly failure: string;
  /** what a key that becomes unusable does */
  readonly outage?: string;
  readonly untested?: string;
}

const list = (evidence: Evidence, actions: GrantOperation[], more?: Partial<ServiceCall>) =>
  actions.map((action): ServiceCall => ({ action, evidence, ...more }));
const arn = (service: string, rest: string): string =>
  `arn:{partition}:${service}:{region}:{account}:${rest}…`;

const AS_IN_GUIDE = { neededIf: "the service makes this call, which AWS's guide allows" };
const RE_ENCRYPT: GrantOperation[] = ['ReEncryptFrom', 'ReEncryptTo'];

const EC2 = 'ec2.{region}.amazonaws.com';
const INSTANCE = 'arn:{partition}:sts::{account}:assumed-role/aws:ec2-infrastructure/i-…';
const SNAPSHOT = { 'aws:ebs:id': 'snap-…' };
const EBS_GRANT = { retiring: EC2, operations: ['Decrypt'], constraint: 'subset' } as const;
const COPY_GRANT = { ...EBS_GRANT, grantee: EC2, constraint: 'equals' } as const;

const grantTo = (grantee: string): ServiceCall[] => [
  ...list('recorded', ['CreateGrant'], { grant: { ...EBS_GRANT, grantee } }),
  ...list('recorded', ['Decrypt'], { grantee }),
];
const restore = (more?: Partial<ServiceCall>): ServiceCall[] => [
  ...list('recorded', ['ReEncryptFrom'], { isOnSameKey: true, context: SNAPSHOT, ...more }),
  ...list('recorded', ['ReEncryptTo'], { isOnSameKey: true, ...more }),
];

const VOLUME = {
  via: ['ec2'],
  context: { 'aws:ebs:id': 'vol-…' },
  failure: 'CreateVolume succeeds, and the volume then vanishes with InvalidVolume.NotFound.',
  outage: 'An attached volume keeps working. The next attachment or start of its instance fails.',
};
const LAUNCH = {
  ...VOLUME,
  failure: 'RunInstances succeeds, and the instance ends with Client.InvalidKMSKey.InvalidState.',
  by: {
    autoscaling: { evidence: 'inferred', failure: "The group's instances end after their launch." },
  },
} as const;

const DATA_KEY: GrantOperation[] = ['GenerateDataKey', 'Decrypt'];
const RULE = {
  source: arn('events', 'rule/'),
  evidence: 'recorded',
  failure: 'The event does not arrive. EventBridge dead-letters it with NO_PERMISSIONS.',
} as const;
const BUCKET = {
  source: 'arn:{partition}:s3:::…',
  evidence: 'recorded',
  failure: "S3 refuses the bucket's notification configuration, or the event does not arrive.",
} as const;
const TRAIL = arn('cloudtrail', 'trail/');
const QUEUE = {
  via: ['sqs'],
  resource: arn('sqs', ''),
  context: { 'aws:sqs:arn': '{resource}' },
  failure: 'The request fails with KMS.AccessDeniedException.',
  outage: "Requests go on until their data key's reuse period ends, and then fail.",
};
const SECRET = {
  protects: 'a secret',
  via: ['secretsmanager'],
  resource: arn('secretsmanager', 'secret:'),
  name: { pattern: /.-[A-Za-z\d]{6}$/, example: 'NAME-AbCdEf, with its six random characters' },
  context: { SecretARN: '{resource}', SecretVersionId: '…' },
  failure: 'The request fails with AccessDeniedException, "Access to KMS is not allowed".',
  outage: 'Reads and writes fail with DecryptionFailure and EncryptionFailure, and then recover.',
};
const PARAMETER = {
  protects: 'a SecureString parameter',
  via: ['ssm'],
  resource: arn('ssm', 'parameter/'),
  context: { PARAMETER_ARN: '{resource}' },
  failure: 'The request fails with AccessDeniedException.',
  outage: 'Requests fail with InvalidKeyId.',
};
const DYNAMODB = 'dynamodb.{region}.amazonaws.com';
const TABLE = {
  protects: 'a table',
  via: ['dynamodb'],
  resource: arn('dynamodb', 'table/'),
  name: { pattern: /^[^/]+$/, example: 'NAME, without an index or a stream' },
  context: { 'aws:dynamodb:tableName': '{name}', 'aws:dynamodb:subscriberId': '{account}' },
  failure: 'The request fails with AccessDeniedException, "KMS key access denied error".',
  outage: 'Requests fail with ValidationException. The table is archived after seven days.',
};
const TABLE_GRANT = {
  grantee: DYNAMODB,
  retiring: DYNAMODB,
  operations: [...DATA_KEY, 'Encrypt', ...RE_ENCRYPT, 'RetireGrant', 'DescribeKey'],
  constraint: 'subset',
} as const;
const BY_LOGS = { ...AS_IN_GUIDE, service: 'logs.{region}.amazonaws.com' };

export const LOG_GROUP_USE: ServiceUse = {
  protects: 'a new log group',
  via: ['logs', undefined],
  resource: arn('logs', 'log-group:'),
  context: { 'aws:logs:arn': '{resource}' },
  calls: [
    ...list('documented', ['DescribeKey']),
    ...list('documented', ['Encrypt', 'Decrypt', ...RE_ENCRYPT, 'GenerateDataKey'], {
      ...BY_LOGS,
      isAlternative: true,
    }),
    // the policy in AWS's guide works, although it demands the context for this call too
    ...list('documented', ['DescribeKey'], {
      ...BY_LOGS,
      context: { 'aws:logs:arn': '{resource}' },
    }),
  ],
  failure: 'The request fails with AccessDeniedException.',
  outage: 'Reading the group returns no events, and no error, until the key is usable.',
  untested: 'the permissions of those who write and read events',
};

export const SERVICE_USES: Readonly<Record<string, ServiceUse>> = {
  'ebs.volume': {
    ...VOLUME,
    protects: 'a new, empty volume, which is then attached',
    calls: [...list('documented', ['GenerateDataKeyWithoutPlaintext']), ...grantTo(INSTANCE)],
    failure: 'The volume vanishes with InvalidVolume.NotFound, or it cannot be attached.',
  },
  'ebs.attach': {
    ...VOLUME,
    protects: 'a volume that is attached, or whose instance starts',
    calls: grantTo(INSTANCE),
    failure: 'AttachVolume fails with CustomerKeyHasBeenRevoked, or the instance does not start.',
  },
  'ebs.launch': {
    ...LAUNCH,
    protects: 'the volume of an instance from an unencrypted image',
    calls: [
      ...list('recorded', ['GenerateDataKeyWithoutPlaintext']),
      ...grantTo(EC2),
      ...restore({ evidence: 'inferred', neededIf: 'EBS re-encrypts, as in a Local Zone' }),
      ...grantTo(INSTANCE),
    ],
  },
  'ebs.launch-encrypted': {
    ...LAUNCH,
    protects: 'an image, and the volume of its instance',
    calls: [...restore(), ...grantTo(INSTANCE)],
  },
  'ebs.restore': {
    ...VOLUME,
    protects: 'a snapshot, and the volume that is made from it',
    calls: restore(),
    untested: 'attaching the volume, which is ebs.attach',
  },
  'ebs.restore-shared': {
    ...VOLUME,
    protects: 'a snapshot, whose volume gets another key',
    calls: list('recorded', ['ReEncryptFrom'], { isOnSameKey: false, context: SNAPSHOT }),
    untested: "sharing, which no AWS managed key allows; the volume's key, in ebs.restore-target",
  },
  'ebs.restore-target': {
    ...VOLUME,
    protects: 'a volume from a snapshot that has another key',
    calls: [
      ...list('recorded', ['GenerateDataKeyWithoutPlaintext']),
      ...list('recorded', ['ReEncryptTo'], { isOnSameKey: false }),
      ...grantTo(EC2),
    ],
    untested: "the snapshot's key, which is ebs.restore-shared",
  },
  'ebs.copy': {
    protects: "a snapshot's copy",
    via: ['ec2'],
    context: SNAPSHOT,
    calls: [
      ...list('recorded', ['DescribeKey', 'GenerateDataKeyWithoutPlaintext']),
      ...list('recorded', ['CreateGrant'], { grant: COPY_GRANT }),
      ...list('recorded', ['CreateGrant'], {
        grant: { ...COPY_GRANT, operations: ['Encrypt'] },
        neededIf: 'the copy is incremental',
      }),
    ],
    failure: 'CopySnapshot fails with AuthFailure, or the copy ends in the state error.',
    untested: "the original snapshot's key, on which the caller needs CreateGrant",
  },
  'rds.create': {
    protects: 'a new database',
    via: ['rds'],
    calls: list('documented', ['DescribeKey', 'CreateGrant']),
    failure: 'The request fails with KMSKeyNotAccessibleFault.',
    outage:
      'The instance becomes inaccessible, and must then be started by hand. After seven days, ' +
      'only a backup helps.',
    untested: 'the calls that RDS makes under its grant',
  },
  'redshift.create': {
    protects: 'a new cluster or namespace',
    via: ['redshift', 'redshift-serverless'],
    context: { 'aws:redshift:arn': 'arn:…', 'aws:redshift:createtime': '…' },
    calls: [
      ...list('documented', ['CreateGrant']),
      ...list('documented', ['DescribeKey', ...DATA_KEY, 'Encrypt'], AS_IN_GUIDE),
    ],
    failure: 'The cluster is not created. The error is not known.',
    untested: 'the calls that Redshift makes under its grants',
  },
  'eks.create': {
    protects: "a new cluster's secrets",
    via: ['eks', undefined],
    calls: list('inferred', ['DescribeKey', 'CreateGrant']),
    failure: 'CreateCluster fails with InvalidRequestException.',
    untested: 'the calls that EKS makes under its grant',
  },
  'sns.publish': {
    protects: 'a topic',
    via: ['sns'],
    resource: arn('sns', ''),
    context: { 'aws:sns:topicArn': '{resource}' },
    sourceContext: { 'aws:sns:sourceArn': '{source}', 'aws:sns:sourceAccount': '{sourceAccount}' },
    calls: list('recorded', DATA_KEY),
    by: {
      events: { ...RULE, needsCustomBus: true },
      cloudwatch: {
        source: arn('cloudwatch', 'alarm:'),
        evidence: 'recorded',
        failure: "The notification does not arrive. Only the alarm's history shows the error.",
      },
      s3: BUCKET,
      cloudtrail: { source: TRAIL, evidence: 'recorded', failure: 'No notification arrives.' },
    },
    failure: 'Publish fails with KMSAccessDenied, although the topic accepts the key.',
    outage: 'Publishing fails within five minutes, and then recovers.',
  },
  'sqs.send': {
    ...QUEUE,
    protects: 'a queue that gets a message',
    calls: [
      ...list('recorded', ['GenerateDataKey']),
      // a first message is sent without it, but AWS's guide and users' reports demand it
      ...list('documented', ['Decrypt'], { neededIf: 'SQS checks a new data key, as it may' }),
    ],
    by: {
      events: RULE,
      sns: {
        source: arn('sns', ''),
        evidence: 'recorded',
        failure: "The message is lost. Only the topic's delivery logs show the error.",
      },
      s3: BUCKET,
    },
  },
  'sqs.receive': {
    ...QUEUE,
    protects: 'a queue that is read',
    calls: list('recorded', ['Decrypt']),
  },
  'logs.group': LOG_GROUP_USE,
  'cloudtrail.trail': {
    protects: "a trail's files",
    via: ['s3'],
    resource: TRAIL,
    isOwnSource: true,
    context: { 'aws:cloudtrail:arn': '{resource}', 'aws:s3:arn': 'arn:{partition}:s3:::…' },
    calls: list('recorded', ['GenerateDataKey'], { service: 'cloudtrail.amazonaws.com' }),
    failure: 'CreateTrail fails with InsufficientEncryptionPolicyException.',
    outage: 'Logging stays on, with a LatestDeliveryError. The pending events arrive afterwards.',
    untested: 'a bucket with a bucket key, for which CloudTrail also needs Decrypt and DescribeKey',
  },
  'secret.create': {
    ...SECRET,
    calls: [
      ...list('recorded', DATA_KEY, {
        context: { ...SECRET.context, SecretVersionId: 'RequestToValidateKeyAccess' },
      }),
      ...list('recorded', ['GenerateDataKey'], { neededIf: 'the secret has a value' }),
    ],
  },
  'secret.write': {
    ...SECRET,
    calls: list('recorded', ['GenerateDataKey']),
    untested: 'a retry with the same token, which also needs Decrypt',
  },
  'secret.read': { ...SECRET, calls: list('recorded', ['Decrypt']) },
  'ssm.write': {
    ...PARAMETER,
    calls: [
      ...list('recorded', ['Encrypt'], { neededIf: 'its tier is Standard', isAlternative: true }),
      ...list('documented', ['GenerateDataKey'], {
        neededIf: 'its tier is Advanced',
        isAlternative: true,
      }),
    ],
  },
  'ssm.read': { ...PARAMETER, calls: list('recorded', ['Decrypt']) },
  'dynamodb.create': {
    ...TABLE,
    calls: [
      ...list('documented', ['DescribeKey']),
      ...list('recorded', ['CreateGrant'], { grant: TABLE_GRANT }),
      ...list('documented', ['GenerateDataKey'], { grantee: DYNAMODB }),
      ...list('documented', ['Encrypt', ...RE_ENCRYPT, ...DATA_KEY], AS_IN_GUIDE),
    ],
  },
  'dynamodb.use': { ...TABLE, calls: list('recorded', ['Decrypt']) },
};
