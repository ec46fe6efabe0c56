// The daemon's audit log as CloudTrail's event history. Damaged lines are skipped.
import type { LogFiles } from '../../core/logs/log-files.js';
import { lastPart, parseArn } from '../../core/arn.js';
import { tryOr } from '../../core/fallback.js';
import { searchLog, type Found, type LineFormat, type Search } from './search.js';

interface Resource {
  readonly ResourceType: string | undefined;
  readonly ResourceName: string;
}

/** An event in the response of LookupEvents. */
export interface HistoryEvent {
  readonly EventId: string;
  readonly EventName: string;
  readonly ReadOnly: string;
  readonly AccessKeyId: string | undefined;
  readonly EventTime: number;
  readonly EventSource: string;
  readonly Username: string | undefined;
  readonly Resources: readonly Resource[];
  readonly CloudTrailEvent: string;
}

/** The fields of an audit record (src/audit/api-call.ts) that a lookup reads. */
interface TrailRecord {
  readonly userIdentity: Readonly<Partial<Record<'type' | 'arn' | 'accessKeyId', string>>>;
  readonly eventSource: string;
  readonly eventName: string;
  readonly awsRegion: string;
  readonly errorCode?: string;
  readonly requestParameters?: { readonly keyId?: string } | null;
  readonly responseElements?: {
    readonly keyId?: string;
    readonly keyMetadata?: { readonly keyId?: string; readonly arn?: string };
  } | null;
  readonly additionalEventData?: object;
  readonly eventID: string;
  readonly readOnly: boolean;
  readonly resources: readonly { readonly ARN: string }[];
  readonly recipientAccountId: string;
  readonly eventCategory: string;
}

/** The values of a record that each lookup attribute compares. */
const ATTRIBUTES = {
  EventId: ({ eventID }) => [eventID],
  EventName: ({ eventName }) => [eventName],
  ReadOnly: ({ readOnly }) => [String(readOnly)],
  Username: (record) => [getUsername(record)],
  ResourceType: (record) => listResources(record).map(({ ResourceType }) => ResourceType),
  ResourceName: (record) =>
    (findKeyNames(record) ?? record.resources.map(({ ARN }) => ARN)).flatMap((name) => [
      name,
      lastPart(name),
      parseArn(name)?.resource,
    ]),
  EventSource: ({ eventSource }) => [eventSource],
  AccessKeyId: ({ userIdentity }) => [userIdentity.accessKeyId],
} satisfies Record<string, (record: TrailRecord) => (string | undefined)[]>;

export type AttributeKey = keyof typeof ATTRIBUTES;
export const ATTRIBUTE_KEYS = Object.keys(ATTRIBUTES) as AttributeKey[];

export interface HistoryQuery extends Search {
  readonly account: string;
  readonly region: string;
  /** both inclusive, in milliseconds since 1970 */
  readonly startMs: number;
  readonly endMs: number;
  readonly attribute: { readonly key: AttributeKey; readonly value: string } | undefined;
}

/** CloudTrail's resource types, by the service and the kind in an ARN. */
const RESOURCE_TYPES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'kms:key': 'AWS::KMS::Key',
    'kms:alias': 'AWS::KMS::Alias',
    'iam:user': 'AWS::IAM::User',
    'iam:group': 'AWS::IAM::Group',
    'iam:role': 'AWS::IAM::Role',
    'iam:policy': 'AWS::IAM::Policy',
    'iam:instance-profile': 'AWS::IAM::InstanceProfile',
    'ec2:vpc': 'AWS::EC2::VPC',
    'ec2:subnet': 'AWS::EC2::Subnet',
    'ec2:security-group': 'AWS::EC2::SecurityGroup',
    'ec2:network-interface': 'AWS::EC2::NetworkInterface',
    'ec2:internet-gateway': 'AWS::EC2::InternetGateway',
    'ec2:natgateway': 'AWS::EC2::NatGateway',
    'ec2:route-table': 'AWS::EC2::RouteTable',
    'ec2:network-acl': 'AWS::EC2::NetworkAcl',
    'ec2:vpc-endpoint': 'AWS::EC2::VPCEndpoint',
    'ec2:vpc-endpoint-service': 'AWS::EC2::VPCEndpointService',
    'ec2:elastic-ip': 'AWS::EC2::EIP',
  }),
);

function describeResource(arn: string): Resource {
  const { service, resource = arn } = parseArn(arn) ?? {};
  if (service === 's3') return { ResourceType: 'AWS::S3::Bucket', ResourceName: resource };
  const ResourceType = RESOURCE_TYPES.get(`${service}:${resource.split('/')[0]}`);
  return { ResourceType, ResourceName: service === 'ec2' ? lastPart(arn) : arn };
}

