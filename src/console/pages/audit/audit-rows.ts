import type { AuditPage } from '../../../protocol/keyspan/console-api.js';
import { shortenArn } from '../state/format.js';
import { link } from '../state/route.js';

type AuditRecord = AuditPage['records'][number];

/** A record in the words of the table. */
export interface AuditRow {
  readonly sequence: number;
  readonly time: string;
  readonly caller: string;
  readonly action: string;
  readonly resource: string;
  readonly error: string | undefined;
  /** why it failed */
  readonly reason: string | undefined;
  readonly hsm: string | undefined;
  /** for a denied KMS request, the address of its explanation */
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
    readonly encryptionContext?: Readonly<Record<string, string>>;
  } | null;
  readonly errorCode?: string;
  readonly errorMessage?: string;
  readonly additionalEventData?: {
    readonly hsm?: string;
    readonly reason?: string;
    readonly denial?: { readonly reason: string };
  };
}

export const toRow = (record: AuditRecord): AuditRow =>
  'eventName' in record ? describeCall(record) : describeEvent(record);

function describeCall(record: AuditRecord): AuditRow {
  const call = record as unknown as CallRecord;
  const { arn, invokedBy = 'unknown' } = call.userIdentity;
  const { hsm, reason, denial } = call.additionalEventData ?? {};
  const key = call.resources?.[0]?.ARN;
  const pairs = Object.entries(call.requestParameters?.encryptionContext ?? {});
  const context = pairs.map((pair) => pair.join('=')).join('\n');
  const isExplainable = call.errorCode === 'AccessDenied' && call.eventSource.startsWith('kms.');
  const action = `kms:${call.eventName.replace(/^ReEncrypt$/, 'ReEncryptFrom')}`;
  return {
    sequence: call.sequence,
    time: call.eventTime,
    caller: shortenArn(arn ?? invokedBy),
    action: call.eventName,
    resource: shortenArn(call.resources?.at(-1)?.ARN ?? ''),
    error: call.errorCode,
    reason: denial?.reason ?? reason ?? call.errorMessage,
    hsm,
    explanation: isExplainable
      ? link('access', { principal: arn, action, key, context })
      : undefined,
    record,
  };
}

/** Describes one of Keyspan's own events, such as `hsm.state` or `operator.action`. */
function describeEvent(record: AuditRecord): AuditRow {
  const fields = record as Readonly<Record<string, string | undefined>>;
  const { event = '', time = '', principal, user, action, step, to, code, reason, hsm } = fields;
  const { resource, target, key, cluster } = fields;
  const caller = event === 'operator.action' ? 'operator' : (principal ?? user ?? '');
  const subject = shortenArn(resource ?? target ?? key ?? cluster ?? '');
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
