import { describeExternalStore } from '../../../protocol/setup/key-store-steps.js';
import { toCliName } from '../../../protocol/aws/cli-names.js';
import { KMS_USER, type KeyStoreSummary } from '../../../protocol/keyspan/key-stores.js';
import { defineAction, inOrder, type Action, type Request } from '../state/actions.js';
import { callerAt, type Place } from '../state/callers.js';
import { installation, type Cluster } from '../state/live.js';
import { formatOptions, sh, withOperand } from '../../../core/text/shell-words.js';
import { blameAdminPassword, changeUser } from '../users/user-actions.js';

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
  const command = `keyspan aws${formatOptions({ as })} kms ${words}${formatOptions({ region })}`;
  return defineAction(command, 'KmsCall', { action: `${verb}CustomKeyStore`, params, as, region });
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

const change = (store: KeyStoreSummary, verb: string, ...settings: Settings[]): Request =>
  storeAction(store, verb, plain({ CustomKeyStoreId: store.id }), ...settings);

export const connect = (store: KeyStoreSummary): Request => change(store, 'Connect');
export const disconnect = (store: KeyStoreSummary): Request => change(store, 'Disconnect');
export const deleteStore = (store: KeyStoreSummary): Request => change(store, 'Delete');

export const disconnectFully = (store: KeyStoreSummary): Request =>
  inOrder(disconnect(store), defineAction('', 'KeyStoreAwaitDisconnection', { id: store.id }));

/** Makes a repair fail before it changes anything, if KMS would refuse to update the store. */
export const ifUpdatable = ({ id }: KeyStoreSummary, cluster: string, repair: Request): Request =>
  inOrder(defineAction('', 'KeyStoreCheck', { id, cluster }), repair);

export const setStorePassword = (store: KeyStoreSummary, value: string): Request =>
  change(store, 'Update', password(value));

export const setStoreCluster = (store: KeyStoreSummary, CloudHsmClusterId: string): Request =>
  change(store, 'Update', plain({ CloudHsmClusterId }));

/** Without an access key id, the store keeps its credential. */
export const setStoreProxy = (store: KeyStoreSummary, proxy: Proxy): Request =>
  change(store, 'Update', address(proxy), ...(proxy.accessKeyId ? [credential(proxy)] : []));

/** KMS refuses an endpoint while the store is connected. */
export const setStoreCredential = (store: KeyStoreSummary, proxy: Proxy): Request =>
  change(store, 'Update', plain({ XksProxyUriPath: proxy.path }), credential(proxy));

/** Creates `kmsuser` or sets its password, as the cluster's admin. */
export const changeKmsUser = (
  verb: 'create' | 'change-password',
  cluster: string,
  passwords: { admin: string; kmsuser: string },
): Request =>
  changeUser(
    verb,
    { cluster, username: 'admin', password: passwords.admin },
    { ...KMS_USER, password: passwords.kmsuser },
  );

/** @param passwords.admin if given, `kmsuser` is created too */
export function createStoreOnCluster(
  cluster: Cluster,
  name: string,
  { admin, kmsuser }: { admin: string | undefined; kmsuser: string },
): Action<{ readonly id: string }> {
  const flags =
    sh`--cluster ${cluster.id} --no-connect --password-file <(echo "$KMSUSER_PASSWORD")` +
    (admin === undefined ? '' : ' --admin-password-file <(echo "$ADMIN_PASSWORD")');
  const command = 'keyspan key-store create ' + withOperand(name || 'NAME', flags);
  const { id, account, region } = cluster;
  const params = { account, region, cluster: id, name, password: kmsuser, adminPassword: admin };
  return blameAdminPassword(defineAction(command, 'KeyStoreCreate', params));
}

export function createExternalStore(name: string, proxy: Proxy): Action<{ readonly id: string }> {
  const kind = plain(describeExternalStore(name));
  const place = installation.value as Place;
  const { command, run } = storeAction(place, 'Create', kind, address(proxy), credential(proxy));
  return { command, run: async () => ({ id: (await run())['CustomKeyStoreId'] as string }) };
}
