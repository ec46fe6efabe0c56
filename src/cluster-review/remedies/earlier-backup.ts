// Steps that bring a cluster from an earlier backup up to date. No evidence shows the users and
// settings of that backup, so these steps say what to look up.
import { sh } from '../../core/text/shell-words.js';
import { isAdmin } from '../case.js';
import { KMS_USER, PASSWORD_RULE } from './connection.js';
import { formatLogin } from './logins.js';
import { NEW_CLUSTER } from './new-cluster.js';
import type { Plan, PlannedStore } from './plan.js';
import { variable } from './shell.js';
import { BY_LABEL, formatMissing, noteStoreKeys } from './store-keys.js';

const formatNewLogin = (prefix = ''): string =>
  `${prefix}CLOUDHSM_ROLE=admin ${prefix}CLOUDHSM_PIN=` +
  sh`${variable('NEW_ADMIN')}:${variable('PASSWORD_OF_NEW_ADMIN')}`;

const onNewCluster = (words: string): string =>
  `cloudhsm-cli ${words} ${sh`--cluster-id ${NEW_CLUSTER}`}`;

export function addClusterToCli(plan: Plan): void {
  plan.add(
    "Add this machine to the new cluster's security group. As root, add the new cluster to a CLI " +
      "that has the old one. CLUSTER_CA is the file of the CA that signed the cluster's " +
      'certificate. If the backup enforces mutual TLS, add the options for a client certificate ' +
      'of that time.',
    [
      sh`configure-cli add-cluster --cluster-id ${NEW_CLUSTER} --region ${plan.region}
      --hsm-ca-cert ${variable('CLUSTER_CA')}`,
    ],
  );
}

export function copyLaterKeys(plan: Plan): void {
  plan.add(
    'The new cluster has the users, passwords, quorums and trust anchors of its backup. Have one ' +
      'of its admins repeat the later changes to those, except any that caused a lockout.',
    [plan.cli('user list'), onNewCluster('user list')],
  );
  plan.add(
    'Have each crypto-user run key list in both clusters, and copy each key that the new one ' +
      'lacks with key replicate. That command needs DESTINATION_CLOUDHSM_ROLE and ' +
      'DESTINATION_CLOUDHSM_PIN if the logins differ. Delete again the keys that were deleted on ' +
      'purpose.',
  );
}

export function prepareKmsUser(plan: Plan): void {
  plan.add(
    'Set NEW_ADMIN and PASSWORD_OF_NEW_ADMIN for an admin of the new cluster, and look up its ' +
      'settings. If it enforces mutual TLS, have the user admin set the level to none, because ' +
      'KMS cannot use it.',
    [
      `${formatNewLogin()} ${onNewCluster('cluster mtls get-enforcement')}`,
      onNewCluster('quorum token-sign list-quorum-values'),
    ],
  );
  const change = sh`user change-password --username ${KMS_USER} --role crypto-user`;
  plan.add(
    "Give the new cluster's kmsuser a new password, because KMS may have changed it since the " +
      `backup. ${PASSWORD_RULE} If the user is missing, run user create instead. If the quorum ` +
      'value of the service "user" is above 1, the command needs --approval.',
    [`${formatNewLogin()} ${onNewCluster(change)}`],
  );
}

/** Only an admin can copy it, because nobody but KMS knows the password of the old kmsuser. */
export function copyLaterMaterial(plan: Plan, store: PlannedStore): void {
  const findMissing = formatMissing(formatNewLogin(), NEW_CLUSTER);
  const admin = plan.state.users?.find((user) => isAdmin(user) && user.canLogIn && !user.hasMfa);
  noteStoreKeys(plan, store);
  if (admin && plan.state.hsmsByZone.size > 0) {
    const replicate = sh`--source-cluster-id ${plan.clusterId}
      --destination-cluster-id ${NEW_CLUSTER}`;
    const logins = `${formatLogin(admin)} ${formatNewLogin('DESTINATION_')}`;
    const text =
      'Copy the material of the KMS keys that the new cluster lacks. An admin may replicate any ' +
      "key, but AWS does not document that for a key store's material.";
    plan.add(text, [
      ...findMissing,
      `for KEY in \${MISSING?}; do ${logins} cloudhsm-cli key replicate ${BY_LABEL} ` +
        `${replicate} || break; done`,
    ]);
  }
  plan.add(
    'List the KMS keys whose material the new cluster lacks. Moving the store would make them ' +
      `unusable, and only an admin of ${plan.clusterId} can copy it. If there are any, skip the ` +
      'steps that disconnect, point, connect and test the store, and keep the old cluster. To ' +
      'give those keys up instead, set MISSING to nothing.',
    findMissing,
  );
}
