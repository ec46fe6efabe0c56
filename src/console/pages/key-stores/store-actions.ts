import {
  createCloudHsmStore,
  describeExternalStore,
  type KeyStoreSteps,
} from '../../../protocol/setup/key-store-steps.js';
import { toCliName } from '../../../protocol/aws/cli-names.js';
import { KMS_USER, type KeyStoreSummary } from '../../../protocol/keyspan/key-stores.js';
import { waitFor, type Action } from '../state/actions.js';
import { call } from '../state/api.js';
import { callerAt, withLogin, type Place } from '../state/callers.js';
import { installation, type Cluster } from '../state/live.js';
import { formatOptions, sh, withOperand } from '../../../core/text/shell-words.js';
import { changeUser } from '../users/user-actions.js';

export interface Proxy {
  readonly endpoint: string;
  readonly path: string;
  readonly accessKeyId: string;
  readonly secret: string;
}

/** Parameters of a request, and the AWS CLI's options for them. */
interface Settings {
  readonly flags: string;
  readonly params: object;
}

function storeAction(place: Place, verb: string, ...settings: readonly Settings[]) {
  const { as, region } = callerAt(place);
  const flags = settings.map((one) => one.flags).join('');
  const words = `${verb.toLowerCase()}-custom-key-store${flags}`;
  const params: unknown = Object.assign({}, ...settings.map((one) => one.params));
  return {
    command: `keyspan aws${formatOptions({ as })} kms ${words}${formatOptions({ region })}`,
    run: () => call('KmsCall', { action: `${verb}CustomKeyStore`, params, as, region }),
  };
}

/** The AWS CLI's options are named after the parameters: `--custom-key-store-id`. */
function plain(params: Readonly<Record<string, string | undefined>>): Settings {
  const named = Object.entries(params).map(([name, value]) => [toCliName(name), value]);
  return { flags: formatOptions(Object.fromEntries(named)), params };
}

const password = (KeyStorePassword: string): Settings => ({
  flags: ' --key-store-password "$KMSUSER_PASSWORD"',
  params: { KeyStorePassword },
});

const credential = ({ accessKeyId, secret }: Proxy): Settings => ({
  flags:
    sh` --xks-proxy-authentication-credential AccessKeyId=${accessKeyId || 'ID'}` +
    ',RawSecretAccessKey="$XKS_SECRET"',
  params: {
    XksProxyAuthenticationCredential: { AccessKeyId: accessKeyId, RawSecretAccessKey: secret },
  },
});

/** The endpoint is given as JSON, because version 1 of the AWS CLI downloads an option's URL. */
const address = ({ endpoint: XksProxyUriEndpoint, path: XksProxyUriPath }: Proxy): Settings => ({
  flags: formatOptions({
    'cli-input-json': JSON.stringify({ XksProxyUriEndpoint }),
    'xks-proxy-uri-path': XksProxyUriPath,
  }),
  params: { XksProxyUriEndpoint, XksProxyUriPath },
});

const change = (store: KeyStoreSummary, verb: string, ...settings: Settings[]): Action =>
  storeAction(store, verb, plain({ CustomKeyStoreId: store.id }), ...settings);

export const connect = (store: KeyStoreSummary): Action => change(store, 'Connect');
export const disconnect = (store: KeyStoreSummary): Action => change(store, 'Disconnect');
export const deleteStore = (store: KeyStoreSummary): Action => change(store, 'Delete');

/** Also waits, because disconnecting takes a while under `--time-scale`. */
export const disconnectFully = (store: KeyStoreSummary): Action => ({
  command: disconnect(store).command,
  run: async () => {
    await disconnect(store).run();
    await waitFor(`${store.name} to disconnect`, async () => {
      const { stores } = await call('KeyStoreList', {});
      return stores.find(({ id }) => id === store.id)?.state !== 'DISCONNECTING';
    });
  },
});

/** Makes a repair fail before it changes anything, if KMS would refuse to update the store. */
export const ifUpdatable = ({ id }: KeyStoreSummary, cluster: string, repair: Action): Action => ({
  command: repair.command,
  run: async () => {
    await call('KeyStoreCheck', { id, cluster });
    await repair.run();
  },
});

export const setStorePassword = (store: KeyStoreSummary, value: string): Action =>
  change(store, 'Update', password(value));

export const setStoreCluster = (store: KeyStoreSummary, CloudHsmClusterId: string): Action =>
  change(store, 'Update', plain({ CloudHsmClusterId }));

/** Without an access key id, the store keeps its credential. */
export const setStoreProxy = (store: KeyStoreSummary, proxy: Proxy): Action =>
  change(store, 'Update', address(proxy), ...(proxy.accessKeyId ? [credential(proxy)] : []));

/** Creates `kmsuser` or sets its password, as the cluster's admin. */
export const changeKmsUser = (
  verb: 'create' | 'change-password',
  cluster: string,
  passwords: { admin: string; kmsuser: string },
): Action =>
  changeUser(
    verb,
    { cluster, username: 'admin', password: passwords.admin },
    { ...KMS_USER, password: passwords.kmsuser },
  );

/**
 * @param passwords.admin if given, `kmsuser` is created too
 * @returns an action whose result is the store's id
 */
export function createStoreOnCluster(
  cluster: Cluster,
  name: string,
  passwords: { admin: string | undefined; kmsuser: string },
): Action<string> {
  const { admin, kmsuser } = passwords;
  const steps: KeyStoreSteps = {
    kms: (action, params) => call('KmsCall', { action, params, ...callerAt(cluster) }),
  };
  const create = async (session?: string): Promise<string> => {
    const { certificates } = await call('InspectClaim', { cluster: cluster.id });
    const anchors = certificates.slice(1).map(({ pem }) => pem);
    return await createCloudHsmStore(steps, {
      name,
      cluster: cluster.id,
      trustAnchor: anchors.join(''),
      password: kmsuser,
      existing: (await call('KeyStoreList', {})).stores,
      setUpUser: async () =>
        session && (await call('UserCreate', { session, ...KMS_USER, password: kmsuser })),
    });
  };
  const flags =
    sh`--cluster ${cluster.id} --no-connect --password-file <(echo "$KMSUSER_PASSWORD")` +
    (admin === undefined ? '' : ' --admin-password-file <(echo "$ADMIN_PASSWORD")');
  const login = { cluster: cluster.id, username: 'admin', role: 'admin' } as const;
  return {
    command: 'keyspan key-store create ' + withOperand(name || 'NAME', flags),
    run: () => (admin === undefined ? create() : withLogin(login, admin, create)),
  };
}

/** @returns an action whose result is the store's id */
export function createExternalStore(name: string, proxy: Proxy): Action<string> {
  const kind = plain(describeExternalStore(name));
  const place = installation.value as Place;
  const { command, run } = storeAction(place, 'Create', kind, address(proxy), credential(proxy));
  return { command, run: async () => (await run())['CustomKeyStoreId'] as string };
}
