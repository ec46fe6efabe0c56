import { spawnSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { describeCertificates } from '../../../src/cluster/trust/certificate-status.js';
import { makeAuthority } from '../../../src/cluster/trust/certificates.js';
import { der, objectId, octetString, sequence } from '../../../src/core/cryptography/der.js';
import {
  basicConstraints,
  encodeName,
  keyUsages,
  writeCertificate,
} from '../../../src/core/x509.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const DAY_MS = 86_400_000;
const { publicKey, privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const spki = publicKey.export({ format: 'der', type: 'spki' });

/** Without `hasIds`, it has no key identifiers. */
const certify = (CN: string, extensions: Buffer[], hasIds: boolean): string =>
  writeCertificate({
    subject: encodeName({ CN }),
    spki,
    issuer: { name: encodeName({ CN: 'CA' }), key, ...(hasIds && { spki }) },
    notBeforeMs: Date.now() - DAY_MS,
    notAfterMs: Date.now() + DAY_MS,
    extensions,
  });

const [CRITICAL, USAGE] = [basicConstraints(true), keyUsages('keyCertSign')];
const LAX = sequence(objectId('551d13'), octetString(sequence(der(0x01, Buffer.of(0xff)))));

const extension = (id: string, value: Buffer, ...flag: Buffer[]): Buffer =>
  sequence(objectId(id), ...flag, octetString(value));
const CLIENT_ONLY = extension('551d25', sequence(objectId('2b06010505070302')));
const SERVER = extension('551d25', sequence(objectId('2b06010505070301')));
const UNKNOWN = extension('2a0304', sequence(), der(0x01, Buffer.of(0xff)));

test.each([
  [[], { ca: [CRITICAL, USAGE, SERVER], own: [keyUsages('digitalSignature'), SERVER] }],
  [['its Extended Key Usage lacks serverAuth'], { ca: [CRITICAL, USAGE, CLIENT_ONLY] }],
  [['its Extended Key Usage lacks serverAuth'], { ca: [CRITICAL, USAGE], own: [CLIENT_ONLY] }],
  [['it has a critical extension that clients do not handle'], { ca: [CRITICAL, USAGE, UNKNOWN] }],
  [['its Key Usage does not allow TLS'], { ca: [CRITICAL, USAGE], own: [keyUsages('cRLSign')] }],
  [
    ['its Key Usage is that of a CA'],
    { ca: [CRITICAL, USAGE], own: [keyUsages('digitalSignature', 'keyCertSign')] },
  ],
  [[], { ca: [CRITICAL, USAGE] }],
  [['it has no Key Usage'], { ca: [CRITICAL] }],
  [['its Basic Constraints are not critical'], { ca: [LAX, USAGE] }],
  [['it has no Subject Key Identifier'], { ca: [CRITICAL, USAGE], bare: 'CA' }],
  [['it has no Authority Key Identifier'], { ca: [CRITICAL, USAGE], bare: 'HSM' }],
])(
  'finds the problems %j, and OpenSSL agrees',
  (problems, given: { ca: Buffer[]; own?: Buffer[]; bare?: string }) => {
    const ca = certify('CA', given.ca, given.bare !== 'CA');
    const input = certify(
      'HSM',
      [basicConstraints(false), ...(given.own ?? [])],
      given.bare !== 'HSM',
    );
    const found = [
      ...describeCertificates('cluster', input, 0),
      ...describeCertificates('ca', ca, 0),
    ];
    expect(found.flatMap(({ strictProblems }) => strictProblems)).toEqual(problems);
    const file = join(temporaryDirectory(), 'ca.crt');
    writeFileSync(file, ca);
    const args = ['verify', '-x509_strict', '-purpose', 'sslserver', '-CAfile', file];
    expect(spawnSync('openssl', args, { input }).status === 0).toBe(problems.length === 0);
  },
);

test.each([
  ['not-yet-valid', 10_000],
  ['valid', 31],
  ['expiring', 29],
  ['expired', -1],
])('a certificate is %s with %i days left', (validity, days) => {
  const { certificate } = makeAuthority('CA');
  const endMs = Date.parse(describeCertificates('ca', certificate, 0)[0]?.notAfter ?? '');
  const nowMs = endMs - days * DAY_MS;
  expect(describeCertificates('ca', certificate, nowMs)).toMatchObject([{ validity }]);
});
