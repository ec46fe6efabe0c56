// What a kit's `requests()` shows of a request. No other parameter is read, so no secret is kept.
import type { ApiCallEvent, RefusedCall } from '../../audit/api-call.js';
import type { RequestEvent } from '../../audit/events.js';
import { LIMITS } from '../../core/limits.js';
import type { TestRequest } from '../../protocol/keyspan/test-actions.js';

/** The other endpoints serve seeds, Keyspan's own commands, and S3's requests to KMS. */
const CLIENTS_ENDPOINTS: ReadonlySet<string> = new Set(['aws', 'cloudhsm', 'websocket']);
const NO_CONTEXT = {};

/** ReplicateKey, for example, has a second record in the other region. */
export const isClientsCall = ({ door, caller }: ApiCallEvent): boolean =>
  CLIENTS_ENDPOINTS.has(door) && caller.origin?.viaService !== 'kms';

/** A kit's own HSM users come through the operator's socket, and so through no HSM's ENI. */
export const isClientsUserRequest = ({ door, entry }: RequestEvent): boolean =>
  door === 'websocket' && entry !== undefined;

export function describeCall(event: ApiCallEvent): TestRequest {
  const { service, action, params, caller, code } = event;
  const context = params?.['EncryptionContext'] ?? params?.['DestinationEncryptionContext'];
  return {
    action: `${service}:${action}`,
    key: service === 'kms' ? findKey(event) : undefined,
    encryptionContext: context instanceof Map ? Object.fromEntries(context) : NO_CONTEXT,
    caller: caller.principal.arn,
    error: code,
  };
}

function findKey({ action, params, answer, key, resource }: ApiCallEvent): string | undefined {
  const found =
    action === 'ReEncrypt'
      ? (answer?.['KeyId'] ?? params?.['DestinationKeyId'])
      : (key ?? resource ?? params?.['KeyId']);
  return typeof found === 'string' ? found : undefined;
}

export const describeUserRequest = (event: RequestEvent): TestRequest => ({
  action: event.action,
  key: event.resource,
  encryptionContext: NO_CONTEXT,
  caller: event.principal,
  error: event.code,
});

export const describeRefusal = ({ service, action }: RefusedCall, error: string): TestRequest => ({
  action: `${service}:${action}`.slice(0, LIMITS.audit_text_max_chars),
  encryptionContext: NO_CONTEXT,
  error,
});
