/** AWS's messages, which do not tell the causes apart. */
export const UNREACHABLE = 'Failed to initialize hsm1 context';
const DISCONNECTED = 'HSM is disconnected';

const CLOSED =
  'The cluster closed the connection. Either it enforces mutual TLS and this client has no ' +
  "certificate, or the client's certificate is not from one of its trust anchors. " +
  'Keyspan may also have just stopped.';
const NOT_LISTENING =
  'Keyspan must be running, and the cluster must be initialized and have an active HSM.';
const UNAUTHORIZED =
  'Give this client an access key with keyspan cloudhsm-client install --store-access-key.';

interface Failure {
  readonly message: string;
  readonly code?: string;
  /** has the system's or OpenSSL's code */
  readonly cause?: { readonly code?: string };
}

export const isNotListening = (error: unknown): boolean =>
  (error as Failure).cause?.code === 'ECONNREFUSED';

/** Finds AWS's message for a failed connection to an ENI, and the reason that the log adds. */
export function explainFailure(error: unknown, caFile: string): [message: string, reason: string] {
  const { message, code = '', cause: { code: cause = '' } = {} } = error as Failure;
  if (cause === 'ECONNRESET' || cause === 'EPIPE') return [DISCONNECTED, CLOSED];
  const advise = (advice: string): [string, string] => [
    UNREACHABLE,
    `${message.replace(/\.?$/, '.')} ${advice}`,
  ];
  if (/^(?:UNABLE_TO_|CERT_|SELF_SIGNED|DEPTH_ZERO)/.test(cause)) {
    return advise(`${caFile} must be the CA with which the cluster was initialized.`);
  }
  if (isNotListening(error)) return advise(NOT_LISTENING);
  if (code.endsWith('Exception') || message.endsWith('response: 401')) return advise(UNAUTHORIZED);
  return [UNREACHABLE, message];
}
