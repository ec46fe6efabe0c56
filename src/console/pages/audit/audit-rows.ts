import { shortenArn } from '../../../core/arn.js';
import {
  findDeniedKey,
  listActionNames,
  listCallerNames,
  readErrorCode,
  readFault,
  type AuditRecord,
} from '../../../protocol/audit-record.js';
import type { DenialExplanation } from '../../../protocol/aws/policy-explanation.js';
import { link } from '../state/route.js';

/** A record in the words of the table. */
export interface AuditRow {
  readonly sequence: number;
  readonly time: string;
  readonly caller: string;
  readonly action: string;
  /** a key is named by an alias only if the request used that alias */
  readonly resource: string;
  readonly error: string | undefined;
  readonly fault: ReturnType<typeof readFault>;
  /** why it failed */
  readonly reason: string | undefined;
  /** why AWS would have refused a request that succeeded */
  readonly awsWouldRefuse?: string | undefined;
  readonly hsm: string | undefined;
  /** for a denied request to KMS or S3, the address of its explanation */
  readonly explanation?: string | undefined;
  readonly record: AuditRecord;
}

type Pairs = Readonly<Record<string, string | readonly string[]>>;

/** The fields that are read from a record in CloudTrail's format. */
interface CallRecord {
  readonly eventTime: string;
  readonly eventSource: string;
  readonly eventName: string;
  readonly awsRegion?: string;
  readonly userAgent?: string;
  readonly userIdentity: { readonly arn?: string; readonly invokedBy?: string };
  readonly resources?: readonly { readonly ARN: string }[];
  readonly requestParameters?: {
    readonly keyId?: string;
    readonly customKeyStoreId?: string;
    readonly encryptionContext?: Pairs;
    readonly sourceEncryptionContext?: Pairs;
    readonly destinationEncryptionContext?: Pairs;
  } | null;
  readonly errorCode?: string;
  readonly errorMessage?: string;
  readonly additionalEventData?: {
    readonly hsm?: string;
    readonly reason?: string;
    readonly denial?: DenialExplanation;
    readonly awsWouldRefuse?: readonly { readonly subject: string }[];
  };
}

/** The part of a row that is read differently from a request and from an event. */
type Particulars = Omit<AuditRow, 'sequence' | 'caller' | 'action' | 'error' | 'fault' | 'record'>;

export const toRow = (record: AuditRecord): AuditRow => ({
  sequence: Number(record['sequence']),
  caller: shortenArn(listCallerNames(record)[0] ?? ''),
  action: listActionNames(record)[0] ?? '',
  error: readErrorCode(record),
  fault: readFault(record),
  record,
  ...('eventName' in record
    ? describeCall(record as unknown as CallRecord)
    : describeEvent(record)),
});

const formatPairs = (pairs: Pairs = {}): string =>
  Object.entries(pairs)
    .flatMap(([name, values]) => [values].flat().map((value) => `${name}=${value}`))
    .join('\n');

/** The Access page reads one `name=value` from each line, and would misread other pairs. */
const isTypable = (pairs: Pairs = {}): boolean =>
  Object.entries(pairs).every(
    ([name, values]) => !/[=\n]/.test(name) && !String(values).includes('\n'),
  );

function findContext({ requestParameters }: CallRecord, permission: string): Pairs | undefined {
  if (permission === 'kms:ReEncryptFrom') return requestParameters?.sourceEncryptionContext;
  if (permission === 'kms:ReEncryptTo') return requestParameters?.destinationEncryptionContext;
  return requestParameters?.encryptionContext;
}

/** Returns the address at which the Access page asks for the permission that was denied. */
function linkToExplanation(call: CallRecord): string | undefined {
  const permission = call.additionalEventData?.denial?.permission;
  if (call.errorCode !== 'AccessDenied' || !permission) return undefined;
  const { action, resource } = permission;
  // the record of a service's call has that service's name in place of the user agent
  const agent = call.userIdentity.invokedBy ? undefined : call.userAgent;
  const conditions = { ...permission.conditions, ...(agent && { 'aws:UserAgent': agent }) };
  const [service] = action.split(':');
  // a call that S3 makes to KMS has a record of its own, with its encryption context
  if (call.eventSource !== `${service}.amazonaws.com`) return undefined;
  const context = service === 'kms' ? findContext(call, action) : undefined;
  if (!isTypable(conditions) || !isTypable(context)) return undefined;
  const question = {
    principal: call.userIdentity.arn,
    action,
    region: call.awsRegion,
    conditions: formatPairs(conditions),
    recorded: 'denied',
  };
  if (service === 's3') return link('access', { ...question, resource });
  if (service !== 'kms') return undefined;
  return link('access', {
    ...question,
    key: resource === '*' ? undefined : resource,
    context: formatPairs(context),
  });
}

function nameResource(call: CallRecord): string {
  const { eventName, requestParameters, resources, additionalEventData } = call;
  const { keyId, customKeyStoreId } = requestParameters ?? {};
  const deniedKey = findDeniedKey(eventName, additionalEventData?.denial);
  if (deniedKey) return shortenArn(deniedKey);
  if (keyId?.includes('alias/')) return shortenArn(keyId);
  return shortenArn(resources?.at(-1)?.ARN ?? keyId ?? customKeyStoreId ?? '');
}

function describeCall(call: CallRecord): Particulars {
  const { hsm, reason, denial, awsWouldRefuse } = call.additionalEventData ?? {};
  return {
    time: call.eventTime,
    resource: nameResource(call),
    reason: denial?.reason ?? reason ?? call.errorMessage,
    awsWouldRefuse: awsWouldRefuse?.map(({ subject }) => subject).join(', and '),
    hsm,
    explanation: linkToExplanation(call),
  };
}

/** Describes one of Keyspan's own events, such as `hsm.state` or `operator.action`. */
function describeEvent(record: AuditRecord): Particulars {
  const fields = record as Readonly<Record<string, string | undefined>>;
  const { event, time = '', action, reason, hsm } = fields;
  const { resource, target, key, cluster, token } = fields;
  const subject = shortenArn(resource ?? target ?? key ?? cluster ?? token ?? '');
  const isButton = event === 'console.action';
  return { time, resource: isButton ? `${action} ${subject}` : subject, reason, hsm };
}
