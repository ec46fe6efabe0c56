// Says in plain words why a connection to a proxy failed. OpenSSL's own text is for its developers.

const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(?:VERIFY|GET)|CERT_UNTRUSTED|INVALID_CA|CERT_SIGNATURE/;
const CIPHERS =
  'TLS_AES_256_GCM_SHA384, TLS_CHACHA20_POLY1305_SHA256, ECDHE-RSA-AES256-GCM-SHA384 and ' +
  'ECDHE-ECDSA-AES256-GCM-SHA384';

/** The first pattern that matches the error's code and message applies. `%` is that message. */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [
    UNTRUSTED,
    'its certificate is not trusted (%). Name its CA with --ca, and let it send the whole chain',
  ],
  [/ALTNAME/, 'its certificate does not name the host (%)'],
  [/^CERT_HAS_EXPIRED/, 'its certificate has expired'],
  [/^CERT_NOT_YET_VALID/, 'its certificate is not valid yet'],
  [/wrong version number|packet length too long/, 'it does not speak TLS, but probably plain HTTP'],
  [/protocol version|unsupported protocol/, 'it does not support TLS 1.2 or 1.3'],
  [/certificate required/, 'it requires a client certificate, and AWS KMS has none'],
  [
    /unknown ca|bad certificate|certificate unknown|certificate expired/,
    'it refuses the client certificate',
  ],
  [
    /handshake failure|insufficient security|no ciphers/,
    `it has none of the cipher suites ${CIPHERS}, or it requires a client certificate`,
  ],
  [/^ECONNREFUSED/, 'nothing is listening there (ECONNREFUSED)'],
  [/before secure TLS/, 'it closed the connection during the TLS handshake'],
  [/^(?:ECONNRESET|EPIPE)/, 'it closed the connection before its response was complete'],
  [/^HPE_/, 'its response is not valid HTTP/1.1 (%)'],
  // the reason stands between OpenSSL's routine and its source file
  [/SSL routines/, 'the TLS handshake failed (%)'],
];

export function explainConnectionError({ code = '', message }: NodeJS.ErrnoException): string {
  const short = /SSL routines:[^:]*:([^:]+)/.exec(message)?.[1] ?? message.split(';')[0] ?? '';
  const [, reason = '%'] = REASONS.find(([pattern]) => pattern.test(`${code} ${message}`)) ?? [];
  return reason.replace('%', () => short.trim());
}
