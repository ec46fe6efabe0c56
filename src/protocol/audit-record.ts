// Reads what both kinds of audit records have: AWS requests, in CloudTrail's format, and Keyspan's
// own events, such as `hsm.state`.
import type { RecordedFault } from '../core/faults/application-faults.js';
import type { DenialExplanation } from './aws/policy-explanation.js';

export type AuditRecord = Readonly<Record<string, unknown>>;

interface UserIdentity {
  readonly arn?: string;
  readonly invokedBy?: string;
  readonly sessionContext?: { readonly sessionIssuer?: { readonly arn?: string } };
}

const keepTexts = (values: readonly unknown[]): string[] =>
  values.filter((value) => typeof value === 'string');

const KEY_PARAMETERS = ['keyId', 'targetKeyId', 'sourceKeyId', 'destinationKeyId', 'aliasName'];

/** Lists the resources that a record mentions. */
export function listResourceNames(record: AuditRecord): string[] {
  const { resources, requestParameters, resource, target, key } = record;
  const given = KEY_PARAMETERS.map((name) => (requestParameters as AuditRecord | null)?.[name]);
  const listed = Array.isArray(resources) ? resources.map((one: AuditRecord) => one['ARN']) : [];
  return keepTexts([...listed, ...given, resource, target, key]);
}

/** Lists the caller, and then its role if the caller is a session. */
export function listCallerNames({ userIdentity, event, principal, user }: AuditRecord): string[] {
  if (event === 'operator.action') return ['operator'];
  if (!userIdentity) return keepTexts([principal ?? user]);
  const { arn, invokedBy = 'unknown', sessionContext } = userIdentity as UserIdentity;
  return keepTexts([arn ?? invokedBy, sessionContext?.sessionIssuer?.arn]);
}

/** Lists the names of what was done, beginning with the one to show. */
export function listActionNames(record: AuditRecord): string[] {
  const { eventName, eventSource, event, action, step, to } = record;
  if (typeof eventName === 'string') {
    const [service] = String(eventSource).split('.');
    return [eventName, `${service}:${eventName}`];
  }
  // the action behind a button has a record of its own
  if (event === 'console.action') return [event];
  // a request that a fault has dropped may have no other record
  if (event === 'fault.injected') return keepTexts([action, String(action).split(':')[1], event]);
  return keepTexts([action ?? keepTexts([event, step ?? to]).join(' '), event]);
}

/** Tells which of its two keys a ReEncrypt was denied for. */
export const findDeniedKey = (
  action: string,
  denial: DenialExplanation | undefined,
): string | undefined => (action === 'ReEncrypt' ? denial?.permission?.resource : undefined);

/** A fault has a record of its own, and that of an AWS request repeats it. */
export const readFault = (record: AuditRecord): RecordedFault | undefined =>
  (record['event'] === 'fault.injected'
    ? record
    : (record['additionalEventData'] as AuditRecord | undefined)?.['fault']) as
    | RecordedFault
    | undefined;

export const readErrorCode = ({ errorCode, code }: AuditRecord): string | undefined =>
  keepTexts([errorCode, code])[0];
