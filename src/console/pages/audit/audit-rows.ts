import { shortenArn } from '../../../core/arn.js';
import { readS3Denial } from '../../../core/errors/released-wording.js';
import type { AuditPage } from '../../../protocol/console/api.js';
import { link } from '../state/route.js';

type AuditRecord = AuditPage['records'][number];

/** A record in the words of the table. */
export interface AuditRow {
  readonly sequence: number;
  readonly time: string;
  readonly caller: string;
  readonly action: string;
  /** a key is named by its alias, if it has one */
  readonly resource: string;
  readonly error: string | undefined;
  /** why it failed */
  readonly reason: string | undefined;
  /** why AWS would have refused a request that succeeded */
  readonly awsWouldRefuse?: string | undefined;
  readonly hsm: string | undefined;
  /** for a denied request to KMS or S3, the address of its explanation */
  readonly explanation?: string | undefined;
  readonly record: AuditRecord;
}

/** The fields that are read from a record in CloudTrail's format. */
interface CallRecord {
  readonly sequence: number;
  readonly eventTime: string;
  readonly eventSource: string;
  readonly eventName: string;
  readonly userIdentity: { readonly arn?: string; readonly invokedBy?: string };
  readonly resources?: readonly { readonly ARN: string }[];
  readonly requestParameters?: {
    readonly customKeyStoreId?: string;
    readonly encryptionContext?: Readonly<Record<string, string>>;
  } | null;
  readonly errorCode?: string;
  readonly errorMessage?: string;
  readonly additionalEventData?: {
    readonly hsm?: string;
    readonly reason?: string;
    readonly denial?: { readonly reason: string };
    readonly awsWouldRefuse?: readonly { readonly subject: string }[];
  };
}

type NameResource = (arn: string) => string;

export function toRow(record: AuditRecord, aliases: AuditPage['aliases']): AuditRow {
  const name: NameResource = (arn) => aliases[arn]?.[0] ?? shortenArn(arn);
  return 'eventName' in record ? describeCall(record, name) : describeEvent(record, name);
}

/** Returns the address at which the Access page asks what a denied request asked. */
function linkToExplanation(call: CallRecord): string | undefined {
  if (call.errorCode !== 'AccessDenied') return undefined;
  const principal = call.userIdentity.arn;
  if (!call.eventSource.startsWith('kms.')) {
    // S3's permissions are not named after its operations, but the message has the permission
    const { action, resource } = readS3Denial(call.errorMessage ?? '');
    return action && link('access', { principal, action, resource });
  }
  const pairs = Object.entries(call.requestParameters?.encryptionContext ?? {});
  return link('access', {
    principal,
    action: `kms:${call.eventName.replace(/^ReEncrypt$/, 'ReEncryptFrom')}`,
    key: call.resources?.[0]?.ARN,
    context: pairs.map((pair) => pair.join('=')).join('\n'),
  });
}

function describeCall(record: AuditRecord, name: NameResource): AuditRow {
  const call = record as unknown as CallRecord;
  const { arn, invokedBy = 'unknown' } = call.userIdentity;
  const { hsm, reason, denial, awsWouldRefuse } = call.additionalEventData ?? {};
  return {
    sequence: call.sequence,
    time: call.eventTime,
    caller: shortenArn(arn ?? invokedBy),
    action: call.eventName,
    resource: name(call.resources?.at(-1)?.ARN ?? call.requestParameters?.customKeyStoreId ?? ''),
    error: call.errorCode,
    reason: denial?.reason ?? reason ?? call.errorMessage,
    awsWouldRefuse: awsWouldRefuse?.map(({ subject }) => subject).join(', and '),
    hsm,
    explanation: linkToExplanation(call),
    record,
  };
}

/** Describes one of Keyspan's own events, such as `hsm.state` or `operator.action`. */
function describeEvent(record: AuditRecord, name: NameResource): AuditRow {
  const fields = record as Readonly<Record<string, string | undefined>>;
  const { event = '', time = '', principal, user, action, step, to, code, reason, hsm } = fields;
  const { resource, target, key, cluster, token } = fields;
  const caller = event === 'operator.action' ? 'operator' : (principal ?? user ?? '');
  const subject = name(resource ?? target ?? key ?? cluster ?? token ?? '');
  // the action itself has a record of its own, so this one is told apart from it
  const isButton = event === 'console.action';
  return {
    sequence: Number(record['sequence']),
    time,
    caller: shortenArn(caller),
    action: isButton ? event : (action ?? `${event} ${step ?? to ?? ''}`.trim()),
    resource: isButton ? `${action} ${subject}` : subject,
    error: code,
    reason,
    hsm,
    record,
  };
}
