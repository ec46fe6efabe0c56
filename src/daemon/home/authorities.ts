// The installation's certificate authorities, and the files of the home that are derived from them.
import { readFileSync, writeFileSync } from 'node:fs';
import { newBackupKey } from '../../cluster/backups/backup-key.js';
import type { Secrets } from '../../cluster/records/secrets.js';
import { makeAuthority } from '../../cluster/trust/certificates.js';
import { joinParts } from '../../core/commit.js';
import { tryOr } from '../../core/fallback.js';
import type { Home } from '../../core/home-paths.js';
import type { Logger } from '../../core/logs/log.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import type { DaemonConfig } from '../config.js';
import { KeyspanError } from '../../core/errors.js';
import { isHomeInPlace } from '../../core/files/home-guard.js';
import { hasTokensOrBackups } from '../../home/home-contents.js';
import { adviseKeptFiles } from './store-folder.js';
import { ensureRootCertificate, type RootCertificateOptions } from './root-certificate.js';

const AWS_ROOT = 'Emulated AWS CloudHSM root';

/**
 * Creates whichever of these are missing: the emulated AWS and manufacturer roots, the hardware CA
 * under the manufacturer root, the operator's CA (`customerCA.crt`) and the client CA. Then
 * publishes their certificates.
 * @throws KeyspanError KeyspanConfig if the home has lost its records
 */
export async function ensureAuthorities(
  store: Store,
  secrets: Secrets,
  config: DaemonConfig,
  log?: Logger,
): Promise<void> {
  const [clients, aws] = await Promise.all(
    ['clients', 'aws'].map((name) => store.get(KEYSPACE.authority(name))),
  );
  if (!clients) {
    requireNewHome(config.home);
    await makeAuthorities(store, secrets);
  } else if (!aws) {
    await makeAwsRoot(store, secrets);
  }
  await publishCertificates(store, secrets, config.home, { account: config.account, log });
}

/**
 * Call this before the first commit. A database of an earlier release may only lack its write-ahead
 * log, which would no longer fit after a change.
 * @throws KeyspanError KeyspanConfig if the home has lost its records
 */
export async function requireRecords(store: Store, home: Home): Promise<void> {
  if (!(await store.get(KEYSPACE.authority('clients')))) requireNewHome(home);
}

/** A new installation on top of an old one would look healthy, but have none of its keys. */
function requireNewHome(home: Home): void {
  if (!hasTokensOrBackups(home)) return;
  const problem =
    `${home.root} has tokens or backups, but its database is empty or missing. Put a copy of ` +
    `${home.store} back.`;
  // the keys' records may be in a file that a start has kept
  const advice =
    adviseKeptFiles(home) ?? 'To give up all its keys instead, run `keyspan down --delete`.';
  throw new KeyspanError('KeyspanConfig', `${problem} ${advice}`);
}

async function makeAuthorities(store: Store, secrets: Secrets): Promise<void> {
  const aws = makeAuthority(AWS_ROOT);
  const manufacturer = makeAuthority('Emulated manufacturer root');
  const operator = makeAuthority('Operator of this installation');
  const clients = makeAuthority('Clients of this installation');
  const hardware = makeAuthority('Emulated hardware', manufacturer);
  const authorities = { aws, manufacturer, hardware, operator, clients };
  const parts = Object.entries(authorities).map(([name, made]) => secrets.newAuthority(name, made));
  await store.commit(joinParts(...parts, newBackupKey(secrets, hardware)));
}

/** Adds the emulated AWS root to an installation created before that root existed. */
async function makeAwsRoot(store: Store, secrets: Secrets): Promise<void> {
  const aws = makeAuthority(AWS_ROOT);
  await store.commit(secrets.newAuthority('aws', aws));
}

/**
 * Writes the files that clients need, if they are missing or damaged: the two roots, the operator's
 * CA, and a client certificate for the account's root. Every start does this, so new files are not
 * flushed.
 */
export async function publishCertificates(
  store: Store,
  secrets: Secrets,
  home: Home,
  options: RootCertificateOptions,
): Promise<void> {
  // with etcd, each new term of the leader comes here
  if (!isHomeInPlace()) return;
  const paths = {
    aws: home.awsRoot,
    manufacturer: home.manufacturerRoot,
    operator: home.customerCa,
  };
  for (const [name, path] of Object.entries(paths)) {
    const { certificate } = await secrets.authority(name);
    // a user may have added other certificates to the file
    const isIntact = tryOr(() => readFileSync(path, 'utf8').includes(certificate), false);
    if (!isIntact) writeFileSync(path, certificate, { mode: 0o644 });
  }

  await ensureRootCertificate(store, await secrets.authority('clients'), home, options);
}
