import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { afterEach, expect, test, vi } from 'vitest';
import { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { certifyCluster, makeAuthority } from '../../../src/cluster/trust/certificates.js';
import { renewCertificate } from '../../../src/daemon/enis/cluster-certificate.js';

const operator = makeAuthority('Operator');
const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const spki = publicKey.export({ format: 'der', type: 'spki' });
const id = 'cluster-aaaaaaaaaaa';
const NAMES = ['localhost', '127.0.0.1', 'fd00::1'];
const first = certifyCluster({ operator, cluster: id, spki, names: NAMES });
const YEAR_MS = 365 * 86_400_000;

afterEach(() => void vi.useRealTimers());

async function renew(names: string[], { keepsOthers = false } = {}): Promise<X509Certificate> {
  const stored = { certificate: first };
  const clusterRecords = { changeCluster: async (change) => change(stored) };
  const cluster = Object.assign(Object.create(RunningCluster.prototype), {
    id,
    stored,
    clusterRecords,
  });
  await renewCertificate(cluster, { authority: async () => operator }, { names, keepsOthers });
  return new X509Certificate(cluster.record.certificate);
}

test('a certificate that fits is kept', async () => {
  expect((await renew(NAMES.toReversed())).serialNumber).toBe(
    new X509Certificate(first).serialNumber,
  );
});

test('other names get a certificate with the same key and CA', async () => {
  const renewed = await renew(['keys.internal']);
  expect(renewed.subjectAltName).toBe(`DNS:${id}, DNS:keys.internal`);
  expect(renewed.publicKey.equals(publicKey)).toBe(true);
  expect(renewed.verify(new X509Certificate(operator.certificate).publicKey)).toBe(true);
});

test("with several machines, the others' names stay", async () => {
  const renewed = await renew(['keys.internal'], { keepsOthers: true });
  expect([renewed.checkHost('keys.internal'), renewed.checkIP('fd00::1')]).not.toContain(undefined);
});

test.each([-1, 9.5, 11])('it is renewed if the clock has moved by %d years', async (years) => {
  vi.setSystemTime(Date.now() + years * YEAR_MS);
  const { validFrom, validTo } = await renew(NAMES);
  expect(Date.parse(validFrom)).toBeLessThan(Date.now());
  expect(Date.parse(validTo)).toBeGreaterThan(Date.now() + YEAR_MS);
});
