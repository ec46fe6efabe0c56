// The rule about the key store that depends on a cluster.
import { sh } from '../../core/text/shell-words.js';
import {
  countByZone,
  DAY_MS,
  findOrigin,
  hasStrategy,
  isLocked,
  listOwn,
  type Case,
} from './case.js';
import { isOtherUser, Unchecked } from './evidence.js';
import { describeUntriedKeys, isLoginRefused, judgeTriedKeys, requireTried } from './key-trials.js';
import { listDeletedSubnets, listFullSubnets, listLostRules, needGroup } from './network.js';
import { REGION_QUERY } from './outputs.js';
import { repairKeyStore } from './remedies/key-store.js';
import type { Plan } from './remedies/plan.js';
import { unlessRunning, type Issue, type ReviewRule } from './rule.js';
import {
  backsKeyStore,
  findStore,
  findStoreOfOrigin,
  findStrayStore,
  judgeStoreCluster,
  type Store,
} from './stores.js';

/** A short name, and a message. */
type Obstacle = readonly [string, string];

function* judgeConnection({ cluster }: Case, store: Store): Iterable<Obstacle> {
  const { ConnectionState, ConnectionErrorCode = 'no error code' } = store;
  if (ConnectionState === 'FAILED') {
    yield ['state', `The key store is FAILED with ${ConnectionErrorCode}.`];
  } else if (ConnectionState === 'CONNECTED' && countByZone(cluster).size === 0) {
    yield ['hsms', 'The key store is CONNECTED, but the cluster has no active HSM.'];
  }
}

function* findObstacles(given: Case): Iterable<Obstacle> {
  const { evidence } = given;
  if (evidence.find('enforcement')?.[0] === 'cluster')
    yield ['mtls', 'The cluster enforces mutual TLS, which KMS does not support.'];
  const users = evidence.find('users', isOtherUser('kmsuser'));
  const user = users?.find((one) => one.username === 'kmsuser' && one.role === 'crypto-user');
  if (users && !user)
    yield ['kmsuser', 'The crypto-user kmsuser is missing. KMS logs in as this user.'];
  if (user && isLocked(user))
    yield ['locked', 'The user kmsuser is locked. KMS logs in as this user.'];
  if (hasStrategy(user?.mfa))
    yield ['mfa', 'The user kmsuser needs a second factor, which KMS cannot give.'];
  if (listLostRules(given).length > 0)
    yield ['group', "The cluster's security group has lost a rule for its own members."];
  for (const [zone, id] of listDeletedSubnets(given)) yield [zone, `The subnet ${id} is gone.`];
  for (const [zone, id] of listFullSubnets(given))
    yield [`${zone} is full`, `The subnet ${id} has no free address.`];
}

/** KMS still reports the store as CONNECTED, but its next attempt would fail with this error. */
function renewPassword(plan: Plan): void {
  if (plan.state.store) plan.state.store.error = 'INVALID_CREDENTIALS';
  repairKeyStore(plan);
}

function* judgeOwnStore(given: Case, store: Store): Iterable<Issue> {
  const { evidence, cluster } = given;
  const obstacles = [...judgeConnection(given, store), ...findObstacles(given)];
  for (const [about, text] of obstacles) yield { about, text, repair: repairKeyStore };
  if (obstacles.length === 0 && isLoginRefused(given, store)) {
    const text = 'The key store is CONNECTED, but the HSMs refuse its login as kmsuser.';
    yield { about: 'login', text, repair: renewPassword };
  }
  yield* judgeTriedKeys(given, store);
  const { ConnectionState: state } = store;
  if (state !== 'CONNECTED' && state !== 'FAILED') {
    throw new Unchecked(
      `the key store is ${state}, and only a connection shows whether its password is right`,
    );
  }
  evidence.need('users', isOtherUser('kmsuser'));
  evidence.need('subnets');
  if (cluster.HsmType !== 'hsm1.medium') evidence.need('enforcement');
  needGroup(given);
  if (state === 'CONNECTED') requireTried(given, store);
}

