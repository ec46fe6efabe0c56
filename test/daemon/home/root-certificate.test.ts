import { randomBytes, X509Certificate } from 'node:crypto';
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  CertificateRecords,
  toCertificateRecord,
} from '../../../src/auth/callers/client-certificates.js';
import { PrincipalRevocations, watchRevocations } from '../../../src/auth/callers/revocations.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { warnOfRootCertificate } from '../../../src/cli/installation/upkeep.js';
import { Secrets } from '../../../src/cluster/records/secrets.js';
import {
  certifyClient,
  makeAuthority,
  privateKeyPem,
} from '../../../src/cluster/trust/certificates.js';
import { isCurrent, isIssuedBy } from '../../../src/cluster/trust/client-chain.js';
import { DAY_MS } from '../../../src/core/clock.js';
import { readConfig } from '../../../src/daemon/config.js';
import { ensureAuthorities } from '../../../src/daemon/home/authorities.js';
import { prepareHome } from '../../../src/daemon/home/installation.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { silentLog } from '../../support/silent-log.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const CREATED_MS = Date.UTC(2030, 0);
const ROOT = parsePrincipal('arn:aws:iam::123456789012:root');
const AUTHORITIES = ['aws', 'manufacturer', 'hardware', 'operator', 'clients'];

type Terms = Partial<Parameters<typeof certifyClient>[0]>;

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date'], now: CREATED_MS }));
afterEach(() => void vi.useRealTimers());

async function createHome() {
  const config = await readConfig(['--home', temporaryDirectory()]);
  const { home } = config;
  await prepareHome(config);
  onTestFinished(() => rmSync(home.runtime, { recursive: true, force: true }));
  const store = new MemoryStore();
  const secrets = new Secrets(store, new Sealer(new InstallationKey(randomBytes(32))));
  await ensureAuthorities(store, secrets, config);
  const authority = await secrets.authority('clients');
  const log = silentLog();
  return {
    home,
    info: vi.spyOn(log, 'info'),
    warn: vi.spyOn(log, 'warn'),
    store,
    clientCa: new X509Certificate(authority.certificate),
    readCertificate: () => new X509Certificate(readFileSync(home.clientCertificate)),
    readKey: () => readFileSync(home.clientKey, 'utf8'),
    readAuthorities: () =>
      Promise.all(AUTHORITIES.map(async (name) => (await secrets.authority(name)).certificate)),
    startOnDay: async (day: number) => {
      vi.setSystemTime(CREATED_MS + day * DAY_MS);
      await ensureAuthorities(store, secrets, config, log);
    },
    /** Without terms, this writes the certificate that releases up to 0.12.0 wrote. */
    replaceCertificate: (terms: Terms = {}) => {
      const issued = certifyClient({ authority, principal: ROOT.arn, days: 3652, ...terms });
      writeFileSync(home.clientCertificate, issued.certificate);
      writeFileSync(home.clientKey, privateKeyPem(issued.privateKey));
    },
  };
}

test("a new home's certificates have been valid for two days", async () => {
  const { readAuthorities, readCertificate } = await createHome();
  const authorities = (await readAuthorities()).map((pem) => new X509Certificate(pem));
  for (const certificate of [...authorities, readCertificate()]) {
    expect(isCurrent(certificate, CREATED_MS - 2 * DAY_MS)).toBe(true);
    expect(isCurrent(certificate, CREATED_MS - 3 * DAY_MS)).toBe(false);
  }
});

