import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { TLSSocket } from 'node:tls';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  CertificateRecords,
  toCertificateRecord,
  uriNames,
} from '../../src/auth/callers/client-certificates.js';
import { PrincipalRevocations, watchRevocations } from '../../src/auth/callers/revocations.js';
import { parsePrincipal } from '../../src/auth/principal.js';
import {
  BACKDATING_MS,
  KMS_ONLY_URI,
  OWN_CERTIFICATE_DAYS,
} from '../../src/core/client-certificate-format.js';
import { DAY_MS } from '../../src/core/clock.js';
import { alternativeNames, type Name } from '../../src/core/x509.js';
import { MemoryStore } from '../../src/store/memory.js';
import { readCertifiedCaller, readClientPrincipal } from '../../src/websocket/client-principal.js';
import { certify } from '../support/cryptography/quick-certificates.js';
import { refused } from '../support/refusal.js';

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

describe('a certified caller', () => {
  const ROOT = 'arn:aws:iam::123456789012:root';
  const UNRECOGNIZED = refused('UnrecognizedClientException');
  const BOUND = { CN: 'client', OU: 'key-id' };

  /** A client whose certificate lasts as long as a home's own. */
  async function makeClient(uris: string[], subject: Name = { CN: 'client' }) {
    const issuedMs = Date.now();
    const { x509 } = certify(subject, {
      extensions: [alternativeNames('uri', uris)],
      notBeforeMs: issuedMs - BACKDATING_MS,
      notAfterMs: issuedMs + OWN_CERTIFICATE_DAYS * DAY_MS,
    });
    const store = new MemoryStore();
    const revocations = await watchRevocations(store);
    onTestFinished(async () => {
      await revocations[Symbol.asyncDispose]();
      await store[Symbol.asyncDispose]();
    });
    const socket = { authorized: true, getPeerCertificate: () => x509.toLegacyObject() };
    const key = { id: BOUND.OU, secret: Buffer.of(), principal: parsePrincipal(ROOT) };
    const keys = new Map([[key.id, key]]);
    const holders: { current?: string; former?: string } = { current: 'AIDAFIRST' };
    const checks = {
      revocations,
      owners: { findNameHolders: () => holders },
      keys: { find: (id: string) => keys.get(id) },
    };
    const connect = () => readCertifiedCaller(socket as TLSSocket, checks);
    const revoke = (arn: string) => new PrincipalRevocations(store).revoke(parsePrincipal(arn), []);
    return { x509, store, keys, holders, connect, revoke };
  }
  type Client = Awaited<ReturnType<typeof makeClient>>;

  test.each([
    [[ALICE], false],
    [[ALICE, KMS_ONLY_URI], true],
  ])('with the URIs %j reaches only KMS: %s', async (uris, isKmsOnly) => {
    const { connect } = await makeClient(uris);
    expect(connect()).toMatchObject({ principal: { arn: ALICE }, isIssued: true, isKmsOnly });
  });

  test('needs a principal', async () => {
    expect((await makeClient([KMS_ONLY_URI])).connect()).toBeUndefined();
  });

  test.each<[string, string, Name | undefined, (client: Client) => unknown]>([
    [
      'its serial number is revoked',
      ALICE,
      undefined,
      ({ store, x509 }) => new CertificateRecords(store).revoke(toCertificateRecord(x509)),
    ],
    [
      "its session's role is revoked",
      'arn:aws:sts::123456789012:assumed-role/Deploy/one',
      undefined,
      ({ revoke }) => revoke('arn:aws:iam::123456789012:role/Deploy'),
    ],
    [
      'another user has its name',
      ALICE,
      { CN: 'client', UID: 'AIDAFIRST' },
      ({ holders }) => (holders.current = 'AIDASECOND'),
    ],
    ['its name has been given up', ALICE, undefined, ({ holders }) => (holders.former = 'AIDA')],
    ['the root of --as is revoked', ROOT, BOUND, ({ revoke }) => revoke(ROOT)],
    ['the access key of --as is gone', ROOT, BOUND, ({ keys }) => keys.clear()],
  ])('is refused once %s, also on an open connection', async (_, arn, subject, end) => {
    const client = await makeClient([arn], subject);
    const caller = client.connect();
    expect(caller?.principal.arn).toBe(arn);
    await end(client);
    expect(caller?.check).toThrow(UNRECOGNIZED);
    expect(client.connect).toThrow(UNRECOGNIZED);
  });

  test("with a certificate of --as is its access key's principal", async () => {
    const caller = (await makeClient([ALICE], BOUND)).connect();
    expect(caller?.principal.arn).toBe(ROOT);
    expect(caller?.isIssued).toBeUndefined();
  });

  test("with a home's own certificate outlasts the root's revocation, but not its expiry", async () => {
    const { x509, connect, revoke } = await makeClient([ROOT]);
    const caller = connect();
    await revoke(ROOT);
    onTestFinished(() => void vi.useRealTimers());
    vi.setSystemTime(Date.parse(x509.validTo));
    expect(caller?.check).not.toThrow();
    vi.setSystemTime(Date.parse(x509.validTo) + 1);
    expect(caller?.check).toThrow(UNRECOGNIZED);
  });
});
