// The main module of an HSM process, loaded by `program.ts`. No other process uses its token.
import { rmSync, writeSync } from 'node:fs';
import { systemClock } from '../core/clock.js';
import { isKeyspanError, KeyspanError } from '../core/errors.js';
import { FaultRules } from '../core/faults/fault-rules.js';
import { isForClient } from '../protocol/fault-names.js';
import { LIMITS } from '../core/limits.js';
import { readPasswordCost } from '../core/cryptography/password-cost.js';
import { reportRefusedConnections } from '../core/network/refused-connections.js';
import { startThread } from '../core/processes/thread.js';
import { loadCryptoki } from './token/cryptoki.js';
import { Flusher } from './token/flusher.js';
import type { Token } from './token/token.js';
import { FileRemover } from './token/removal/file-remover.js';
import { computeFingerprint, hasTornFiles } from './token/keys/files-fingerprint.js';
import { loadModuleProfile, prepareTokenDirectory, quarantineTornFiles } from './token/softhsm.js';
import { HsmAuditLog } from './state/audit-log.js';
import { newClusterKey } from './state/cluster-key.js';
import { deferredLog, type HsmLog } from './state/deferred-log.js';
import { giveUpHome, watchHome } from './home-watch.js';
import { Installer } from './state/installer.js';
import {
  getApplicationSocket,
  getPartitionDirectory,
  HEARTBEAT_FD,
  launch,
  notice,
  STAGE_MARK,
  type Launch,
  type Launched,
} from '../protocol/hsm-launch.js';
import { Hsm } from './state/hsm.js';
import {
  readManifest,
  writeManifest,
  type Manifest,
  type ManifestLocation,
} from './state/manifest.js';
import { openToken } from './state/open-token.js';
import { selfTest } from './state/self-test.js';
import { HAS_PROCESS_STATES, waitedMs } from '../core/processes/process-state.js';
import { isHomeInPlace } from '../core/files/home-guard.js';
import { Service } from './service.js';

/** Writes to a pipe that the daemon reads. */
function writeToDaemon(fd: number, text: string): void {
  try {
    writeSync(fd, text);
  } catch {
    // the daemon is not reading right now, or has exited, which closing standard input also signals
  }
}

const STDOUT_FD = 1;
const report = (line: Launched): void => writeToDaemon(STDOUT_FD, `${JSON.stringify(line)}\n`);

/** Shows progress that the daemon cannot see for itself, because it involves no reads. */
const reportStage = (): void => writeToDaemon(HEARTBEAT_FD, STAGE_MARK);

/**
 * Reads the launch line. Standard input stays open afterwards; when it closes, the daemon has
 * exited.
 */
async function readLaunch(): Promise<Launch> {
  let bytes = Buffer.alloc(0);
  await new Promise<void>((resolve, reject) => {
    const take = (chunk: Buffer): void => {
      bytes = Buffer.concat([bytes, chunk]);
      if (!chunk.includes('\n')) return;
      process.stdin.off('data', take).pause();
      resolve();
    };
    process.stdin.on('data', take).once('end', resolve).once('error', reject);
  });
  return launch(JSON.parse(bytes.toString('utf8', 0, bytes.indexOf('\n'))));
}

/** Passes on the lines that follow the launch line. */
function readLines(take: (line: string) => void): void {
  let rest = '';
  const split = (chunk: string): void => {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) take(line);
  };
  process.stdin.setEncoding('utf8').on('data', split).resume();
}

/** @param reopen called with the socket's path when the daemon has restored its folder */
function readNotices(reopen: (socket: string) => void): void {
  readLines((line) => {
    const { socket, isHomeLost } = notice(JSON.parse(line));
    if (isHomeLost) giveUpHome();
    if (socket !== undefined) reopen(socket);
  });
}

/**
 * Sends heartbeats, which show that the main thread's event loop is running. If they stop, the
 * daemon must tell a busy HSM from a hung one. On Linux, it reads that from /proc. Elsewhere, a
 * worker thread takes over the heartbeats, and reports when the main thread is busy.
 */
function startHeartbeat(): void {
  // `BEATS` in src/cluster/supervision/process.ts has the meaning of these bytes
  const mark = HAS_PROCESS_STATES ? 'a' : 'c';
  const beat = (): void => writeToDaemon(HEARTBEAT_FD, mark);
  beat();
  const { heartbeat_interval_ms, heartbeat_slow_ms } = LIMITS;
  const beats = setInterval(beat, HAS_PROCESS_STATES ? heartbeat_slow_ms : heartbeat_interval_ms);
  if (HAS_PROCESS_STATES) return;
  // delayed, because starting the thread takes a third of the startup CPU time, and other HSMs are
  // starting too
  setTimeout(() => beatInThread(() => clearInterval(beats)), LIMITS.heartbeat_begin_ms);
}

