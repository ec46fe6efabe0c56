import type { KeyStoreSummary } from '../../../protocol/keyspan/key-stores.js';
import type { Action } from '../state/actions.js';
import { call } from '../state/api.js';
import { callerAt, cloudhsmCli, withLogin, type Place } from '../state/callers.js';
import type { Cluster } from '../state/live.js';
import { options, sh } from '../state/shell-words.js';

const PASSWORD = ' --key-store-password "$KMSUSER_PASSWORD"';

function awsCommand(place: Place, words: string): string {
  const { as, region } = callerAt(place);
  return `keyspan aws${options({ as })} kms ${words}${options({ region })}`;
}

function storeAction(
  store: KeyStoreSummary,
  verb: string,
  more: { flags?: string; params?: object } = {},
): Action {
  const words = sh`${verb.toLowerCase()}-custom-key-store --custom-key-store-id ${store.id}`;
  const params = { CustomKeyStoreId: store.id, ...more.params };
  return {
    command: awsCommand(store, words + (more.flags ?? '')),
    run: () => call('KmsCall', { action: `${verb}CustomKeyStore`, params, ...callerAt(store) }),
  };
}

export const connect = (store: KeyStoreSummary): Action => storeAction(store, 'Connect');
export const disconnect = (store: KeyStoreSummary): Action => storeAction(store, 'Disconnect');

export const setStorePassword = (store: KeyStoreSummary, KeyStorePassword: string): Action =>
  storeAction(store, 'Update', { flags: PASSWORD, params: { KeyStorePassword } });

export const setStoreCluster = (store: KeyStoreSummary, CloudHsmClusterId: string): Action =>
  storeAction(store, 'Update', {
    flags: options({ 'cloud-hsm-cluster-id': CloudHsmClusterId }),
    params: { CloudHsmClusterId },
  });

/** Creates `kmsuser` or sets its password, as the cluster's admin. */
export function changeKmsUser(
  verb: 'create' | 'change-password',
  cluster: string,
  passwords: { admin: string; kmsuser: string },
): Action {
  const admin = { cluster, username: 'admin', role: 'admin' } as const;
  const user = { username: 'kmsuser', role: 'crypto-user' } as const;
  const action = verb === 'create' ? 'UserCreate' : 'UserChangePassword';
  return {
    command: cloudhsmCli(admin, `user ${verb}${options(user)} --password "$KMSUSER_PASSWORD"`),
    run: () =>
      withLogin(admin, passwords.admin, (session) =>
        call(action, { session, ...user, password: passwords.kmsuser }),
      ),
  };
}

export function createStore(cluster: Cluster, name: string, password: string): Action {
  const flags = options({
    'custom-key-store-name': name,
    'cloud-hsm-cluster-id': cluster.id,
    'trust-anchor-certificate': 'file://customerCA.crt',
  });
  const run = async (): Promise<unknown> => {
    const { certificates } = await call('InspectClaim', { cluster: cluster.id });
    const TrustAnchorCertificate = certificates
      .slice(1)
      .map(({ pem }) => pem)
      .join('');
    const params = {
      CustomKeyStoreName: name,
      CloudHsmClusterId: cluster.id,
      TrustAnchorCertificate,
      KeyStorePassword: password,
    };
    return await call('KmsCall', { action: 'CreateCustomKeyStore', params, ...callerAt(cluster) });
  };
  return { command: awsCommand(cluster, `create-custom-key-store${flags}${PASSWORD}`), run };
}
