import { createPrivateKey, randomBytes, X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Secrets } from '../../../src/cluster/records/secrets.js';
import { readConfig, type DaemonConfig } from '../../../src/daemon/config.js';
import { ensureAuthorities } from '../../../src/daemon/home/authorities.js';
import { prepareHome } from '../../../src/daemon/home/installation.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const NAMES = ['aws', 'manufacturer', 'hardware', 'operator', 'clients'] as const;

interface Scene {
  readonly store: MemoryStore;
  readonly secrets: Secrets;
  readonly config: DaemonConfig;
  readonly start: () => Promise<void>;
  readonly read: (path: string) => string;
  readonly certificates: () => Promise<string[]>;
}

async function newScene(): Promise<Scene> {
  const config = await readConfig(['--home', temporaryDirectory()]);
  await prepareHome(config);
  onTestFinished(() => rmSync(config.home.runtime, { recursive: true, force: true }));
  const store = new MemoryStore();
  const secrets = new Secrets(store, new Sealer(new InstallationKey(randomBytes(32))));
  return {
    store,
    secrets,
    config,
    start: () => ensureAuthorities(store, secrets, config),
    read: (path) => readFileSync(path, 'utf8'),
    certificates: () =>
      Promise.all(NAMES.map(async (name) => (await secrets.authority(name)).certificate)),
  };
}

test('the first start creates the authorities and publishes the emulated roots', async () => {
  const { config, secrets, start, read } = await newScene();
  await start();
  const { home } = config;
  expect(readdirSync(home.public).sort()).toEqual([
    'AWS_CloudHSM_Root-G1.crt',
    'customerCA.crt',
    'liquid_security_certificate.crt',
    'root.crt',
  ]);
  const aws = new X509Certificate(read(home.awsRoot));
  expect(aws.subject).toContain('emulated');
  expect(aws.subject).toContain('CN=Emulated AWS CloudHSM root');
  expect(aws.checkIssued(aws) && aws.ca).toBe(true);
  expect(read(home.awsRoot)).toBe((await secrets.authority('aws')).certificate);
  const manufacturer = new X509Certificate(read(home.manufacturerRoot));
  const hardware = new X509Certificate((await secrets.authority('hardware')).certificate);
  expect(hardware.verify(manufacturer.publicKey)).toBe(true);
  for (const path of [home.awsRoot, home.manufacturerRoot]) {
    expect(statSync(path).mode & 0o777).toBe(0o644 & ~process.umask());
  }
});

test('a later start changes nothing', async () => {
  const { config, store, start, read, certificates } = await newScene();
  await start();
  const { home } = config;
  const paths = [home.awsRoot, home.manufacturerRoot, home.customerCa, home.clientCertificate];
  const before = { files: paths.map(read), certificates: await certificates() };
  const { revision } = await store.range('');
  await start();
  rmSync(home.awsRoot);
  rmSync(home.manufacturerRoot);
  await start();
  expect({ files: paths.map(read), certificates: await certificates() }).toEqual(before);
  expect((await store.range('')).revision).toBe(revision);
});

const flipNearEnd = (text: string): string =>
  text.replace(/[A-Za-z](?=[^-]{12,24}-----END)/, (letter) => (letter === 'A' ? 'B' : 'A'));

test.each([
  ['empty', () => ''],
  ['cut off', (text: string) => text.slice(0, 100)],
  ['full of zeros', (text: string) => '\0'.repeat(text.length)],
  ['changed', flipNearEnd],
])('a start writes each certificate or key again that is %s', async (_, damage) => {
  const { config, secrets, start, read } = await newScene();
  await start();
  const { awsRoot, manufacturerRoot, customerCa, clientCertificate, clientKey } = config.home;
  const authorities = [awsRoot, manufacturerRoot, customerCa];
  const before = authorities.map(read);
  const issuer = new X509Certificate((await secrets.authority('clients')).certificate);
  for (const path of [...authorities, clientCertificate, clientKey]) {
    writeFileSync(path, damage(read(path)));
    await start();
    expect(authorities.map(read)).toEqual(before);
    const certificate = new X509Certificate(read(clientCertificate));
    expect(certificate.verify(issuer.publicKey)).toBe(true);
    expect(certificate.checkPrivateKey(createPrivateKey(read(clientKey)))).toBe(true);
  }
});

test('a start keeps the certificates that a user has added to the CA file', async () => {
  const { config, start, read } = await newScene();
  await start();
  const bundle = read(config.home.awsRoot) + read(config.home.customerCa);
  writeFileSync(config.home.customerCa, bundle);
  await start();
  expect(read(config.home.customerCa)).toBe(bundle);
});

test('an older installation gets the missing root, and keeps the others', async () => {
  const { config, store, start, read, certificates, secrets } = await newScene();
  await start();
  const { home } = config;
  const [, ...others] = await certificates();
  const old = [read(home.customerCa), read(home.clientCertificate), read(home.clientKey)];
  const key = KEYSPACE.authority('aws');
  await store.commit({ compares: [], writes: [{ op: 'delete', key }] });
  rmSync(home.manufacturerRoot);
  // left over from an earlier installation in this home
  writeFileSync(home.awsRoot, 'stale');
  await start();
  const [aws, ...kept] = await certificates();
  expect(kept).toEqual(others);
  expect([read(home.customerCa), read(home.clientCertificate), read(home.clientKey)]).toEqual(old);
  expect(read(home.awsRoot)).toBe(aws);
  expect(read(home.manufacturerRoot)).toBe((await secrets.authority('manufacturer')).certificate);
});

test('an ephemeral home counts as in use while its marker file is being replaced', async () => {
  const root = temporaryDirectory();
  const config = await readConfig(['--home', root, '--ephemeral']);
  const { home } = config;
  await prepareHome(config);
  const mark = readFileSync(home.ephemeralMark);
  rmSync(home.ephemeralMark);
  const refused = prepareHome(config);
  writeFileSync(home.ephemeralMark, mark);
  await expect(refused).rejects.toMatchObject({ code: 'StoreInUse' });
  rmSync(home.ephemeralMark);
  await expect(prepareHome(config)).rejects.toThrow(/permanent installation/);
});

test("a killed ephemeral daemon's marker does not delete a home that was put there", async () => {
  const { config } = await newScene();
  const { home } = config;
  const saved = [join(home.store, 'store.db'), home.installationKey];
  for (const path of saved) writeFileSync(path, 'saved');
  writeFileSync(home.ephemeralMark, '');
  await expect(prepareHome({ ...config, ephemeral: true })).rejects.toThrow(/permanent/);
  writeFileSync(home.ephemeralMark, '');
  await prepareHome(config);
  expect(saved.filter(existsSync)).toEqual(saved);
  expect(existsSync(home.ephemeralMark)).toBe(false);
});
