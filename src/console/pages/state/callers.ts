import { defineAction, type Action } from './actions.js';
import { clusters, installation } from './live.js';
import { formatOptions, sh } from '../../../core/text/shell-words.js';

/** The account and region of a resource. */
export interface Place {
  readonly account: string;
  readonly region: string;
}

/** The account is named only if it is not the installation's. */
export const formatRegion = ({ account, region }: Place): string =>
  account === installation.value?.account ? region : `${region} of ${account}`;

/** Who makes a KMS request, and where. Both are undefined for the installation's defaults. */
export interface Caller {
  readonly as?: string | undefined;
  readonly region?: string | undefined;
}

/** @param as a user, role/NAME or ARN; by default the root of the resource's account */
export function callerAt({ account, region }: Place, as = ''): Caller {
  const own = installation.value;
  const root = account === own?.account ? undefined : `arn:aws:iam::${account}:root`;
  return { as: as.trim() || root, region: region === own?.region ? undefined : region };
}

/**
 * @param options.replaces the stored text that the request replaces. Any other makes it fail
 * @param command by default `keyspan call` with the same parameters
 */
export const kmsAction = <T>(
  action: string,
  params: object,
  { replaces, ...caller }: Caller & { readonly replaces?: string | undefined },
  command = sh`keyspan call ${action} ${JSON.stringify(params)}`,
): Action<T> =>
  defineAction(command + formatOptions({ ...caller }), 'KmsCall', {
    action,
    params,
    replaces,
    ...caller,
  }) as Action<T>;

export interface HsmUser {
  readonly cluster: string;
  readonly username: string;
  readonly role: 'admin' | 'crypto-user';
}

/** Passwords are never shown: a command takes them from a variable. */
export const cloudhsmCli = ({ cluster, username, role }: HsmUser, words: string): string => {
  const variable = role === 'admin' ? 'ADMIN_PASSWORD' : 'PASSWORD';
  const login = sh`CLOUDHSM_ROLE=${role} CLOUDHSM_PIN=${username}` + `:"$${variable}"`;
  return `${login} keyspan cloudhsm-cli ${words}${formatOptions({ 'cluster-id': cluster })}`;
};

/** @returns why the console cannot log in to a cluster, if mutual TLS prevents it */
export const explainMtls = (id: string): string | false =>
  clusters.value.some((cluster) => cluster.id === id && cluster.mtlsEnforced) &&
  'The cluster enforces mutual TLS, and the console has no client certificate. Use cloudhsm-cli.';
