// Steps that leave the replacement of a cluster to the stages of docs/key-store-runbook.sh.
import { formatStage } from '../../../core/recovery/runbook.js';
import type { Word } from '../../../core/text/shell-words.js';
import { listZones } from '../case.js';
import { listFullSubnets, listPublicSubnets } from '../network.js';
import { listWorkingZones } from './hsms.js';
import { warnAboutClients } from './new-cluster.js';
import type { Plan } from './plan.js';
import { variable } from './shell.js';

export const ADMIN_PASSWORD =
  "First export an admin's password as PASSWORD_OF_NAME, such as PASSWORD_OF_ADMIN.";

const nameCluster = ({ region, clusterId }: Plan) => ({ AWS_REGION: region, CLUSTER: clusterId });

function canKeepSubnets(plan: Plan): boolean {
  const { given, state } = plan;
  const { length } = listWorkingZones(plan);
  if (length < 2 || length < listZones(given.cluster).length) return false;
  if (state.store?.error === 'SUBNET_NOT_FOUND') return false;
  return listPublicSubnets(given).length === 0 && listFullSubnets(given).length === 0;
}

/** @param backup without it, the stage takes a fresh one */
export function runRestore(plan: Plan, backup: Word | undefined): void {
  const SUBNETS = canKeepSubnets(plan) ? undefined : variable('SUBNETS');
  const subnets = SUBNETS
    ? ' Set SUBNETS to private subnets in at least two zones, separated by spaces. They cannot ' +
      'be changed later.'
    : '';
  plan.add(
    `In an empty folder, create the new cluster from ${backup ? 'the' : 'a fresh'} backup. ` +
      `Each HSM is billed by the hour.${subnets}${warnAboutClients(plan)} ${ADMIN_PASSWORD}`,
    [formatStage('restore', { ...nameCluster(plan), BACKUP: backup, SUBNETS })],
  );
}

export function runMove(plan: Plan, store: string): void {
  plan.add(
    'Copy what the new cluster lacks, and move the key store. None of its KMS keys works during ' +
      'the move. Never enforce mutual TLS there, because KMS cannot use it.',
    [formatStage('move', { ...nameCluster(plan), STORE: store })],
  );
}

export function runGate(plan: Plan): void {
  plan.add(
    `Keep ${plan.clusterId} and its backups. It may go only when this stage says so. If the ` +
      'stage prints commands, run them and repeat it.',
    [formatStage('gate', nameCluster(plan))],
  );
}
