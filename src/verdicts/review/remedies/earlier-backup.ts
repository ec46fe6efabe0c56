// Steps that bring a cluster from an earlier backup up to date. No evidence shows the users and
// settings of that backup, so the reviewed cluster's are only a guide.
import { sh } from '../../../core/text/shell-words.js';
import { CLI_PROMPT } from '../../../protocol/review-terms.js';
import { isAdmin } from '../case.js';
import { compareClusters } from './comparison.js';
import { KMS_USER, PASSWORD_RULE } from './connection.js';
import { namePassword } from './logins.js';
import { NEW_CLUSTER } from './new-cluster.js';
import type { Plan } from './plan.js';
import { variable } from './shell.js';

/** Every cluster begins with the user admin, so an earlier backup most likely has that one. */
function guessAdmin({ state }: Plan): string {
  const names = state.users?.filter(isAdmin).map(({ name }) => name) ?? [];
  return names.includes('admin') ? 'admin' : (names[0] ?? 'admin');
}

/** The variable with that admin's password in the new cluster, which the script reads too. */
export const nameNewPassword = (plan: Plan): string => `NEW_${namePassword(guessAdmin(plan))}`;

export function repeatLaterChanges(plan: Plan): void {
  plan.add(
    'The new cluster has the users, passwords, quorums and trust anchors of its backup. Have one ' +
      'of its admins repeat the later changes to those, except any that caused a lockout.',
  );
}

export function copyLaterKeys(plan: Plan): void {
  const answer = plan.state.store ? ' Its answer is no until the key store has moved.' : '';
  compareClusters(
    plan,
    `Compare the clusters, and run the commands that the script prints.${answer}`,
  );
}

export function resetKmsUser(plan: Plan): void {
  const admin = guessAdmin(plan);
  const change = sh`user change-password --username ${KMS_USER} --role crypto-user`;
  const onNewCluster = sh`--cluster-id ${NEW_CLUSTER}`;
  const login = sh`CLOUDHSM_ROLE=admin CLOUDHSM_PIN=${admin}:${variable(nameNewPassword(plan))}`;
  const mayNeedApproval = plan.given.evidence.listKnown('quorums')[0]?.user !== 1;
  plan.add(
    `As an admin of the backup's time, give the new cluster's kmsuser a new password. ` +
      `${PASSWORD_RULE} If the user is missing, run user create instead.` +
      (mayNeedApproval ? '' : ' If the backup has a quorum, the command needs --approval.'),
    [`${login} cloudhsm-cli ${change} ${onNewCluster}`],
  );
  if (!mayNeedApproval) return;
  const approver = variable('APPROVER');
  plan.add(
    'If a quorum has refused that, have it approved. Stay logged in while enough admins sign the ' +
      'token within ten minutes, each with APPROVER set to their name.',
    [
      `cloudhsm-cli interactive ${onNewCluster}`,
      CLI_PROMPT + sh`login --username ${admin} --role admin`,
      `${CLI_PROMPT}quorum token-sign generate --service user --token approval.json`,
      sh`keyspan user sign-token approval.json --key ${approver}.key --username ${approver}
        --role admin`,
      `${CLI_PROMPT}${change} --approval approval.json`,
      `${CLI_PROMPT}quit`,
    ],
  );
}