describe.each([
  ['has expired', 4_000],
  ['is not valid yet', -3],
])("a root user's certificate that %s", (_state, day) => {
  test.each(['this', 'an earlier'])('is renewed if %s release issued it', async (release) => {
    const scene = await createHome();
    if (release !== 'this') scene.replaceCertificate();
    const { publicKey } = scene.readCertificate();
    const kept = [scene.readKey(), await scene.readAuthorities()];
    // the second start renews a renewed certificate
    for (const startDay of [day, 2 * day]) {
      await scene.startOnDay(startDay);
      const renewed = scene.readCertificate();
      expect(isCurrent(renewed, Date.now())).toBe(true);
      expect(isIssuedBy(renewed, scene.clientCa)).toBe(true);
      expect(renewed.publicKey.equals(publicKey)).toBe(true);
      expect(renewed.subjectAltName).toBe(`URI:${ROOT.arn}`);
      expect([scene.readKey(), await scene.readAuthorities()]).toEqual(kept);
    }
  });

  test('is renewed after a crash has left a draft', async () => {
    const { home, startOnDay, readCertificate } = await createHome();
    writeFileSync(`${home.clientCertificate}.new`, '-----BEGIN');
    await startOnDay(day);
    expect(isCurrent(readCertificate(), Date.now())).toBe(true);
  });

  test("once renewed, outlasts its principal's revocation, but not that of its old copy", async () => {
    const { store, startOnDay, readCertificate } = await createHome();
    const old = toCertificateRecord(readCertificate());
    await new PrincipalRevocations(store).revoke(ROOT, []);
    await startOnDay(day);
    expect(isCurrent(readCertificate(), Date.now())).toBe(true);
    await using revocations = await watchRevocations(store);
    const isRevoked = revocations.watch({
      ...toCertificateRecord(readCertificate()),
      principal: ROOT,
    });
    expect(isRevoked()).toBe(false);
    await new CertificateRecords(store).revoke(old);
    expect(isRevoked()).toBe(true);
  });

  test('is renewed in the list too, and the log says so', async () => {
    const { store, startOnDay, readCertificate, info } = await createHome();
    const records = new CertificateRecords(store);
    await records.add(toCertificateRecord(readCertificate()));
    await startOnDay(day);
    expect(await records.list()).toEqual([toCertificateRecord(readCertificate())]);
    expect(info).toHaveBeenCalledOnce();
  });

  test('makes doctor warn, but not fail, if it stays', async () => {
    const { home, replaceCertificate, startOnDay } = await createHome();
    replaceCertificate({ days: 365 });
    expect(warnOfRootCertificate(home)).toEqual([]);
    await startOnDay(day);
    const what = expect.stringContaining(day > 0 ? 'expired at' : 'not valid before');
    expect(warnOfRootCertificate(home)).toMatchObject([{ what, isFine: true, isWarning: true }]);
  });

  test('stays if it was revoked', async () => {
    const { store, startOnDay, readCertificate } = await createHome();
    const before = readCertificate();
    await new CertificateRecords(store).revoke(toCertificateRecord(before));
    await startOnDay(day);
    expect(readCertificate().raw).toEqual(before.raw);
  });

  test.each<[string, Terms]>([
    ['from another CA', { authority: makeAuthority('Other') }],
    ['from cert issue', { days: 3650 }],
    ['from --as', { accessKeyId: 'AKIAEXAMPLE' }],
    ['for a user', { principal: 'arn:aws:iam::123456789012:user/alice' }],
    ['for another account', { principal: 'arn:aws:iam::444455556666:root' }],
    ['for KMS only', { kmsOnly: true }],
  ])('stays if the user put one there that is %s', async (_name, terms) => {
    const { replaceCertificate, startOnDay, readCertificate, readKey } = await createHome();
    replaceCertificate(terms);
    const before = [readCertificate().raw, readKey()];
    await startOnDay(day);
    expect([readCertificate().raw, readKey()]).toEqual(before);
  });
});

test('a start keeps each pair from another home that it replaces, and logs where', async () => {
  const scene = await createHome();
  const read = (path: string): string => readFileSync(path, 'utf8');
  const foreign: string[] = [];
  for (const day of [0, 1]) {
    scene.replaceCertificate({ authority: makeAuthority('Clients of this installation') });
    foreign.push(read(scene.home.clientCertificate), scene.readKey());
    await scene.startOnDay(day);
    expect(isIssuedBy(scene.readCertificate(), scene.clientCa)).toBe(true);
  }
  const kept = scene.warn.mock.calls.flatMap(([fields]) => (fields as { kept: string[] }).kept);
  expect(kept.map(read)).toEqual(foreign);
  for (const path of kept) expect(statSync(path).mode & 0o077).toBe(0);
});