function beatInThread(running: () => void): void {
  const turns = new Int32Array(new SharedArrayBuffer(4));
  const intervalMs = LIMITS.heartbeat_interval_ms;
  setInterval(() => Atomics.add(turns, 0, 1), intervalMs / 2).unref();
  const workerData = { fd: HEARTBEAT_FD, intervalMs, turns };
  const worker = startThread('dist/hsm/heartbeat-worker.cjs', { workerData });
  worker.once('message', running).unref();
}

/**
 * Background work waits this long, so that other starting HSMs and the first requests have
 * priority.
 */
const IDLE_AFTER_MS = 3_000;
/** file timestamps can lag behind the clock */
const FILE_TIME_LAG_MS = 1_000;
/** a batch of this size takes about 5 ms */
const OBJECTS_PER_BATCH = 64;
/** shorter waits are ignored */
const FRACTION_MS = 100;

/** The state at the start of this process. */
interface StartState {
  /** the fingerprint in the manifest; undefined without a valid manifest */
  readonly fingerprint: string | undefined;
  /** simulated time; files that have not changed since then are known not to be torn */
  readonly sweptAt: number;
}

/** Loads the PKCS #11 module while waiting for the launch line. */
function preload(): void {
  try {
    loadCryptoki(loadModuleProfile().library);
  } catch {
    // the error is reported when the token is opened
  }
}

/** Quarantines torn (partially written) files. Not needed after a clean stop. */
function sweep(directory: string, log: HsmLog): void {
  const torn = quarantineTornFiles(directory);
  if (torn.length > 0) log.warn({ torn }, 'torn object files were quarantined');
}

/** Lists objects and verifies key copies in the background, ahead of their first use. */
function proveInBackground(hsm: Hsm, stopping: AbortSignal): void {
  const step = (): void => {
    if (hsm.phase !== 'member' || stopping.aborted) return;
    const { keyring, dataListing } = hsm.member;
    const isListing =
      keyring.listSome(OBJECTS_PER_BATCH) || dataListing.readSome(OBJECTS_PER_BATCH);
    if (isListing || keyring.proveSome(20)) setTimeout(step, 5);
    else loadMasking(hsm);
  };
  setTimeout(step, IDLE_AFTER_MS).unref();
}

/** Loads the masking keys before their first use. */
function loadMasking(hsm: Hsm): void {
  try {
    void hsm.masking;
  } catch (error) {
    // the error is reported when the keys are first used
    if (!isKeyspanError(error)) throw error;
  }
}

/** Writes a manifest of the token for the next start, unless the token has errors. */
function saveManifest(hsm: Hsm, place: ManifestLocation, start: StartState): void {
  if (!isHomeInPlace()) return;
  const { directory } = place;
  const fingerprint = computeFingerprint(directory);
  if (fingerprint === start.fingerprint || hsm.phase !== 'member') return;
  reportStage();
  while (hsm.member.keyring.listSome(OBJECTS_PER_BATCH));
  const notes = hsm.notes();
  reportStage();
  if (!notes || hasTornFiles(directory, start.sweptAt)) return;
  reportStage();
  if (hsm.findDamage().length > 0) return;
  reportStage();
  writeManifest(place, { fingerprint, ...notes });
}

/**
 * Exits after `ms`, plus any time that this thread spends waiting for a CPU.
 * @param waited the thread's total CPU wait time so far, in milliseconds
 */
function exitAfter(ms: number, waited: number, spentMs = 0): void {
  const check = (): void => {
    const now = waitedMs();
    const more = Math.min(now - waited, LIMITS.hsm_stop_busy_max_ms - spentMs - ms);
    if (more < FRACTION_MS) process.exit(1);
    exitAfter(more, now, spentMs + ms);
  };
  setTimeout(check, ms).unref();
}

function createFaultRules(settings: Launch): FaultRules | undefined {
  if (!settings.faults) return undefined;
  const faults = new FaultRules(isForClient);
  for (const rule of settings.faults) faults.add(rule);
  return faults;
}

/** Wipes the working directories of partitions, which a killed process leaves behind. */
function clearPartitions(socket: string): string {
  const directory = getPartitionDirectory(socket);
  rmSync(directory, { recursive: true, force: true });
  return directory;
}

