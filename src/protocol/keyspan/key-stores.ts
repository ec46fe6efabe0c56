// Custom key stores as the operator sees them, in the status and in the console.
import type { AdviceStep } from '../../core/advice.js';
import { printable } from '../../core/text/printable-text.js';
import { sh } from '../../core/text/shell-words.js';
import type { KeyTrouble } from './key-actions.js';

export interface KeyStoreSummary {
  readonly id: string;
  readonly name: string;
  readonly account: string;
  readonly region: string;
  readonly state: string;
  /** KMS's ConnectionErrorCode */
  readonly error?: string | undefined;
  /** one of the two is present */
  readonly cluster?: string | undefined;
  readonly proxy?: string | undefined;
  readonly clusterDeleted?: true;
  /** whether kmsuser needs a change, and a quorum must approve that */
  readonly needsApproval?: true;
  /** of the proxy, as this machine last saw it */
  readonly health?: ProxyHealth | undefined;
  /**
   * why keys of a connected CloudHSM key store do not work, or why its cluster is not fit for a
   * connection; absent if nothing is wrong
   */
  readonly troubles?: readonly KeyTrouble[] | undefined;
}

export interface ProxyHealth {
  readonly state: 'ACTIVE' | 'DEGRADED' | 'UNAVAILABLE';
  /** absent if it is active */
  readonly reason?: string | undefined;
  /** how to repair the proxy; only if it is unavailable */
  readonly advice?: string | undefined;
  /** these two are the proxy's own words */
  readonly model?: string | undefined;
  readonly managers: readonly Readonly<Record<'id' | 'model' | 'healthStatus', string>>[];
  /** ISO 8601 */
  readonly certificateExpires?: string | undefined;
}

/** One request of KMS to a proxy. */
export interface ProxyExchange {
  /** ISO 8601 */
  readonly time: string;
  /** of the XKS proxy API */
  readonly operation: string;
  readonly externalKey?: string | undefined;
  /** these four describe the request that KMS has got */
  readonly requestId: string;
  readonly kmsOperation: string;
  readonly principal?: string | undefined;
  readonly viaService?: string | undefined;
  /** the size of the plaintext or ciphertext */
  readonly dataBytes?: number | undefined;
  readonly requestBytes: number;
  readonly ms: number;
  /** these two are absent without a response */
  readonly responseBytes?: number | undefined;
  readonly status?: number | undefined;
  /** these two say why KMS has not accepted the answer */
  readonly fault?: string | undefined;
  readonly reason?: string | undefined;
}

export interface ProxyTracePage {
  /** oldest first */
  readonly exchanges: readonly ProxyExchange[];
  readonly next: number;
  /** how many were no longer kept */
  readonly dropped: number;
}

/** For an external store, INVALID_CREDENTIALS has nothing to do with `kmsuser`. */
const hasFailedAtProxy = ({ proxy, error = '' }: KeyStoreSummary): boolean =>
  proxy !== undefined && (error === 'INVALID_CREDENTIALS' || error.startsWith('XKS_PROXY_'));

/** @returns undefined if the store's proxy is healthy, or if it has none */
export function describeProxyTrouble(store: KeyStoreSummary): string | undefined {
  const { state, health } = store;
  if (health?.reason === undefined) return undefined;
  // the attempt did not get as far as the proxy, so the health is that of an earlier one
  if (state === 'FAILED' && !hasFailedAtProxy(store)) return undefined;
  const reason = health.reason.replace(/\.$/, '');
  if (state !== 'CONNECTED') return `The reason: ${reason}.`;
  const word = health.state === 'DEGRADED' ? 'degraded' : 'unhealthy';
  return `The proxy is ${word}: ${reason}.`;
}

/** @returns undefined unless a connected store's proxy is down. A degraded one still serves keys */
export function diagnoseProxy(store: KeyStoreSummary): KeyTrouble | undefined {
  if (store.state !== 'CONNECTED' || store.health?.state !== 'UNAVAILABLE') return undefined;
  const unusable = `The keys of the key store ${store.name} cannot be used.`;
  const { advice = 'Repair the proxy.' } = store.health;
  return {
    cause: 'proxy-unavailable',
    keyStore: store.id,
    reason: printable([unusable, describeProxyTrouble(store)].join(' ')),
    advice: `${advice} The keys work again as soon as the proxy does.`,
    commands: [sh`keyspan key-store show ${store.id}`],
  };
}

/**
 * The cause of each ConnectionErrorCode, and what to do about it (docs/reference/key-stores.md).
 * The codes of a proxy have several causes each, so their advice comes with the proxy's health.
 */
