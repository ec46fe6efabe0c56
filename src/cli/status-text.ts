import type {
  ClusterStatus,
  HsmStatus,
  InstallationStatus,
  ListenerName,
  RemoteListener,
  TokenStatus,
} from '../protocol/keyspan/operator.js';
import { line, printable } from '../core/text/printable-text.js';
import { OLD_STORE_ADVICE } from '../core/recovery/recovery-advice.js';
import { describeHiddenTokens } from '../core/recovery/token-advice.js';
import { describeTrouble, keyStoreTable } from './key-stores/key-store-text.js';
import { findUserLock, formatUserLock } from './key-stores/user-lock.js';
import { table } from '../terminal/output.js';
import type { MachineStatus } from '../protocol/keyspan/machines.js';
import { warnOfFipsMode } from '../installation/softhsm/fips-warning.js';
import { describeTokenLosses, TOKEN_LOSS_REMEDY } from '../protocol/keyspan/token-loss.js';
import { adviseOnAbsentHsms } from './absent-hsms.js';
import { formatRemedy, formatTroubles } from './kms/trouble-text.js';
import { addHome, addHomeToMessage } from '../terminal/advised-home.js';

/** Formats the HSMs as a table, with the reason for those that are not active. */
export function hsmTable(hsms: readonly (HsmStatus & { readonly cluster?: string })[]): string {
  const hasClusters = new Set(hsms.map(({ cluster }) => cluster)).size > 1;
  const hasReasons = hsms.some(({ reason }) => reason !== undefined);
  const hasMachines = hsms.some(({ machine }) => machine !== undefined);
  return table(
    [
      'HSM',
      'AZ',
      ...(hasMachines ? ['MACHINE'] : []),
      'STATE',
      'ENI',
      'PID',
      'KEYS',
      ...(hasClusters ? ['CLUSTER'] : []),
      ...(hasReasons ? ['REASON'] : []),
    ],
    hsms.map((hsm) => [
      hsm.id,
      hsm.az,
      ...(hasMachines ? [hsm.machine ?? '-'] : []),
      hsm.state,
      formatEni(hsm),
      String(hsm.pid ?? '-'),
      String(hsm.keys ?? '-'),
      ...(hasClusters ? [hsm.cluster ?? '-'] : []),
      ...(hasReasons ? [inOneLine(hsm.reason ?? '')] : []),
    ]),
  );
}

/** @returns a paragraph if all HSMs of the cluster keep failing to start, or else nothing */
export function formatOutage({ id, recovery }: ClusterStatus): string[] {
  if (!recovery) return [];
  const remedy = formatRemedy({ advice: recovery.text, commands: recovery.commands });
  return ['', line`${id} has no active HSM.`, ...remedy];
}

/** The trouble of a cluster without an active HSM has this advice already. */
function formatAbsentHsms(status: InstallationStatus, cluster: ClusterStatus): string[] {
  const { id } = cluster;
  const isExplained = status.keyTroubles?.some(
    (trouble) => trouble.cluster === id && trouble.cause === 'no-hsm',
  );
  const advice = isExplained ? undefined : adviseOnAbsentHsms(status, cluster);
  return advice ? ['', line`Next step for ${id}: ${advice.reason}`, ...formatRemedy(advice)] : [];
}

const formatEni = ({ eniIp, privateIp = eniIp }: HsmStatus): string =>
  privateIp === eniIp ? eniIp : `${privateIp} (listens on ${eniIp})`;

export const machineTable = (machines: readonly MachineStatus[]): string =>
  table(
    ['MACHINE', 'ZONE', 'STATE', 'ROLE', 'ADDRESS', 'VERSION', 'HSMS'],
    machines.map(({ name, zone, state, leader, address, version, hsms }) => {
      const role = state === 'UP' ? (leader ? 'leader' : 'follower') : '-';
      return [name, zone, state, role, address ?? '-', version ?? '-', String(hsms.length)];
    }),
  );

/** Formats the tokens as a table, followed by what they have lost. */
export function tokenTable(tokens: readonly TokenStatus[]): string {
  if (tokens.length === 0) return 'There are no tokens yet; slot 0 is free.';
  const rows = table(
    ['TOKEN', 'SLOT', 'SERIAL', 'OBJECTS', 'HSM'],
    tokens.map((one) => [
      one.label,
      `${one.slot}`,
      one.serial,
      `${one.objects}`,
      one.hsm ?? (one.isUnavailable ? 'none available' : '-'),
    ]),
  );
  const losses = describeTokenLosses(tokens);
  if (losses.length === 0) return rows;
  return [rows, '', ...losses, ...formatRemedy(TOKEN_LOSS_REMEDY)].join('\n');
}

const formatStoppedBackups = ({ id, backupsStopped: why }: ClusterStatus): string[] =>
  why ? ['', printable(addHomeToMessage(`The backups of ${id} have stopped: ${why}`))] : [];

const formatHiddenTokens = ({ id, hiddenTokens }: ClusterStatus): string[] =>
  hiddenTokens ? ['', line`${id}: ${describeHiddenTokens(hiddenTokens)}`] : [];

/** Collapses a reason to one line, because it may contain another program's output. */
const inOneLine = (text: string): string => text.replace(/[\p{C}\p{Z}]+/gu, ' ');

