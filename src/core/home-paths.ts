import { createHash } from 'node:crypto';
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { isAbsolute, join, resolve } from 'node:path';
import { tryOr } from './fallback.js';
import { readVariable } from './processes/environment.js';
import { KeyspanError } from './errors.js';
import type { HsmId } from './ids.js';

/** The paths of one installation. */
export interface Home {
  readonly root: string;
  readonly config: string;
  /** 0700: the installation key and client keys */
  readonly secrets: string;
  readonly installationKey: string;
  readonly clientKey: string;
  /** public certificates */
  readonly public: string;
  readonly customerCa: string;
  readonly clientCertificate: string;
  /**
   * the emulated AWS and manufacturer root certificates, which a cluster's certificates chain to
   * before it is initialized
   */
  readonly awsRoot: string;
  readonly manufacturerRoot: string;
  /** the root certificate and key that sign test attestation documents */
  readonly attestationRoot: string;
  readonly store: string;
  /** one directory per HSM: its token and its configuration */
  readonly hsms: string;
  /** one encrypted file per backup */
  readonly backups: string;
  /** S3's encrypted object data */
  readonly objects: string;
  /** notes on the objects' files that are being written or deleted */
  readonly intents: string;
  readonly logs: string;
  readonly daemonLog: string;
  /** the audit logs of the daemon and of every HSM, including removed ones */
  readonly audit: string;
  /** a marker file that exists if the installation is to be deleted when it stops */
  readonly ephemeralMark: string;
  /** records the daemon's process id, its home and the location of its sockets */
  readonly daemonRecord: string;
  /** the options of the last successful start, for `keyspan restart` */
  readonly lastStart: string;
  /** names the process that is starting, restarting or deleting the installation */
  readonly lock: string;
  /** says which of an installation's machines this is; only with etcd */
  readonly machine: string;
  /** what the installations of a run's test suites have refused, for the run to print */
  readonly innerRefusals: string;
  /** the commands of `cloudhsm-cli interactive` */
  readonly cliHistory: string;
  /**
   * the socket directory (0700); it is outside the home and short, because socket paths are limited
   * to 107 bytes, and to 103 on macOS. A daemon may move it (src/core/files/runtime-folder.ts)
   */
  readonly runtime: string;
  readonly operatorSocket: string;
  /** the socket for PKCS #11 applications */
  readonly pkcs11Socket: string;
}

/** Names the folder with which a client reaches an installation on another machine. */
export const CLIENT_DIR = 'KEYSPAN_CLIENT_DIR';

/** @param home the option `--home`, which overrides the variable */
export const findClientFolderPath = (home?: string): string | undefined =>
  home === undefined ? readVariable(CLIENT_DIR) : undefined;

/**
 * Computes the paths for a daemon that is about to start.
 * @throws the same errors as `resolveRoot`
 */
export function newHome(option?: string): Home {
  const root = resolveRoot(option);
  return layOut(root, join(runtimeBase(), nameRuntime(root)));
}

/** The name of the socket directory of a daemon that is started with this path. */
function nameRuntime(root: string): string {
  const digest = createHash('sha256').update(root).digest('hex').slice(0, 12);
  return `keyspan-${ownUserId()}-${digest}`;
}

/** The numeric user id. Users in containers often have no name. */
export const ownUserId = (): number => process.getuid?.() ?? 0;

const DEFAULT_FOLDER = '.keyspan';

/**
 * Takes the home's folder from the option, KEYSPAN_HOME or `~/.keyspan`, in that order.
 * @throws KeyspanError KeyspanUsage if the option is empty, KeyspanConfig if the user has no home
 * directory
 */
export function resolveRoot(option?: string): string {
  if (option === '') throw new KeyspanError('KeyspanUsage', '--home is empty');
  const given = option ?? readVariable('KEYSPAN_HOME');
  return resolve(expandTilde(given ?? join(requireHomeDirectory(), DEFAULT_FOLDER)));
}

/** The user's home directory, if any. A user without a passwd entry has one only if HOME is set. */
export function homeDirectory(): string | undefined {
  return tryOr(() => homedir() || undefined, undefined);
}

/** The user's folder for caches, which may not exist yet. */
export function cacheDirectory(): string | undefined {
  const given = readVariable('XDG_CACHE_HOME');
  const home = homeDirectory();
  return given !== undefined && isAbsolute(given) ? given : home && join(home, '.cache');
}

