import { ServiceError, UnexpectedResponse } from '../client/service-error.js';
import { findDetail } from '../core/errors/released-wording.js';

/** AWS's messages, which do not tell the causes apart. */
export const UNREACHABLE = 'Failed to initialize hsm1 context';
const DISCONNECTED = 'HSM is disconnected';

const CLOSED = 'The cluster closed the connection. Keyspan may have just stopped.';
export const NOT_LISTENING =
  'Keyspan must be running, and the cluster must be initialized and have an active HSM.';
const UNAUTHORIZED =
  'Give this client an access key with keyspan cloudhsm-client install --store-access-key.';

interface Failure {
  readonly message: string;
  /** has the system's or OpenSSL's code */
  readonly cause?: { readonly code?: string };
}

interface Attempt {
  readonly caFile: string;
  /** false if a client folder's certificate names the caller, whose limits a key would not have */
  readonly usesAccessKey: boolean;
}

export function isNotListening(error: unknown): boolean {
  const { cause } = error as Failure;
  return cause instanceof UnexpectedResponse
    ? cause.status === 503
    : cause?.code === 'ECONNREFUSED';
}

/** The reason that the cluster gave for refusing this client. */
function findRefusal(error: unknown): ServiceError | undefined {
  if (error instanceof ServiceError) return error;
  const { cause } = error as Failure;
  const isRefusal = cause instanceof UnexpectedResponse && [401, 403].includes(cause.status);
  return isRefusal ? cause.reason : undefined;
}

/** Finds AWS's message for a failed connection to an ENI, and the reason that the log adds. */
export function explainFailure(
  error: unknown,
  { caFile, usesAccessKey }: Attempt,
): [message: string, reason: string] {
  const { message, cause: { code: cause = '' } = {} } = error as Failure;
  if (cause === 'ECONNRESET' || cause === 'EPIPE') return [DISCONNECTED, CLOSED];
  const refusal = findRefusal(error);
  // AWS's HSMs end the TLS handshake in these cases
  if (refusal && findDetail(refusal)?.kind === 'client-certificate')
    return [DISCONNECTED, refusal.message];
  const advise = (advice: string): [string, string] => [
    UNREACHABLE,
    `${message.replace(/\.?$/, '.')} ${advice}`,
  ];
  if (/^(?:UNABLE_TO_|CERT_|SELF_SIGNED|DEPTH_ZERO)/.test(cause)) {
    return advise(`${caFile} must be the CA with which the cluster was initialized.`);
  }
  if (isNotListening(error)) return advise(NOT_LISTENING);
  if (usesAccessKey && refusal?.code.endsWith('Exception')) return advise(UNAUTHORIZED);
  return [UNREACHABLE, message];
}
