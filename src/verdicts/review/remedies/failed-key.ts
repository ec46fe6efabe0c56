// Steps for a KMS key that has failed its trial. KMS's error code does not tell the causes apart.
import { sh } from '../../../core/text/shell-words.js';
import { listDegraded } from '../case.js';
import { startHsms } from './degraded-hsms.js';
import { recoverMaterial } from './lost-material.js';
import type { Plan } from './plan.js';

/** Only the daemon can see that a key's HSMs are down, so these steps are for Keyspan. */
export function reachHolders(plan: Plan): void {
  plan.requireSettled();
  startHsms(plan);
  recoverMaterial(plan);
}

export function examineFailedKey(plan: Plan, arn: string): void {
  if (!plan.begin('failed key')) return;
  plan.add(
    "Delete no HSM, cluster or backup, because it may have the only copy of a key's material. " +
      "Try the key again, and read KMS's message. If it works now, collect the evidence again.",
    [plan.aws(sh`kms generate-data-key-without-plaintext --key-id ${arn} --key-spec AES_256`)],
  );
  plan.add(
    `Otherwise run docs/compare-clusters.sh --try ${plan.clusterId} with an admin's password, ` +
      'which shows whether the cluster lacks the material. Copy its key-trials.json into the ' +
      'evidence, and review again for the steps that bring the material back.',
  );
  const degraded = listDegraded(plan.given.cluster).map(({ HsmId }) => HsmId);
  if (degraded.length > 0) {
    plan.add(
      `The material may also be on ${degraded.join(', ')}. Ask AWS's support ` +
        'whether a degraded HSM can recover.',
    );
  }
}
