import { KeyspanError } from '../../core/errors.js';
import { refreshHealth } from '../../installation/proxy-health.js';
import { inlineSh } from '../../core/text/shell-words.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { StoreComparison } from '../../protocol/keyspan/key-actions.js';
import { findRepair, type KeyStoreSummary } from '../../protocol/keyspan/key-stores.js';
import { AwsSteps } from '../clusters/aws-steps.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { formatKeyTable } from '../kms/key-text.js';
import { fetchKeys } from '../kms/key-verbs.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { withHint } from '../../terminal/error-text.js';
import { EXIT, note, printResult } from '../../terminal/output.js';
import { Passwords } from '../../terminal/passwords.js';
import { openAdminSession, readAdminLogin } from '../users/admin-login.js';
import { readCa } from '../xks/proxy-access.js';
import { connect, disconnect, findKeyStore, waitUntilSettled } from './connection.js';
import { describeComparison, describeTrouble, keyStoreTable } from './key-store-text.js';
import {
  choosePassword,
  hidePassword,
  requireNoUserQuorum,
  setUpKmsUser,
  type KmsUserOptions,
} from './kms-user.js';
import { findUserLock, formatUserLock } from './user-lock.js';
import { Turns } from '../turns.js';
import { addHome } from '../../terminal/advised-home.js';

interface StoreOptions extends SharedOptions {
  /** a name or an id */
  readonly store: string;
}

interface ConnectOptions extends StoreOptions, KmsUserOptions {
  readonly resetPassword?: boolean;
  readonly ca?: string;
}

export async function listKeyStores(options: SharedOptions): Promise<number> {
  const home = findHome(options.home);
  const { keyStores = [] } = await refreshHealth(home, await callOperator(home, 'Status'));
  if (keyStores.length === 0 && !options.json) {
    note(addHome('There are no key stores yet. Create one with: keyspan key-store create NAME'));
    return EXIT.ok;
  }
  const troubles = keyStores.flatMap((store) => describeTrouble(store));
  const listed = keyStores.map((store) => ({ ...store, repair: findRepair(store) }));
  return printResult(options, listed, [keyStoreTable(keyStores), ...troubles].join('\n'));
}

export async function showKeyStore(options: StoreOptions): Promise<number> {
  const home = findHome(options.home);
  const status = await refreshHealth(home, await callOperator(home, 'Status'));
  const store = findKeyStore(status, options.store);
  const { id, name, state, health, cluster, proxy = '', region, account } = store;
  const all = await fetchKeys({ ...options, region, account });
  const keys = all.filter(({ keyStore }) => keyStore === id);
  const comparison: StoreComparison =
    cluster === undefined ? {} : await callLongRunning(home, 'KeyStoreCompare', { id });
  // the comparison says more about lost material
  const troubles = store.troubles?.filter(({ cause }) => cause !== 'material-lost');
  const userLock = findUserLock(status, cluster);
  const lines = [
    line`key store  ${id}`,
    line`name       ${name}`,
    line`state      ${state}`,
    cluster === undefined ? line`proxy      ${proxy}` : line`cluster    ${cluster}`,
    ...(health ? [line`health     ${health.state}`] : []),
    line`region     ${region}, account ${account}`,
    '',
    keys.length > 0 ? formatKeyTable(keys, undefined) : 'It has no keys.',
    ...describeTrouble({ ...store, troubles }),
    ...formatUserLock(userLock),
    ...describeComparison(comparison),
  ];
  const shown = { ...store, repair: findRepair(store), userLock, keys, ...comparison };
  return printResult(options, shown, lines.join('\n'));
}

async function begin(options: StoreOptions): Promise<[AwsSteps, KeyStoreSummary]> {
  const status = await callOperator(findHome(options.home), 'Status');
  const store = findKeyStore(status, options.store);
  return [new AwsSteps(options, status, store), store];
}

const report = (steps: AwsSteps, store: KeyStoreSummary): number =>
  steps.finish(store, line`The key store ${store.name} is ${store.state}.`);