export const describeFaults = (count: number): string =>
  `${count} injected ${count === 1 ? 'fault is' : 'faults are'} active`;

const LISTENERS: Readonly<Record<ListenerName, string>> = {
  aws: 'the AWS endpoint',
  tunnel: 'the tunnel to the HSMs',
  websocket: 'the HSMs',
  pkcs11: 'the PKCS #11 port',
  xks: 'the XKS proxy',
  console: 'the console',
  machines: 'the port for its other daemons',
};

function describeRemote(remote: readonly RemoteListener[]): string[] {
  if (remote.length === 0) return ['remote    other machines can reach nothing'];
  return Object.entries(LISTENERS).flatMap(([name, title]) => {
    const found = remote.filter(({ listener }) => listener === name);
    if (!found[0]) return [];
    const heading = line`remote    other machines can reach ${title}, with ${found[0].needs}`;
    return [heading, ...found.map(({ address }) => line`          ${address}`)];
  });
}

/** @returns nothing if the installation enforces the default rules */
function describeEnforcement({ settings = {} }: InstallationStatus): string[] {
  const { enforce, checkPrincipals } = settings;
  if (enforce === true) return ["rules     all of AWS's rules are enforced"];
  if (enforce === false && checkPrincipals)
    return ["rules     only AWS's rules about principals are enforced"];
  if (enforce === false) return ["rules     AWS's rules are only reported, not enforced"];
  return checkPrincipals ? ["rules     AWS's rules about principals are enforced too"] : [];
}

/** Formats the status. */
export function statusText(status: InstallationStatus): string {
  const { cluster, clusters, tokens, keyStores } = status;
  const profile = status.settings?.['pkcs11Profile'];
  const pkcs11 = [
    status.endpoints.pkcs11Address,
    typeof profile === 'string' && profile !== 'pkcs11' && `${profile} profile`,
  ].filter(Boolean);
  const kind = status.ephemeral ? ', ephemeral' : '';
  const isUnexplained = ({ id }: ClusterStatus): boolean =>
    !status.keyTroubles?.some((trouble) => trouble.cluster === id);
  const all = [cluster ?? [], clusters].flat();
  // in a home that has changed, no HSM can be repaired
  const advised = status.homeChange ? [] : all;
  const lines = [
    `Keyspan ${status.version} is ${status.state} (process ${status.pid}${kind})`,
    line`home      ${status.home}`,
    ...(status.machine ? [line`machine   ${status.machine}`] : []),
    ...(cluster ? [formatClusterHeading(cluster)] : ['cluster   none']),
    ...status.endpoints.websocket.map((url) => line`endpoint  ${url}`),
    ...(status.endpoints.aws === '' ? [] : [line`aws       ${status.endpoints.aws}`]),
    ...(status.endpoints.metrics ? [`metrics   ${status.endpoints.metrics}`] : []),
    ...(status.endpoints.xks ? [`xks       ${status.endpoints.xks}`] : []),
    ...(pkcs11.length > 0 ? [line`pkcs11    ${pkcs11.join(', ')}`] : []),
    ...describeEnforcement(status),
    ...(status.remote ? describeRemote(status.remote) : []),
    ...(status.activeFaults
      ? [`faults    ${describeFaults(status.activeFaults)}; see ${addHome('keyspan fault list')}`]
      : []),
    ...(status.machines ? ['', machineTable(status.machines)] : []),
    ...(cluster ? ['', hsmTable(cluster.hsms)] : []),
    ...clusters.flatMap((one) => ['', formatClusterHeading(one), hsmTable(one.hsms)]),
    ...advised.filter(isUnexplained).flatMap(formatOutage),
    ...advised.flatMap((shown) => formatAbsentHsms(status, shown)),
    ...all.flatMap(formatStoppedBackups),
    ...(tokens ? ['', tokenTable(tokens)] : []),
    ...clusters.flatMap(formatHiddenTokens),
    ...(keyStores ? ['', keyStoreTable(keyStores)] : []),
    ...(keyStores ?? []).flatMap((store) => describeTrouble(store)),
    ...all.flatMap(({ id }) => formatUserLock(findUserLock(status, id))),
    ...formatTroubles(status.keyTroubles?.filter(({ keyStore }) => keyStore === undefined)),
  ];
  if (cluster && !cluster.keyAvailabilityCheck) {
    lines.push(
      '',
      'The key-availability rule is off: a new key is stored on only one HSM, and is lost if ' +
        'that HSM is lost.',
    );
  }
  if (cluster?.storeBehind) lines.push('', addHome(OLD_STORE_ADVICE));
  if (status.endpoints.awsNotice) lines.push('', addHomeToMessage(status.endpoints.awsNotice));
  if (status.endpoints.localNotice) lines.push('', status.endpoints.localNotice);
  const fipsWarning = warnOfFipsMode(status);
  if (fipsWarning) lines.push('', fipsWarning);
  for (const warning of status.warnings ?? []) lines.push('', addHomeToMessage(warning));
  return lines.join('\n');
}

export const formatClusterHeading = ({
  id,
  state,
  region,
  account,
  fips,
  mtlsEnforced,
}: ClusterStatus): string =>
  line`cluster   ${id} is ${state}, ${region}, account ${account}` +
  (fips ? ', FIPS mode' : '') +
  (mtlsEnforced ? ', mutual TLS enforced' : '');
