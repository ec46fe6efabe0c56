import { once } from 'node:events';
import { existsSync, statSync } from 'node:fs';
import { createConnection } from 'node:net';
import { splitRemedy } from '../../core/errors/remedy.js';
import { getSocketPathMaxBytes } from '../../core/network/server.js';
import { loadAllAlgorithms } from '../../core/packaging/algorithm-packages.js';
import { isArchive } from '../../core/processes/distribution.js';
import { listArchiveDamage, REPAIR_ADVICE } from '../../core/packaging/archive-check.js';
import { LIMITS } from '../../core/limits.js';
import { isOnPath, readVariable, type Environment } from '../../core/processes/environment.js';
import { isKeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import {
  abortsOnGcmWithoutData,
  GCM_PROBLEM,
  GCM_REMEDY,
} from '../../core/pkcs11-libraries/gcm-probe.js';
import { findCacheInUse, findModuleLibrary } from '../../core/pkcs11-libraries/module-profile.js';
import { suggestStart } from '../../home/service.js';
import type { InstallationStatus, TokenStatus } from '../../protocol/keyspan/operator.js';
import { findMissingParts } from '../installation/missing-parts.js';
import {
  warnOfExpiringClients,
  warnOfReadableSecret,
  warnOfRootCertificate,
} from '../installation/upkeep.js';
import { describeVersion } from '../version-text.js';
import { callAnyVersion } from '../../installation/operator-client.js';
import { listClusters } from '../../installation/cluster-selection.js';
import { describeFaults } from '../status-text.js';
import { diagnoseAwsClients } from './aws-clients.js';
import { diagnoseClientFolder } from './folder-diagnosis.js';
import { judgeClusterCertificates } from '../clusters/certificate-findings.js';
import { fine, wrong, type Finding, warning } from '../finding.js';
import {
  applicationSocket,
  clientVersion,
  findClientModule,
  findModuleFile,
  hasOpensslEngine,
  parseSocketAddress,
} from '../../native-files/client-module.js';
import { applicationModule, isFoundWithoutSocket } from '../../native-files/own-module.js';
import { diagnoseProxy } from './proxy-finding.js';
import { diagnoseRedirect } from './redirect-diagnosis.js';
import { loadModules } from '../../installation/requirements.js';
import { isUsable } from '../../protocol/cloudhsm/usable-states.js';
import { judgeDaemon } from '../installation/daemon-findings.js';

/** Checks everything between an application and the cluster. */
export async function diagnose(
  home: Home,
  env: Readonly<Record<string, string | undefined>>,
): Promise<Finding[]> {
  // `aws --version` takes longer than all other checks together, so they run meanwhile
  const [applications, installation] = await Promise.all([
    diagnoseApplications(env),
    diagnoseInstallation(home, env),
  ]);
  return [...installation, ...applications];
}

async function diagnoseInstallation(home: Home, env: Environment): Promise<Finding[]> {
  const status = await fetchStatus(home);
  const other = givenSocket(env)?.path;
  // a service that has access through a group uses another user's installation
  if (!status && other !== undefined && other !== applicationSocket(home)) {
    return [await checkOtherUsersSocket(other)];
  }
  const needed = await machine();
  return [
    // problems with the machine cause all the other problems, so list them first
    ...needed.filter(({ isFine }) => !isFine),
    ...(status ? await judgeDaemon(home, status) : []),
    ...daemon(home, status),
    ...(status ? await judgeClusterCertificates(home, status) : []),
    ...(status ? await warnOfExpiringClients(home) : []),
    ...(status ? await findMissingParts(home, status) : []),
    ...warnOfRootCertificate(home),
    ...(await warnOfReadableSecret(home)),
    ...faults(status?.activeFaults),
    ...(await socket(home)),
    ...address(home, env),
    ...diagnoseProxy(status, env),
    ...(await diagnoseRedirect(home, status, env)),
    ...needed.filter(({ isFine }) => isFine),
  ];
}

/** Checks a client of another machine's installation, which needs no daemon and no SoftHSM2. */
export async function diagnoseClient(folder: string, env: Environment): Promise<Finding[]> {
  return [
    ...(await diagnoseClientFolder(folder)),
    ...checkKeyspan(),
    ...(await diagnoseApplications(env)),
  ];
}

async function diagnoseApplications(env: Environment): Promise<Finding[]> {
  const [clients, found] = await Promise.all([diagnoseAwsClients(env), modules()]);
  return [...found, ...tools(env), ...clients];
}

/**
 * Installs what the HSMs need, and checks only that: no daemon is running yet.
 * @throws KeyspanError KeyspanConfig if it cannot be installed
 */
export async function fixMachine(): Promise<Finding[]> {
  const { provideSoftHsm } = await import('../../installation/softhsm/provide-softhsm.js');
  await provideSoftHsm();
  return await machine();
}

/** Checks what the HSMs need. */
async function machine(): Promise<Finding[]> {
  const look = async (find: () => string | Promise<string>): Promise<Finding> => {
    try {
      return fine(await find());
    } catch (error) {
      if (!isKeyspanError(error)) throw error;
      const { problem, remedy = 'Run keyspan up for details.' } = splitRemedy(error, error.message);
      return wrong(problem, remedy);
    }
  };
  const cache = findCacheInUse();
  const onPath = 'keyspan run adds it to the PATH of its command.';
  return [
    ...checkKeyspan(),
    await look(() => `the HSMs' PKCS #11 module is ${findModuleLibrary()}`),
    ...(cache ? [fine(`softhsm2-util is in ${cache.programs}`, onPath)] : []),
    await look(async () => {
      await loadModules();
      return 'the native modules can be loaded';
    }),
    ...(abortsOnGcmWithoutData() ? [warning(GCM_PROBLEM, GCM_REMEDY)] : []),
    checkAlgorithms(),
  ];
}

function checkKeyspan(): Finding[] {
  return [fine(`Keyspan ${describeVersion().text}`), ...(isArchive() ? [checkArchive()] : [])];
}

function checkArchive(): Finding {
  const damage = listArchiveDamage();
  if (damage.length === 0) return fine('the archive is complete');
  return wrong(damage.join('; '), REPAIR_ADVICE);
}

function checkAlgorithms(): Finding {
  try {
    loadAllAlgorithms();
    return fine('ML-DSA, ML-KEM and Ed25519ph can be loaded');
  } catch (error) {
    if (!isKeyspanError(error)) throw error;
    return wrong('ML-DSA, ML-KEM or Ed25519ph will fail', error.message);
  }
}

async function fetchStatus(home: Home): Promise<InstallationStatus | undefined> {
  try {
    return await callAnyVersion(home, 'Status');
  } catch (error) {
    if (isKeyspanError(error)) return undefined;
    throw error;
  }
}

function daemon(home: Home, status: InstallationStatus | undefined): Finding[] {
  if (!status) {
    const advice = `Start it: ${suggestStart(home)}. Without it applications see no slots.`;
    return [wrong('no daemon is running', advice)];
  }
  const active = listClusters(status).filter(({ state }) => isUsable(state));
  if (active.length === 0) {
    return [fine('the daemon is running'), wrong('no cluster is ACTIVE', 'See: keyspan status')];
  }
  const role = status.tokens ? 'is active' : 'is a slot';
  const findings = active.map(({ id, hsms }) => {
    const serving = hsms.filter(({ state }) => state === 'ACTIVE').length;
    const what = `${id} ${role}; ${serving} of ${hsms.length} HSMs are active`;
    return serving > 0 ? fine(what) : wrong(what, 'Start one: keyspan hsm start ID');
  });
  return [...findings, ...(status.tokens ? tokens(status.tokens) : [])];
}

function faults(count: number | undefined): Finding[] {
  const advice = 'See them with keyspan fault list, and remove them with keyspan fault clear.';
  return count ? [warning(describeFaults(count), advice)] : [];
}

/** Checks the tokens of the softhsm profile. */
function tokens(all: readonly TokenStatus[]): Finding[] {
  if (all.length === 0) {
    return [
      fine('the softhsm profile has no tokens yet', 'Create one: keyspan token create LABEL'),
    ];
  }
  const count = all.length === 1 ? '1 token' : `${all.length} tokens`;
  const setPin = 'Its security officer can set one: pkcs11-tool --init-pin';
  return [
    fine(`the softhsm profile has ${count} and a free slot`),
    ...all
      .filter(({ hasPin }) => !hasPin)
      .map(({ label }) => wrong(`the token ${label} has no user PIN`, setPin)),
  ];
}

/** Checks the socket of another user's daemon. */
async function checkOtherUsersSocket(path: string): Promise<Finding> {
  const answer = await probeSocket(path);
  if (answer === 'yes') return fine(`${path} responds`);
  if (answer !== 'EACCES') return wrong(`nothing responds on ${path}`, 'Is its daemon running?');
  const advice =
    "Only the socket's owner or group has access: join the group, or see up --pkcs11-group.";
  return wrong(`you have no access to ${path}`, advice);
}

async function socket(home: Home): Promise<Finding[]> {
  const path = applicationSocket(home);
  const isGroups = path !== home.pkcs11Socket;
  const found: Finding[] = [];
  if (Buffer.byteLength(path) > getSocketPathMaxBytes()) {
    const advice = 'Set XDG_RUNTIME_DIR to a shorter directory, and start the daemon again.';
    found.push(wrong(`${path} is too long for a socket`, advice));
  }
  if (!existsSync(path)) return [...found, wrong(`${path} does not exist`, suggestStart(home))];
  const { mode, uid, gid } = statSync(path);
  const own = process.getuid?.() ?? uid;
  if (uid !== own && own !== 0) {
    found.push(wrong(`${path} belongs to another user`, 'Run the daemon as yourself.'));
  } else if ((mode & (isGroups ? 0o007 : 0o077)) !== 0) {
    found.push(wrong(`other users can open ${path}`, `chmod 600 ${path}`));
  } else if ((await probeSocket(path)) === 'yes') {
    const whose = isGroups ? `accessible to you and group ${gid}` : 'accessible only to you';
    found.push(fine(`${path} is ${whose}, and responds`));
  } else found.push(wrong(`nothing responds on ${path}`, 'keyspan down, then keyspan up --detach'));
  return found;
}

/**
 * Tests whether the socket speaks p11-kit's protocol, which begins with one byte in each direction.
 * Returns `yes`, a system error code, or `no`.
 */
async function probeSocket(path: string): Promise<string> {
  const stream = createConnection(path);
  try {
    stream.write(Buffer.of(0));
    const signal = AbortSignal.timeout(LIMITS.operator_timeout_ms);
    const [first] = (await once(stream, 'data', { signal })) as [Buffer];
    return first.length === 1 && first[0] === 0 ? 'yes' : 'no';
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? 'no';
  } finally {
    stream.destroy();
  }
}

/**
 * Returns the application socket named in the environment. `path` is absent if the address is not a
 * socket path.
 */
function givenSocket(env: Environment): { name: string; value: string; path?: string } | undefined {
  const own = readVariable('KEYSPAN_PKCS11_SOCKET', env);
  if (own !== undefined) return { name: 'KEYSPAN_PKCS11_SOCKET', value: own, path: own };
  const value = readVariable('P11_KIT_SERVER_ADDRESS', env);
  const path = value === undefined ? undefined : parseSocketAddress(value);
  if (value === undefined) return undefined;
  return { name: 'P11_KIT_SERVER_ADDRESS', value, ...(path !== undefined && { path }) };
}

function address(home: Home, env: Environment): Finding[] {
  const port = readVariable('KEYSPAN_PKCS11_ADDRESS', env);
  if (port !== undefined) {
    const note = 'If it cannot connect, it prints the reason. Try: keyspan pkcs11 show';
    return [fine(`Keyspan's PKCS #11 module uses KEYSPAN_PKCS11_ADDRESS, ${port}`, note)];
  }
  const given = givenSocket(env);
  const path = applicationSocket(home);
  if (given?.path === path || given?.path === home.pkcs11Socket) {
    return [fine(`${given.name} refers to this installation`)];
  }
  if (!given && isFoundWithoutSocket(home, env)) {
    const note = "p11-kit's client also needs P11_KIT_SERVER_ADDRESS: see keyspan pkcs11 env.";
    return [fine("Keyspan's PKCS #11 module finds this installation", note)];
  }
  const file = given ? undefined : findModuleFile(path);
  if (file !== undefined) {
    const note =
      'This is enough for applications that use p11-kit; others need keyspan pkcs11 env.';
    return [fine(`${file} refers to this installation`, note)];
  }
  const how = 'eval "$(keyspan pkcs11 env)"';
  const what = given ? `${given.name} is ${given.value}` : 'P11_KIT_SERVER_ADDRESS is not set';
  return [wrong(what, `${how}, or keyspan pkcs11 config p11-kit`)];
}

/**
 * Checks Keyspan's module, compiling it if necessary, and p11-kit's client, which some applications
 * use.
 */
async function modules(): Promise<Finding[]> {
  const stock = stockModule();
  try {
    const { path, reason } = await applicationModule();
    if (reason === undefined)
      return [fine(path, 'It supports every mechanism of the HSMs.'), ...stock];
    return [fine("Keyspan's PKCS #11 module is not compiled (optional)", reason), ...stock];
  } catch (error) {
    if (!isKeyspanError(error)) throw error;
    return [wrong("Keyspan's PKCS #11 module is not compiled", error.message), ...stock];
  }
}

function stockModule(): Finding[] {
  const path = findClientModule();
  if (path === undefined) {
    return [
      fine('p11-kit-client.so is not installed (optional)', 'Its package is p11-kit-modules.'),
    ];
  }
  const found = clientVersion();
  if (!found)
    return [fine(path, 'Its version is unknown, so its supported mechanisms are unknown too.')];
  return [
    fine(`${path}, version ${found.version}`, found.isWide ? NEW_CLIENT_LIMITS : OLD_CLIENT_LIMITS),
  ];
}

const OLD_CLIENT_LIMITS =
  'This version does not support AES-GCM, -CBC or -CTR, ECDH, ECDSA or PSS with a hash, or CMAC.';
const NEW_CLIENT_LIMITS = 'No version supports EdDSA, or wrapping with AES-KEY-WRAP.';

/** Optional programs from the documentation, with their Debian packages. */
const TOOLS = {
  'pkcs11-tool': 'opensc',
  p11tool: 'gnutls-bin',
  'p11-kit': 'p11-kit',
  'ssh-keygen': 'openssh-client',
  certutil: 'libnss3-tools',
  keytool: 'default-jdk-headless',
} as const;
const ENGINE = { name: "OpenSSL's PKCS #11 engine", pack: 'libengine-pkcs11-openssl' };

function tools(env: Readonly<Record<string, string | undefined>>): Finding[] {
  const programs = Object.entries(TOOLS).map(([name, pack]) =>
    tool(name, pack, isOnPath(name, env)),
  );
  return [...programs, tool(ENGINE.name, ENGINE.pack, hasOpensslEngine())];
}

const tool = (name: string, pack: string, isHere: boolean): Finding =>
  isHere ? fine(name) : fine(`${name} is not installed (optional)`, `Its package is ${pack}.`);
