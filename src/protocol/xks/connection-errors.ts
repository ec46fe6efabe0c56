// Says in plain words why a connection to a proxy failed. OpenSSL's own text is for its developers.

const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(?:VERIFY|GET)|CERT_UNTRUSTED|INVALID_CA|CERT_SIGNATURE/;
const CIPHERS =
  'TLS_AES_256_GCM_SHA384, TLS_CHACHA20_POLY1305_SHA256, ECDHE-RSA-AES256-GCM-SHA384 and ' +
  'ECDHE-ECDSA-AES256-GCM-SHA384';

export type ConnectionProblem =
  | 'untrusted-certificate'
  | 'wrong-host'
  /** the certificate has expired, or is not valid yet */
  | 'certificate-dates'
  | 'plain-http'
  | 'tls-version'
  | 'client-certificate'
  | 'cipher-suites'
  | 'not-listening'
  | 'unknown-host'
  /** the proxy closed the connection instead of answering */
  | 'hang-up'
  | 'other';

type Reason = readonly [pattern: RegExp, problem: ConnectionProblem, text: string];

/** The first pattern that matches the error's code and message applies. `%` is that message. */
const REASONS: readonly Reason[] = [
  [
    UNTRUSTED,
    'untrusted-certificate',
    'its certificate is not trusted (%). Name its CA with --ca, and let it send the whole chain',
  ],
  [/ALTNAME/, 'wrong-host', 'its certificate does not name the host (%)'],
  [/^CERT_HAS_EXPIRED/, 'certificate-dates', 'its certificate has expired'],
  [/^CERT_NOT_YET_VALID/, 'certificate-dates', 'its certificate is not valid yet'],
  [
    /wrong version number|packet length too long/,
    'plain-http',
    'it does not speak TLS, but probably plain HTTP',
  ],
  [/protocol version|unsupported protocol/, 'tls-version', 'it does not support TLS 1.2 or 1.3'],
  [
    /certificate required/,
    'client-certificate',
    'it requires a client certificate, and AWS KMS has none',
  ],
  [
    /unknown ca|bad certificate|certificate unknown|certificate expired/,
    'client-certificate',
    'it refuses the client certificate',
  ],
  [
    /handshake failure|insufficient security|no ciphers/,
    'cipher-suites',
    `it has none of the cipher suites ${CIPHERS}, or it requires a client certificate`,
  ],
  [/^ECONNREFUSED/, 'not-listening', 'nothing is listening there (ECONNREFUSED)'],
  [/^(?:ENOTFOUND|EAI_AGAIN)/, 'unknown-host', '%'],
  [/before secure TLS/, 'other', 'it closed the connection during the TLS handshake'],
  [/^(?:ECONNRESET|EPIPE)/, 'hang-up', 'it closed the connection before its response was complete'],
  [/^HPE_/, 'other', 'its response is not valid HTTP/1.1 (%)'],
  // the reason stands between OpenSSL's routine and its source file
  [/SSL routines/, 'other', 'the TLS handshake failed (%)'],
];

export function explainConnectionError({ code = '', message }: NodeJS.ErrnoException): {
  readonly problem: ConnectionProblem;
  readonly text: string;
} {
  const short = /SSL routines:[^:]*:([^:]+)/.exec(message)?.[1] ?? message.split(';')[0] ?? '';
  const reason = REASONS.find(([pattern]) => pattern.test(`${code} ${message}`));
  const [, problem = 'other', text = '%'] = reason ?? [];
  return { problem, text: text.replace('%', () => short.trim()) };
}
