// One procedure repairs all that is wrong with a key store, so that it is disconnected at most
// once, and only if it must be (KMS guide, "Troubleshooting a custom key store").
import { differs, listStores, listZones, type User } from '../case.js';
import { findGroup, listDeletedSubnets } from '../network.js';
import type { Item } from '../outputs.js';
import { createUser } from './admins.js';
import { NEW_CLUSTER, provideBackup, rescueBackup, restoreCluster } from './backups.js';
import { addHsm, freeAddresses, listUsableZones } from './hsms.js';
import { liftEnforcement } from './mtls.js';
import { restoreOwnRules } from './network.js';
import { needsLookup, Obstacle, type Plan } from './plan.js';
import { variable } from './shell.js';
import { sh } from '../../core/text/shell-words.js';
import { completeCreation, findPlanned, repairUser, resetPassword } from './users.js';

type Store = Item<'keyStores'>;

const KMS_USER = 'kmsuser';
/** KMS rotates the password, so whoever is logged in as kmsuser has probably changed it. */
const PASSWORD_ERRORS = [
  'INVALID_CREDENTIALS',
  'USER_LOCKED_OUT',
  'USER_LOGGED_IN',
  'USER_NOT_FOUND',
];
const PASSWORD_OPTION = sh` --key-store-password ${variable('PASSWORD_OF_KMSUSER')}`;
const PASSWORD_RULE = 'Use 8 to 32 letters and digits, and set PASSWORD_OF_KMSUSER to them.';

/** What to do before connecting again, for the errors whose cause no output shows. */
const PREPARATIONS: ReadonlyMap<string | undefined, string> = new Map([
  ['USER_LOGGED_IN', 'End every session that is logged in as kmsuser.'],
  ['NETWORK_ERRORS', 'Wait a few minutes.'],
  [
    'INSUFFICIENT_FREE_ADDRESSES_IN_SUBNET',
    "Make sure that each of the cluster's subnets has two free addresses.",
  ],
]);

const callKms = (plan: Plan, verb: string, store: Store, options = ''): string =>
  plan.aws(
    sh`kms ${verb}-custom-key-store --custom-key-store-id ${store.CustomKeyStoreId}` + options,
  );

const describeState = (plan: Plan, { CustomKeyStoreId }: Store): string =>
  plan.query(
    sh`kms describe-custom-key-stores --custom-key-store-id ${CustomKeyStoreId}`,
    'CustomKeyStores[0].ConnectionState',
  );

/** @throws Obstacle unless the evidence has all that could keep the store from connecting again */
function requireWayBack(plan: Plan): void {
  const { evidence, cluster } = plan.given;
  const lookUp = (command: string): Obstacle =>
    needsLookup('whether the store could connect again', command);
  if (!findGroup(plan.given)) throw lookUp(plan.aws('ec2 describe-security-groups'));
  if (!evidence.find('subnets')) throw lookUp(plan.aws('ec2 describe-subnets'));
  const mayEnforce = cluster.HsmType !== 'hsm1.medium' && evidence.find('anchors')?.length !== 0;
  if (cluster.Hsms.length === 0) return;
  if (!evidence.find('users')) throw lookUp(plan.cli('user list'));
  if (mayEnforce && !evidence.find('enforcement')) {
    throw lookUp(plan.cli('cluster mtls get-enforcement'));
  }
}

function disconnect(plan: Plan, store: Store): void {
  if (store.ConnectionState === 'DISCONNECTED') return;
  if (store.ConnectionState === 'CONNECTED') requireWayBack(plan);
  plan.add(
    'Disconnect the store. None of its KMS keys works until it is connected again.',
    [callKms(plan, 'disconnect', store), describeState(plan, store)],
    { until: 'DISCONNECTED' },
  );
}

function connect(plan: Plan, store: Store): void {
  const reservation =
    store.ConnectionState === 'DISCONNECTED' ? ', unless it is disconnected on purpose' : '';
  plan.add(
    `Connect the store${reservation}. This can take 20 minutes. If it becomes FAILED, ` +
      'review the cluster again.',
    [callKms(plan, 'connect', store), describeState(plan, store)],
    { until: 'CONNECTED' },
  );
}