/** Checks the options, and reads the files and passwords that they name. */
async function readConnectInput(options: ConnectOptions) {
  const [steps, store] = await begin(options);
  const { resetPassword, passwordFile, cluster } = options;
  const hasNewPassword = resetPassword === true || passwordFile !== undefined;
  const isRepair = hasNewPassword || cluster !== undefined;
  checkRepair(options, store, { isRepair });
  const ca = readCa(options.ca);
  if (isRepair) await requireUpdatable(steps, store, cluster);
  const password = hasNewPassword ? choosePassword(options) : undefined;
  using passwords = new Passwords();
  const onCluster = { ...options, cluster: cluster ?? store.cluster ?? '' };
  const login = resetPassword ? await readAdminLogin(onCluster, passwords) : undefined;
  return { name: store.name, isRepair, ca, password, login };
}

export async function connectKeyStore(options: ConnectOptions): Promise<number> {
  // before the turn, because the input may come from another command that needs that turn
  const { name, isRepair, ca, password, login } = await readConnectInput(options);
  const { cluster: CloudHsmClusterId } = options;
  await using turns = new Turns(options);
  // the turn goes by name, because `key-store create` takes it before there is an id
  await turns.take('key store', name);
  if (CloudHsmClusterId !== undefined) await turns.take('cluster', CloudHsmClusterId);
  const [steps, store] = await begin(options);
  const { id: CustomKeyStoreId, state } = store;
  if (isRepair) await requireUpdatable(steps, store, CloudHsmClusterId);
  const onCluster = { ...options, cluster: CloudHsmClusterId ?? store.cluster ?? '' };
  // the login comes first, so that a wrong password leaves the store as it is
  await using admin = login && (await openAdminSession(onCluster, login));
  if (admin) await requireNoUserQuorum(admin, store);
  if (state === 'DISCONNECTING') await waitUntilSettled(steps, store.id);
  else if (state === 'FAILED' || (isRepair && state !== 'DISCONNECTED')) {
    await disconnect(steps, store.id);
  }
  if (CloudHsmClusterId !== undefined) {
    await steps.kms('UpdateCustomKeyStore', { CustomKeyStoreId, CloudHsmClusterId });
  }
  if (ca !== undefined) await steps.kms('UpdateCustomKeyStore', { CustomKeyStoreId }, ca);
  if (password !== undefined) {
    if (admin) await setUpKmsUser(steps, admin, password);
    const KeyStorePassword = hidePassword(password);
    await steps.kms('UpdateCustomKeyStore', { CustomKeyStoreId, KeyStorePassword });
  }
  const connected = await connect(steps, store.id);
  const code = report(steps, connected);
  const warning = describeTrouble(connected).join('\n').trim();
  if (warning !== '' && !options.json) note(`Warning: ${warning}`);
  return code;
}

/** KMS would refuse only after the store has been disconnected and kmsuser has been changed. */
async function requireUpdatable(
  { home }: AwsSteps,
  { id, cluster: present = '' }: KeyStoreSummary,
  cluster = present,
): Promise<void> {
  await callOperator(home, 'KeyStoreCheck', { id, cluster }).catch((error: unknown) => {
    throw withHint(error, 'Nothing was changed. `keyspan status` shows the clusters.');
  });
}

function checkRepair(
  { resetPassword, admin, adminPasswordFile, ca }: ConnectOptions,
  { name, cluster }: KeyStoreSummary,
  { isRepair }: { readonly isRepair: boolean },
): void {
  if (isRepair && cluster === undefined) {
    const message = `${name} is an external key store, which has no cluster and no kmsuser.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  if (ca !== undefined && cluster !== undefined) {
    throw new KeyspanError('KeyspanUsage', '--ca is only for an external key store.');
  }
  if (!resetPassword && (admin ?? adminPasswordFile) !== undefined) {
    throw new KeyspanError('KeyspanUsage', 'Only --reset-password logs in as an admin.');
  }
}

export async function disconnectKeyStore(options: StoreOptions): Promise<number> {
  const [steps, { id }] = await begin(options);
  return report(steps, await disconnect(steps, id));
}

export async function deleteKeyStore(options: StoreOptions): Promise<number> {
  const [steps, { id, name, state }] = await begin(options);
  await steps.kms('DeleteCustomKeyStore', { CustomKeyStoreId: id }).catch((error: unknown) => {
    const show = inlineSh`keyspan key-store show ${id}`;
    const disconnect = inlineSh`keyspan key-store disconnect ${id}`;
    const hint =
      state === 'DISCONNECTED'
        ? `${show} lists its keys, including those pending deletion.`
        : `Run ${disconnect} first.`;
    throw withHint(error, hint);
  });
  return steps.finish({ id, name }, line`Deleted the key store ${name}.`);
}