/** Reads the manifest, or quarantines torn files if there is no valid one. */
function examineFiles(
  place: ManifestLocation,
  log: HsmLog,
): { manifest: Manifest | undefined; start: StartState } {
  const { directory } = place;
  const sweptAt = systemClock().simulated() - FILE_TIME_LAG_MS;
  const manifest = readManifest(place, computeFingerprint(directory));
  const start = { fingerprint: manifest?.fingerprint, sweptAt };
  reportStage();
  if (!manifest) sweep(directory, log);
  return { manifest, start };
}

function attachRemover(token: Token, userPin: Uint8Array): FileRemover {
  const remover = new FileRemover(token, userPin);
  token.remover = remover;
  remover.indexInBackground();
  return remover;
}

async function serve(settings: Launch, log: HsmLog): Promise<void> {
  const soPin = Buffer.from(settings.soPin, 'base64');
  const userPin = Buffer.from(settings.userPin, 'base64');
  const { hsm: id, cluster, boot, directory, fips } = settings;
  prepareTokenDirectory(directory);
  const place = { directory, hsm: id, userPin };
  const clusterKey = settings.makesCsr ? newClusterKey() : undefined;
  const clock = systemClock();
  const { manifest, start } = examineFiles(place, log);
  const token = openToken(settings, { soPin, userPin }, log);
  selfTest(token);
  const remover = attachRemover(token, userPin);
  if (settings.flushes) token.flusher = new Flusher(directory);
  await token.flusher?.flushAtStart({ wasStoppedCleanly: manifest !== undefined });
  reportStage();
  const { install, generateRsa } = new Installer({ directory, cluster }, () => hsm.masking);
  const identity = { hsm: id, cluster, boot, soPin, userPin };
  const faults = createFaultRules(settings);
  const audit = new HsmAuditLog({ path: settings.audit, log, now: () => clock.real() });
  const hsm: Hsm = new Hsm({
    identity,
    token,
    install,
    generateRsa,
    fips,
    passwordCost: readPasswordCost(),
    faults,
    audit,
    directSocket: getApplicationSocket(settings.socket),
    partitionDirectory: clearPartitions(settings.socket),
  });
  hsm.clusterKey = clusterKey;
  const lacking = hsm.load(manifest);
  if (lacking.length > 0 && settings.serial !== null) {
    log.warn({ lacking }, 'the HSM must join before it serves');
  }
  if (hsm.isLarge) remover.indexSome(Infinity);
  const service = new Service({ hsm, log });
  reportRefusedConnections((message) => log.warn({}, message));
  let { socket } = settings;
  await service.listen(socket);
  const stopping = new AbortController();
  proveInBackground(hsm, stopping.signal);
  const stop = (): void => {
    stopping.abort();
    void service
      .drain()
      .then(() => token.flusher?.flush())
      .then(() => saveManifest(hsm, place, start))
      .catch((error: unknown) => log.warn({ err: error }, 'the manifest could not be written'))
      .finally(() => {
        audit.close();
        clearPartitions(socket);
        process.exit(0);
      });
    exitAfter(LIMITS.hsm_stop_timeout_ms, waitedMs());
  };
  if (!process.stdin.readable) return stop();
  process.stdin.once('end', stop).once('error', stop);
  readNotices((path) => {
    socket = path;
    service.reopen(socket).catch((err: unknown) => log.warn({ err }, 'the socket stays closed'));
  });
  process.once('SIGTERM', stop);
  // Ctrl-C reaches the whole process group, but the daemon decides when HSMs stop
  process.on('SIGINT', () => undefined);
  report({ listening: true, serial: token.info.serial });
  startHeartbeat();
}

async function main(): Promise<void> {
  let log: HsmLog | undefined;
  try {
    preload();
    const settings = await readLaunch();
    process.title = `keyspan ${settings.hsm}`;
    watchHome(settings);
    log = deferredLog(settings.log, { hsm: settings.hsm });
    await serve(settings, log);
  } catch (error) {
    log?.fatal({ err: error }, 'the HSM cannot start');
    const message = error instanceof Error ? error.message : 'unknown';
    report({ failed: error instanceof KeyspanError ? error.code : 'HsmDeviceError', message });
    process.stdin.destroy();
    setTimeout(() => process.exit(1), 200);
  }
}

// no top-level await, because scripts/build/pack.mjs builds CommonJS
void main();