/** Whether this is the home that commands use when none is named. */
export function isDefaultHome({ root }: Home): boolean {
  const home = homeDirectory();
  return home !== undefined && root === resolve(home, DEFAULT_FOLDER);
}

/** Expands a leading `~`, which a shell leaves alone in files, in quotes and after `--option=`. */
export const expandTilde = (path: string): string =>
  path.replace(/^~(?=\/|$)/, (tilde) => homeDirectory() ?? tilde);

/** Requires a home directory, because an empty HOME would resolve to the current folder. */
function requireHomeDirectory(): string {
  const found = homeDirectory();
  if (found !== undefined) return found;
  const message = 'This user has no home directory: set KEYSPAN_HOME, or give --home.';
  throw new KeyspanError('KeyspanConfig', message);
}

const RUNTIME_BASE_MAX_CHARS = 40;

/**
 * Picks the parent of the socket directory. XDG_RUNTIME_DIR is checked first, because under `su`
 * and cron it may belong to another user or a finished login.
 */
function runtimeBase(): string {
  const own = readVariable('XDG_RUNTIME_DIR');
  const found = own !== undefined && isOwnedFolder(own) ? own : tmpdir();
  return found.length <= RUNTIME_BASE_MAX_CHARS ? found : '/tmp';
}

function isOwnedFolder(path: string): boolean {
  try {
    accessSync(path, constants.W_OK | constants.X_OK);
    return statSync(path).uid === ownUserId();
  } catch {
    return false;
  }
}

export function layOut(root: string, runtime: string): Home {
  const secrets = join(root, 'secrets');
  const shared = join(root, 'public');
  const logs = join(root, 'logs');
  return Object.freeze({
    root,
    config: join(root, 'keyspan.yaml'),
    secrets,
    installationKey: join(secrets, 'installation.key'),
    clientKey: join(secrets, 'root.key'),
    public: shared,
    customerCa: join(shared, 'customerCA.crt'),
    clientCertificate: join(shared, 'root.crt'),
    awsRoot: join(shared, 'AWS_CloudHSM_Root-G1.crt'),
    manufacturerRoot: join(shared, 'liquid_security_certificate.crt'),
    attestationRoot: join(root, 'attestation-root.pem'),
    store: join(root, 'store'),
    hsms: join(root, 'hsms'),
    backups: join(root, 'backups'),
    objects: join(root, 'objects'),
    intents: join(root, INTENTS_FOLDER),
    logs,
    daemonLog: join(logs, 'daemon.log'),
    audit: join(root, 'audit'),
    ephemeralMark: join(root, 'ephemeral'),
    daemonRecord: join(root, 'daemon.json'),
    lastStart: join(root, 'last-start.json'),
    lock: join(root, 'restart.lock'),
    machine: join(root, 'machine.json'),
    innerRefusals: join(root, 'inner-refusals.txt'),
    cliHistory: join(root, 'cloudhsm-cli-history'),
    runtime,
    operatorSocket: join(runtime, 'admin.sock'),
    pkcs11Socket: join(runtime, 'pkcs11.sock'),
  });
}

/** Whether the installation is deleted when it stops, so that none of its files needs flushing. */
export const isEphemeral = (home: Home): boolean => existsSync(home.ephemeralMark);

/** The folder of S3's intents, in a home or in the directory that several machines share. */
export const INTENTS_FOLDER = 'intents';
export const isIntentFile = (name: string): boolean => /^[0-9a-f]{16}-\d+\.json$/.test(name);

/** The files in a home's folder `store`. */
export const DATABASE_FILE = 'store.db';
export const JOURNAL_FILE = `${DATABASE_FILE}-journal`;
export const SPARE_COPIES_FILE = 'spare-copies.json';

/** Whether it is a file of the store that a start has kept as it found it. */
export const isKeptFile = (name: string): boolean =>
  /^store\.db(-wal|-journal)?\.stale-[0-9a-f]{12}$/.test(name);

/** The file by which a running daemon and its HSMs recognize their home. */
export const locateWitness = (home: Home): string =>
  isEphemeral(home) ? home.secrets : join(home.store, DATABASE_FILE);

/** The audit log of an HSM, which the operator may read. */
export const hsmAuditPath = (home: Home, hsm: HsmId): string => join(home.audit, `${hsm}.jsonl`);

/** The file in an HSM's directory that identifies its process. */
export const HSM_PID_FILE = 'pid';

/** The folder in `hsms` in which a recovery tries a token. */
export const TRIAL_FOLDER = '.trial';
