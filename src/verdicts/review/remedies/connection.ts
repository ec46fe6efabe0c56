// Steps that disconnect a key store, renew its user, move it and connect it (KMS guide, "Edit AWS
// CloudHSM key store settings").
import { sh, type Word } from '../../../core/text/shell-words.js';
import { differs } from '../case.js';
import { findGroup } from '../network.js';
import { createUser } from './admins.js';
import { lacksAny, needsLookup } from './lookups.js';
import { Obstacle, type Plan, type PlannedStore } from './plan.js';
import { variable } from './shell.js';
import { completeCreation, findPlanned, resetPassword } from './users.js';

export const KMS_USER = 'kmsuser';

/** KMS rotates the password, so whoever is logged in as kmsuser has probably changed it. */
const PASSWORD_ERRORS = [
  'INVALID_CREDENTIALS',
  'USER_LOCKED_OUT',
  'USER_LOGGED_IN',
  'USER_NOT_FOUND',
];
const PASSWORD_OPTION = sh` --key-store-password ${variable('PASSWORD_OF_KMSUSER')}`;
/** Begins a command that may run only if `guardMove` has found nothing missing. */
const GUARD = '[ -z "${MISSING?}" ] && ';
export const PASSWORD_RULE = 'Use 8 to 32 letters and digits, and set PASSWORD_OF_KMSUSER to them.';

const callKms = (plan: Plan, verb: string, { id }: PlannedStore): string =>
  plan.aws(sh`kms ${verb}-custom-key-store --custom-key-store-id ${id}`);

const describeState = (plan: Plan, { id }: PlannedStore): string =>
  plan.query(
    sh`kms describe-custom-key-stores --custom-key-store-id ${id}`,
    'CustomKeyStores[0].ConnectionState',
  );

/** @throws Obstacle unless the evidence has all that could keep the store from connecting again */
export function requireWayBack(plan: Plan): void {
  if (lacksAny(plan, 'groups', 'subnets', 'users', 'enforcement')) {
    throw needsLookup('whether the store could connect again');
  }
}

/** @param condition begins the command, and keeps it from running unless that is safe */
export function disconnect(plan: Plan, store: PlannedStore, condition = ''): void {
  const { state } = store;
  if (state === 'CONNECTING' || state === 'DISCONNECTING') {
    const wait = `The key store is ${state}. Wait until that has ended, and review it again.`;
    throw new Obstacle((instead) => instead.add(wait));
  }
  if (state === 'DISCONNECTED') return;
  if (state === 'CONNECTED') requireWayBack(plan);
  if (state === 'CONNECTED' && !findGroup(plan.given)) {
    plan.add(
      "EC2 lists nothing for the cluster's VPC, so it is unknown whether the store can connect " +
        'again. On AWS, stop here, and collect the evidence in the right account and region.',
    );
  }
  plan.add(
    'Disconnect the store. None of its KMS keys works until it is connected again.',
    [condition + callKms(plan, 'disconnect', store), describeState(plan, store)],
    { until: 'DISCONNECTED' },
  );
  store.state = 'DISCONNECTED';
}

export function connect(plan: Plan, store: PlannedStore): void {
  const reservation = store.wasDisconnected ? ', unless it is disconnected on purpose' : '';
  plan.add(
    `Connect the store${reservation}. This can take 20 minutes. If it becomes FAILED, ` +
      'review its cluster again.',
    [callKms(plan, 'connect', store), describeState(plan, store)],
    { until: 'CONNECTED' },
  );
  store.state = 'CONNECTED';
  store.error = undefined;
}

export function tellPassword(plan: Plan, store: PlannedStore): void {
  plan.add('Tell KMS that password.', [callKms(plan, 'update', store) + PASSWORD_OPTION]);
}

interface Destination {
  readonly cluster: Word;
  /** whether a step has given its kmsuser a new password */
  readonly hasNewPassword: boolean;
}

export function moveStore(plan: Plan, store: PlannedStore, destination: Destination): void {
  const { cluster, hasNewPassword } = destination;
  disconnect(plan, store, GUARD);
  const update = callKms(plan, 'update', store) + sh` --cloud-hsm-cluster-id ${cluster}`;
  plan.add(
    'Point the store to the cluster that takes over. Never enforce mutual TLS there, because KMS ' +
      'cannot use it.',
    [GUARD + update + (hasNewPassword ? PASSWORD_OPTION : '')],
  );
  connect(plan, store);
  store.isOnOrigin = false;
}

export const hasPasswordError = ({ error = '' }: PlannedStore): boolean =>
  PASSWORD_ERRORS.includes(error);

export function needsPassword(plan: Plan, store: PlannedStore): boolean {
  if (!plan.state.users) return false;
  // KMS changes the password at each connection, so a restored cluster may have an older one
  if (hasPasswordError(store) || store.isOnOrigin) return true;
  const user = findPlanned(plan, KMS_USER);
  return user?.role !== 'crypto-user' || !user.canLogIn || user.hasMfa;
}

export function renewKmsUser(plan: Plan): void {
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
    const isPartial = differs(listed?.['cluster-coverage']);
    const remark = isPartial ? ' The HSMs that lack the user may report an error.' : '';
    // the creation needs the password that the other HSMs have, and KMS may have changed that
    resetPassword(plan, user, `Give kmsuser a new password. ${PASSWORD_RULE}${remark}`);
    if (isPartial) completeCreation(plan, user);
  } else {
    createUser(plan, `Create kmsuser with a new password. ${PASSWORD_RULE}`, {
      name: KMS_USER,
      role: 'crypto-user',
    });
  }
}
