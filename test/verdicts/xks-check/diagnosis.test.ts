import { expect, test } from 'vitest';
import { diagnose } from '../../../src/verdicts/xks-check/diagnosis.js';
import { formatFailure } from '../../../src/verdicts/xks-check/failure-text.js';
import { explainConnectionError } from '../../../src/protocol/xks/connection-errors.js';
import { findErrorFault } from '../../../src/protocol/xks/errors.js';
import type { XksFailure } from '../../../src/protocol/xks/failure.js';
import { requireSameLength } from '../../../src/protocol/xks/kms-requests.js';
import { parseResponse } from '../../../src/protocol/xks/proxy-client.js';

test.for([
  ['DEPTH_ZERO_SELF_SIGNED_CERT', 'self-signed certificate', '--ca FILE'],
  ['ERR_TLS_CERT_ALTNAME_INVALID', 'no match', 'Use a host that the certificate names'],
  ['CERT_HAS_EXPIRED', 'certificate has expired', 'valid today'],
  ['CERT_NOT_YET_VALID', 'certificate is not yet valid', 'valid today'],
  ['EPROTO', 'SSL routines::wrong version number:', 'Serve HTTPS'],
  ['EPROTO', 'SSL routines::tlsv1 alert protocol version:', 'Enable TLS 1.2'],
  ['EPROTO', 'SSL routines::alert handshake failure:', 'one of these cipher suites'],
  ['EPROTO', 'SSL routines::alert certificate required:', 'Turn off mutual TLS'],
  ['EPROTO', 'SSL routines::alert unknown ca:', 'Turn off mutual TLS'],
  ['ECONNREFUSED', 'connect ECONNREFUSED', 'Start the proxy'],
  ['ENOTFOUND', 'getaddrinfo ENOTFOUND proxy.invalid', 'Start the proxy'],
  ['EAI_AGAIN', 'getaddrinfo EAI_AGAIN proxy.invalid', 'Start the proxy'],
  ['ECONNRESET', 'socket hang up', 'any firewall'],
  ['EHOSTUNREACH', 'connect EHOSTUNREACH', 'any firewall'],
])('the connection error %s, "%s", gets the fix "%s"', ([code, message, fix]) => {
  const { problem } = explainConnectionError(Object.assign(new Error(message), { code }));
  expect(diagnose('connection', { detail: { kind: 'connection', problem } }).fix).toContain(fix);
});

const encode = (bytes: number): string => Buffer.alloc(bytes).toString('base64');

function rejectEncryption(changes: object): XksFailure {
  const fields = {
    ciphertext: encode(32),
    initializationVector: encode(12),
    authenticationTag: encode(16),
    ...changes,
  };
  const response = { status: 200, body: Buffer.from(JSON.stringify(fields)) };
  try {
    const answer = parseResponse('Encrypt', response as never);
    requireSameLength({ plaintext: Buffer.alloc(32) } as never, answer);
  } catch (error) {
    return error as XksFailure;
  }
  throw new Error('KMS accepts this answer.');
}

test.for([
  ['Base64url is not allowed', { authenticationTag: '-_' }],
  ['cut those last 16 bytes', { ciphertext: encode(48) }],
  ['without converting them to a string', { ciphertext: encode(33) }],
  ["Set AES-GCM's tag length", { authenticationTag: undefined }],
  ['Encrypt with an IV of 12 or 16 bytes', { initializationVector: encode(8) }],
  ['or leave the field out', { ciphertextMetadata: encode(21) }],
  ['not in hex', { ciphertextDataIntegrityValue: encode(48) }],
  ['Return JSON with ciphertext', { ciphertext: undefined }],
] as const)('a malformed answer gets the fix "%s"', ([fix, changes]) => {
  const { detail } = rejectEncryption(changes);
  const exchange = { operation: 'Encrypt' } as never;
  const advice = diagnose('encrypt', { detail, exchange, observed: { kind: 'malformed' } });
  expect(advice.fix).toContain(fix);
});

test('a field that is not Base64 is told which Base64 KMS needs', () => {
  expect(rejectEncryption({ ciphertext: '-_' }).message).toBe(
    'the response is invalid: ciphertext must be Base64 with + and /, with padding, and without ' +
      'line feeds',
  );
});

test.for([
  ['Use one of these names', { errorName: 'NoSuchException' }],
  ['Keep errorMessage', { errorName: 'ValidationException', errorMessage: 'a\nb' }],
  ['with its own status', { errorName: 'ThrottlingException' }],
] as const)('a malformed error gets the fix "%s"', ([fix, body]) => {
  const errorFault = findErrorFault(400, body)?.kind;
  expect(diagnose('error-format', { errorFault }).fix).toContain(fix);
});

test.for([
  ['nothing long', '{}', '{}', false],
  ['a long value in its request', encode(99), '{}', true],
  ['a long value in its response', '{}', encode(99), true],
  ['a long response', '{}', 'word '.repeat(200), true],
] as const)('a failure with %s says whether it is shortened', ([, sent, received, isShortened]) => {
  const exchange = {
    request: { method: 'POST', url: '/', headers: {}, body: sent },
    response: { status: 200, body: received },
  };
  const failure = {
    id: 'encrypt',
    title: '',
    reason: '',
    expected: '',
    why: '',
    fix: '',
    exchange,
  };
  const text = formatFailure(failure as never).join('\n');
  expect(text.includes('Long values are shortened here.')).toBe(isShortened);
});