/**
 * For KMS, AWS lists a key by the names that the request and the response give it, and not by the
 * record's `resources`. Returns undefined where no recording shows what AWS lists.
 */
function findKeyNames(record: TrailRecord): string[] | undefined {
  const { eventSource, eventName, requestParameters: request, responseElements: response } = record;
  if (eventSource !== 'kms.amazonaws.com' || record.errorCode !== undefined) return undefined;
  const created = response?.keyMetadata;
  const names = [request?.keyId, response?.keyId, created?.keyId, created?.arn].filter(
    (name) => name !== undefined,
  );
  const hasKeyId = request?.keyId !== undefined;
  const isRecorded = hasKeyId || created !== undefined || eventName === 'Decrypt';
  return isRecorded ? [...new Set(names)] : undefined;
}

/** AWS was recorded to list the keys of these actions without a type. */
const UNTYPED_ACTIONS: ReadonlySet<string> = new Set(['DescribeKey', 'Encrypt']);

function listResources(record: TrailRecord): Resource[] {
  const names = findKeyNames(record);
  if (!names) return record.resources.map(({ ARN }) => describeResource(ARN));
  const ResourceType = UNTYPED_ACTIONS.has(record.eventName) ? undefined : 'AWS::KMS::Key';
  return names.map((ResourceName) => ({ ResourceType, ResourceName }));
}

/** The name of a user, or of a role's session. */
const getUsername = ({ userIdentity: { type, arn } }: TrailRecord): string | undefined =>
  type === 'Root' ? 'root' : arn && lastPart(arn);

/** Keyspan's own additions to a record. `denial` may even quote another account's policy. */
const WITHHELD = new Set(['denial', 'door', 'entry', 'hsm', 'latencyMs']);

function describeEvent(record: TrailRecord, time: number): HistoryEvent {
  const data = Object.entries(record.additionalEventData ?? {}).filter(
    ([key]) => !WITHHELD.has(key),
  );
  const additionalEventData = data.length > 0 ? Object.fromEntries(data) : undefined;
  return {
    EventId: record.eventID,
    EventName: record.eventName,
    ReadOnly: String(record.readOnly),
    AccessKeyId: record.userIdentity.accessKeyId,
    EventTime: time / 1_000,
    EventSource: record.eventSource,
    Username: getUsername(record),
    Resources: listResources(record),
    CloudTrailEvent: JSON.stringify({ ...record, additionalEventData, sequence: undefined }),
  };
}

/** It comes before all fields whose names a caller can choose. */
const TIME_FIELD = Buffer.from('"eventTime":"');
const TIME_CHARS = '2000-01-01T00:00:00Z'.length;

function readTime(line: Buffer): number | undefined {
  const at = line.indexOf(TIME_FIELD) + TIME_FIELD.length;
  if (at < TIME_FIELD.length) return undefined;
  const time = Date.parse(line.toString('latin1', at, at + TIME_CHARS));
  return Number.isNaN(time) ? undefined : time;
}

/** Text that every wanted line contains. Looking for it costs far less than parsing a line. */
function listHints({ account, region, attribute }: HistoryQuery): Buffer[] {
  const hints = [`"awsRegion":"${region}"`, `"recipientAccountId":"${account}"`];
  if (attribute?.key === 'ReadOnly') hints.unshift(`"readOnly":${attribute.value}`);
  else if (attribute && attribute.key !== 'ResourceType') {
    hints.unshift(JSON.stringify(attribute.value).slice(1, -1));
  }
  return hints.map((hint) => Buffer.from(hint));
}

/** Records have the simulated time, which can move back, so no line ends the search early. */
export function searchHistory(log: LogFiles, query: HistoryQuery): Promise<Found<HistoryEvent>> {
  const { account, region, startMs, endMs, attribute } = query;
  const hints = listHints(query);
  const isWanted = (record: TrailRecord): boolean =>
    record.recipientAccountId === account &&
    record.awsRegion === region &&
    record.eventCategory === 'Management' &&
    (!attribute || ATTRIBUTES[attribute.key](record).includes(attribute.value));
  const match: LineFormat<HistoryEvent>['match'] = (line) => {
    if (!hints.every((hint) => line.includes(hint))) return undefined;
    const time = readTime(line);
    if (time === undefined || time < startMs || time > endMs) return undefined;
    return tryOr(() => {
      const record = JSON.parse(line.toString()) as TrailRecord;
      if (!isWanted(record)) return undefined;
      return { event: describeEvent(record, time), time, bytes: line.length };
    }, undefined);
  };
  return searchLog(log, query, { match, readTime, first: () => log.size });
}