const ADVICE: Readonly<Record<string, string>> = {
  INVALID_CREDENTIALS:
    "The store's password is not that of kmsuser on every active HSM. Set a new one for both. " +
    'An earlier one will not work, because KMS replaces the password when it connects.',
  USER_LOCKED_OUT:
    'An HSM has seen five wrong passwords for kmsuser. Only a new password unlocks it.',
  USER_NOT_FOUND:
    'An active HSM has no crypto-user named kmsuser. Create the user, and ' +
    'give the store its password.',
  USER_LOGGED_IN: 'Someone else is logged in as kmsuser. Log that session out, and then reconnect.',
  INSUFFICIENT_CLOUDHSM_HSMS:
    'No HSM of the cluster is active. Start one, and reconnect once it is ACTIVE.',
  CLUSTER_NOT_FOUND:
    'The cluster was deleted. Create a cluster from its backup, and move the store to it.',
  NETWORK_ERRORS:
    "KMS cannot reach the HSMs. Check the cluster's security group and any injected " +
    'faults, and then reconnect.',
  SUBNET_NOT_FOUND:
    'A subnet of the cluster was deleted. Create a cluster from its backup, ' +
    'and move the store to it.',
  INSUFFICIENT_FREE_ADDRESSES_IN_SUBNET:
    'A subnet of the cluster has no free address for KMS. Free one, and then reconnect.',
  XKS_VPC_ENDPOINT_SERVICE_NOT_FOUND:
    'The VPC endpoint service was deleted, or its allowed principals lack ' +
    'cks.kms.REGION.amazonaws.com. Correct that, and then reconnect.',
  XKS_VPC_ENDPOINT_SERVICE_INVALID_CONFIGURATION:
    "The VPC endpoint service requires acceptance, or the proxy's endpoint is not its " +
    'verified private DNS name. Correct that, and then reconnect.',
};
const UNKNOWN =
  'The log of the daemon has the reason: run keyspan logs. Remove the cause, and then reconnect.';

/** The daemon remembers why a proxy failed only until it stops. */
const FORGOTTEN = 'Reconnect. If the proxy still fails, the error will say why.';

const USER_CHANGES: Readonly<Record<string, 'create' | 'change-password'>> = {
  INVALID_CREDENTIALS: 'change-password',
  USER_LOCKED_OUT: 'change-password',
  USER_NOT_FOUND: 'create',
};

/** The change of `kmsuser` that repairs an error, if there is one. */
export const findKmsUserChange = (error: string): 'create' | 'change-password' | undefined =>
  USER_CHANGES[error];

export const needsNewCluster = (error: string): boolean =>
  error === 'CLUSTER_NOT_FOUND' || error === 'SUBNET_NOT_FOUND';

/** The error to repair now. The cluster may have been deleted since the store failed. */
export const findCause = ({ error, clusterDeleted }: KeyStoreSummary): string | undefined =>
  error !== undefined && clusterDeleted ? 'CLUSTER_NOT_FOUND' : error;

export const findTrouble = (
  { troubles }: KeyStoreSummary,
  wanted: KeyTrouble['cause'],
): KeyTrouble | undefined => troubles?.find(({ cause }) => cause === wanted);

/** `--reset-password` cannot collect approvals, but the steps of a review can. */
export function adviseOnKmsUser(
  {
    id,
    cluster = 'CLUSTER',
    needsApproval,
  }: Pick<KeyStoreSummary, 'id' | 'cluster' | 'needsApproval'>,
  text: string,
): AdviceStep {
  if (!needsApproval)
    return { text, commands: [sh`keyspan key-store connect ${id} --reset-password`] };
  return {
    text: `${text} A quorum must approve that, and the review prints the steps.`,
    commands: [sh`keyspan cluster review ${cluster}`],
  };
}

/** @returns undefined unless the store has failed */
export function findRepair(store: KeyStoreSummary): AdviceStep | undefined {
  const [{ id, health }, error] = [store, findCause(store)];
  if (error === undefined) return undefined;
  const [text, connect] = [ADVICE[error] ?? UNKNOWN, sh`keyspan key-store connect ${id}`];
  if (hasFailedAtProxy(store)) {
    const advice = health?.advice ? `${health.advice} Then reconnect.` : FORGOTTEN;
    return { text: advice, commands: [connect] };
  }
  if (findKmsUserChange(error)) return adviseOnKmsUser(store, text);
  if (!needsNewCluster(error)) return { text, commands: [connect] };
  // the daemon gives advice if it has found a backup with the store's keys
  const { advice, commands = [] } = findTrouble(store, 'cluster-deleted') ?? {};
  if (advice !== undefined) return { text: `The cluster was deleted. ${advice}`, commands };
  return { text, commands: listRestoreCommands(id) };
}

/** The commands that give a key store a new cluster. */
export const listRestoreCommands = (store: string): string[] => [
  'keyspan backup list',
  'keyspan cluster create --from-backup BACKUP',
  sh`keyspan key-store connect ${store} --cluster CLUSTER`,
];

/** The HSM user that KMS logs in as. */
export const KMS_USER = { username: 'kmsuser', role: 'crypto-user' } as const;
