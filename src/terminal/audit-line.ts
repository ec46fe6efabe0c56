import { tryOr } from '../core/fallback.js';
import { printable } from '../core/text/printable-text.js';
import { readFault } from '../protocol/audit-record.js';

export type Entry = Readonly<Record<string, unknown>>;

export function parseEntry(line: string): Entry | undefined {
  return tryOr(() => JSON.parse(line) as Entry, undefined);
}

/** Formats an entry: time, caller, action, resource, result, HSM. */
export function formatAuditLine(line: string): string {
  const entry = parseEntry(line);
  if (!entry) return line;
  if (entry['eventVersion'] !== undefined) return formatCall(entry);
  const { time, event, sequence: _, denial: _denial, ...rest } = entry;
  const details = Object.entries(rest).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
  return [time, event, ...details].map((part) => printable(String(part))).join('  ');
}

function formatCall(entry: Entry): string {
  const { type, arn, invokedBy } = (entry['userIdentity'] ?? {}) as Entry;
  const { hsm, reason, note, awsWouldRefuse = [] } = (entry['additionalEventData'] ?? {}) as Entry;
  const resources = (entry['resources'] ?? []) as Entry[];
  const about = resources.map(({ ARN }) => String(ARN).split(':').slice(5).join(':')).join(' ');
  const error = entry['errorCode'];
  const fault = readFault(entry);
  const caller = type === 'Unknown' ? 'unknown' : String(arn).split(':').slice(4).join(':');
  // automatic actions of KMS have no caller and no result
  const isCall = entry['eventType'] !== 'AwsServiceEvent';
  const [who, outcome] = isCall ? [caller, error ?? 'allowed'] : [invokedBy, undefined];
  const parts = [
    entry['eventTime'],
    who,
    entry['eventName'],
    about,
    outcome,
    reason,
    note,
    fault && `${fault.origin}: ${fault.effect}`,
    ...(awsWouldRefuse as Entry[]).map(({ subject }) => `AWS would refuse: ${String(subject)}`),
    hsm,
    entry['machine'],
  ];
  return parts
    .filter((part) => part !== undefined && part !== '')
    .map((part) => printable(String(part)))
    .join('  ');
}
