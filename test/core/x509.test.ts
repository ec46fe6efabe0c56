import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  basicConstraints,
  encodeName,
  readSubject,
  writeCertificate,
} from '../../src/core/x509.js';

test.each([
  ['P-256', '2a8648ce3d040302'],
  ['P-384', '2a8648ce3d040303'],
])('a %s key signs a certificate with the hash that matches its curve', (namedCurve, algorithm) => {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve });
  const subject = encodeName({ O: 'Example', CN: 'root' });
  const certificate = new X509Certificate(
    writeCertificate({
      subject,
      spki: publicKey.export({ format: 'der', type: 'spki' }),
      issuer: { name: subject, key: privateKey },
      notBeforeMs: Date.UTC(2020, 0),
      notAfterMs: Date.UTC(2060, 0),
      extensions: [basicConstraints(true)],
    }),
  );
  expect(certificate.verify(publicKey)).toBe(true);
  expect(certificate.raw.toString('hex')).toContain(algorithm);
  expect(certificate).toMatchObject({ ca: true, validTo: 'Jan  1 00:00:00 2060 GMT' });
  expect(readSubject(certificate)).toEqual(subject);
});
