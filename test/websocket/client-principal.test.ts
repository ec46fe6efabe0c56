import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
// in Node 20, `toLegacyObject` breaks node:tls for the whole process unless that is loaded first
import { TLSSocket } from 'node:tls';
import { describe, expect, test } from 'vitest';
import { uriNames } from '../../src/auth/callers/client-certificates.js';
import { readClientPrincipal } from '../../src/websocket/client-principal.js';

const ALICE = 'arn:aws:iam::123456789012:user/alice';

describe('uriNames', () => {
  test.each([
    ['', []],
    ['DNS:localhost, IP Address:127.0.0.1', []],
    [`URI:${ALICE}`, [ALICE]],
    [`DNS:a, URI:${ALICE}, DNS:b`, [ALICE]],
    [`URI:${ALICE}, URI:urn:x`, [ALICE, 'urn:x']],
    ['URI:"arn:aws:iam::123456789012:user/a,b"', ['arn:aws:iam::123456789012:user/a,b']],
    ['URI:"a\\"b", DNS:c', ['a"b']],
    // a single name that looks like two names is quoted
    [`DNS:"x, URI:${ALICE}"`, []],
  ])('%s', (text, names) => {
    expect(uriNames(text)).toEqual(names);
  });
});

/** A certificate with exactly these subject alternative names. */
function certificate(names: string): X509Certificate {
  const args = ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  const more = ['-keyout', '/dev/null', '-subj', '/CN=x'];
  if (names !== '') more.push('-addext', `subjectAltName=${names}`);
  return new X509Certificate(execFileSync('openssl', [...args, ...more], { stdio: 'pipe' }));
}

const peer = (names: string, authorized = true): TLSSocket =>
  Object.create(TLSSocket.prototype, {
    authorized: { value: authorized },
    getPeerCertificate: { value: () => certificate(names).toLegacyObject() },
  });

describe('the principal of a TLS client', () => {
  test('is the only ARN in the certificate', () => {
    expect(readClientPrincipal(peer(`URI:${ALICE}`))?.arn).toBe(ALICE);
    expect(readClientPrincipal(peer(`DNS:a,URI:${ALICE},email:a@b`))?.arn).toBe(ALICE);
  });

  test.each([
    ['no names', ''],
    ['no URI', 'DNS:localhost'],
    ['two principals', `URI:${ALICE},URI:arn:aws:iam::123456789012:root`],
    ['the same principal twice', `URI:${ALICE},URI:${ALICE}`],
    ['a URI that is not an ARN', 'URI:https://example.org'],
    ["an ARN that is not a principal's", 'URI:arn:aws:kms:us-east-1:123456789012:key/x'],
    ['a DNS name that looks like a principal', `DNS:${ALICE}`],
    ['an e-mail address that contains a principal', `email:URI:${ALICE}`],
  ])('is undefined for %s', (_what, names) => {
    expect(readClientPrincipal(peer(names))).toBeUndefined();
  });

  test('is undefined for an unauthorized certificate, regardless of its names', () => {
    expect(readClientPrincipal(peer(`URI:${ALICE}`, false))).toBeUndefined();
  });

  test('is undefined without a certificate', () => {
    const socket = { authorized: true, getPeerCertificate: () => ({}) };
    expect(readClientPrincipal(socket as unknown as TLSSocket)).toBeUndefined();
  });
});