/** A cluster's subnets are fixed, so other subnets take a new cluster. */
export function moveToNewCluster(plan: Plan): void {
  plan.add(
    "A cluster's subnets cannot be changed, so its keys must move to a new one. Create no " +
      'keys or users from now on, because it would lack them.',
  );
  const [store] = listStores(plan.given);
  if (!store) return restoreCluster(plan, provideBackup(plan));
  // the backup must have the repaired user, which makes the outage longer
  const renewsPassword = needsPassword(plan, store);
  if (renewsPassword) {
    disconnect(plan, store);
    renewKmsUser(plan);
  }
  restoreCluster(plan, provideBackup(plan));
  if (!renewsPassword) disconnect(plan, store);
  const password = renewsPassword ? PASSWORD_OPTION : '';
  plan.add('Point the store to the new cluster.', [
    callKms(plan, 'update', store, sh` --cloud-hsm-cluster-id ${NEW_CLUSTER}` + password),
  ]);
  connect(plan, store);
}

function needsPassword(plan: Plan, { ConnectionState, ConnectionErrorCode = '' }: Store): boolean {
  if (!plan.state.users) return false;
  if (ConnectionState === 'FAILED' && PASSWORD_ERRORS.includes(ConnectionErrorCode)) return true;
  const user = findPlanned(plan, KMS_USER);
  return user?.role !== 'crypto-user' || !user.canLogIn || user.hasMfa;
}

function renewKmsUser(plan: Plan): void {
  const user = findPlanned(plan, KMS_USER);
  if (user && user.role !== 'crypto-user') {
    throw new Obstacle((instead) =>
      instead.add(
        "kmsuser must be a crypto-user on every HSM. Ask AWS's support before you delete " +
          'it, because it owns the material of the KMS keys.',
      ),
    );
  }
  if (user) {
    const listed = plan.given.evidence
      .listKnown('users')
      .find(({ username }) => username === KMS_USER);
    if (differs(listed?.['cluster-coverage'])) completeCreation(plan, user);
    resetPassword(plan, user, `Give kmsuser a new password. ${PASSWORD_RULE}`);
  } else {
    createUser(plan, `Create kmsuser with a new password. ${PASSWORD_RULE}`, {
      name: KMS_USER,
      role: 'crypto-user',
    });
  }
}

/** KMS needs HSMs in two zones to update a store, and to create a key. */
function ensureTwoZones(plan: Plan): void {
  const { hsmsByZone } = plan.state;
  // the first HSM is restored from the newest backup
  if (hsmsByZone.size === 0) rescueBackup(plan);
  while (hsmsByZone.size < Math.min(2, listUsableZones(plan).length)) addHsm(plan);
}

export function repairKeyStore(plan: Plan): void {
  const { given } = plan;
  const [store] = listStores(given);
  if (!store || !plan.begin('key store')) return;
  if (store.ConnectionState === 'DISCONNECTED') {
    plan.add('Go on only if this disconnected store is meant to connect again.');
  }
  const error = store.ConnectionState === 'FAILED' ? store.ConnectionErrorCode : undefined;
  if (given.evidence.find('enforcement')?.[0] === 'cluster') liftEnforcement(plan);
  if (error === 'SUBNET_NOT_FOUND' || listDeletedSubnets(given).length > 0) {
    return moveToNewCluster(plan);
  }
  restoreOwnRules(plan);
  for (const zone of listZones(given.cluster)) freeAddresses(plan, zone);
  const renewsPassword = needsPassword(plan, store);
  if (renewsPassword || plan.state.hsmsByZone.size === 0) ensureTwoZones(plan);
  if (!renewsPassword && store.ConnectionState !== 'FAILED') return;
  // another attempt with a wrong password would count toward the lockout
  if (!renewsPassword && PASSWORD_ERRORS.includes(error ?? '')) {
    return plan.add(
      'Add the output of this command to the evidence, and review the cluster again, ' +
        'because kmsuser needs repair.',
      [plan.cli('user list')],
    );
  }
  disconnect(plan, store);
  const preparation = PREPARATIONS.get(error);
  if (preparation) plan.add(preparation);
  if (renewsPassword) {
    renewKmsUser(plan);
    plan.add('Tell KMS that password.', [callKms(plan, 'update', store, PASSWORD_OPTION)]);
  }
  connect(plan, store);
}

/** Changing the password of kmsuser behind KMS's back would break its store. */
export function repairAnyUser(plan: Plan, user: User): void {
  if (user.username !== KMS_USER) return repairUser(plan, user);
  if (listStores(plan.given).length > 0) return repairKeyStore(plan);
  if (plan.given.evidence.find('keyStores')) return repairUser(plan, user);
  throw needsLookup('whether KMS uses this cluster', plan.aws('kms describe-custom-key-stores'));
}