/** A cluster that may be only a copy need not be fit for the store, so this is its only issue. */
function describeOrphan(given: Case, store: Store): Issue {
  const { CustomKeyStoreId, CloudHsmClusterId } = store;
  const origin = findOrigin(given);
  const descent =
    origin === CloudHsmClusterId
      ? 'was restored from a backup of it'
      : `descends from it through ${origin}`;
  const text =
    `The key store ${CustomKeyStoreId} uses ${CloudHsmClusterId}, which ` +
    `${judgeStoreCluster(given, store)}. This cluster ${descent}.`;
  return { about: 'cluster', text, repair: repairKeyStore };
}

/** The store of an ancestor, if no evidence shows whether the ancestor still serves it. */
function findDoubtfulStore(given: Case): Store | undefined {
  const store = findStoreOfOrigin(given);
  return store && judgeStoreCluster(given, store) === undefined ? store : undefined;
}

/** @throws Unchecked if a store may depend on this cluster after all */
function requireNoStore(given: Case): void {
  const doubtful = findDoubtfulStore(given);
  if (doubtful) {
    const list = sh`aws cloudhsmv2 describe-clusters --query ${REGION_QUERY}`;
    throw new Unchecked(
      `this cluster descends from ${doubtful.CloudHsmClusterId}, which backs ` +
        `${doubtful.CustomKeyStoreId} and may be gone. It needs the output of: ${list}`,
    );
  }
  const stray = findStrayStore(given);
  if (stray) {
    throw new Unchecked(
      `the key store ${stray.CustomKeyStoreId} uses ${stray.CloudHsmClusterId}, which ` +
        `${judgeStoreCluster(given, stray)}, and this cluster may share its backup history. ` +
        "Before you move the store, look for its KMS keys' ARNs among this cluster's key labels",
    );
  }
  given.evidence.need('keyStores');
}

function* judgeKeyStore(given: Case): Iterable<Issue> {
  const store = findStore(given);
  if (!store) requireNoStore(given);
  else if (store.CloudHsmClusterId === given.cluster.ClusterId) yield* judgeOwnStore(given, store);
  else yield describeOrphan(given, store);
}

/** Older folders lack the region's clusters, and a copy of a running cluster passes with those. */
function describeActiveOrigin({ evidence, atMs }: Case, store: Store): string | false {
  const [latest] = listOwn(evidence.listKnown('backups'), store.CloudHsmClusterId);
  if (!latest || atMs - latest.CreateTimestamp > 2 * DAY_MS) return false;
  return (
    `${store.CustomKeyStoreId} is on ${store.CloudHsmClusterId}, which has a recent backup. ` +
    'The evidence does not show whether that cluster was deleted since'
  );
}

function unlessStore(given: Case): string | false {
  if (backsKeyStore(given) || findStrayStore(given)) return false;
  const doubtful = findDoubtfulStore(given);
  if (doubtful) return describeActiveOrigin(given, doubtful);
  return (
    unlessRunning(given) || (!!given.evidence.find('keyStores') && 'the cluster backs no key store')
  );
}

export const STORE_RULES = {
  'key-store-unfit': {
    kind: 'fault',
    title: 'a key store that has failed, or could not connect again',
    problem: "The cluster's KMS key store does not work, or cannot connect again",
    expectation: 'The KMS key store has the user, the subnets and the settings that it needs',
    harm:
      'KMS keys work only while their key store is connected. This key store is broken now, or ' +
      'will fail the next time that it tries to connect.',
    example:
      "the key store is CONNECTED, but cannot reconnect because one of the cluster's subnets was " +
      'deleted. See also [Key stores](#key-stores).',
    fix: 'Repair what the key store needs before you disconnect it.',
    source:
      '[KMS guide](https://docs.aws.amazon.com/kms/latest/developerguide/create-keystore.html)',
    exempt: unlessStore,
    judge: judgeKeyStore,
    caveat: describeUntriedKeys,
  },
} satisfies Record<string, ReviewRule>;
