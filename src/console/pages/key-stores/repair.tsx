import type { KeyStoreSummary } from '../../../protocol/keyspan/console-api.js';
import { changeHsm } from '../cluster/cluster-actions.js';
import { ActionForm } from '../components/action-button.js';
import { TextField, useField } from '../components/fields.js';
import { Notice } from '../components/layout.js';
import { inOrder, type Action } from '../state/actions.js';
import { clusters } from '../state/live.js';
import {
  changeKmsUser,
  connect,
  disconnect,
  setStoreCluster,
  setStorePassword,
} from './store-actions.js';

/** The cause of each ConnectionErrorCode, and what to do about it (docs/key-stores.md). */
const ADVICE: Readonly<Record<string, string>> = {
  INVALID_CREDENTIALS:
    "The store's password is not that of kmsuser on every active HSM. Set a new one for both.",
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
  XKS_PROXY_ACCESS_DENIED:
    "The proxy denied the request. Correct the proxy's policy, and then reconnect.",
  XKS_PROXY_INVALID_CONFIGURATION:
    'The proxy does not serve this path. Correct the path with ' +
    'UpdateCustomKeyStore, and then reconnect.',
  XKS_PROXY_INVALID_RESPONSE:
    'The response does not follow the XKS proxy API. Find the fault with keyspan xks ' +
    'check, and then reconnect.',
  XKS_PROXY_INVALID_TLS_CONFIGURATION:
    "KMS and the proxy do not trust each other's certificates. Check the setting " +
    'keyStoreCa, and then reconnect.',
  XKS_PROXY_NOT_REACHABLE:
    'Nothing is listening, or the setting keyStoreAddresses does not allow the address. ' +
    'Start the proxy, and then reconnect.',
  XKS_PROXY_TIMED_OUT:
    'The proxy did not respond in time. Speed it up or raise ' +
    'keyStoreTimeoutMs, and then reconnect.',
};
const UNKNOWN =
  'The log of the daemon has the reason: run keyspan logs. Remove the cause, and then reconnect.';

/** The errors that a change of `kmsuser` repairs. */
const USER_CHANGES: Readonly<Record<string, 'create' | 'change-password'>> = {
  INVALID_CREDENTIALS: 'change-password',
  USER_LOCKED_OUT: 'change-password',
  USER_NOT_FOUND: 'create',
};

/** A failed store has to be disconnected before it can be changed or connected again. */
export function Repair({ store, error }: { store: KeyStoreSummary; error: string }) {
  const [admin, kmsuser, replacement] = [useField(), useField(), useField()];
  const verb = USER_CHANGES[error];
  const needsCluster = error === 'CLUSTER_NOT_FOUND' || error === 'SUBNET_NOT_FOUND';
  const reconnect = (...changes: Action[]): Action =>
    inOrder(disconnect(store), ...changes, connect(store));
  const down = clusters.value.find(({ id }) => id === store.cluster)?.hsms ?? [];
  const isStartable =
    error === 'INSUFFICIENT_CLOUDHSM_HSMS' &&
    down.length > 0 &&
    down.every(({ state }) => /^(KILLED|STOPPED|PAUSED)$/.test(state));
  const passwords = { admin: admin.value, kmsuser: kmsuser.value };
  return (
    <>
      <Notice tone="bad">
        <strong>{error}</strong> {ADVICE[error] ?? UNKNOWN}
      </Notice>
      {verb ? (
        // the user comes first: if the admin's password is wrong, the store still shows its error
        <ActionForm
          submit="Repair and reconnect"
          action={inOrder(
            changeKmsUser(verb, store.cluster ?? '', passwords),
            reconnect(setStorePassword(store, kmsuser.value)),
          )}
        >
          <div class="fields">
            <TextField label="Password of the admin" type="password" required {...admin} />
            <TextField label="New password of kmsuser" type="password" required {...kmsuser} />
          </div>
        </ActionForm>
      ) : needsCluster ? (
        <ActionForm
          submit="Repair and reconnect"
          action={reconnect(setStoreCluster(store, replacement.value.trim()))}
        >
          <TextField
            label="Id of the new cluster"
            required
            suggestions={clusters.value.map(({ id }) => id)}
            {...replacement}
          />
        </ActionForm>
      ) : isStartable ? (
        <ActionForm
          submit="Start the HSMs"
          action={inOrder(...down.map(({ id }) => changeHsm('start', id)))}
        />
      ) : (
        <ActionForm submit="Reconnect" action={reconnect()} />
      )}
    </>
  );
}
