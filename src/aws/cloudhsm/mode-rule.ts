// The rule `cluster-mode`.
import { applyRule, noteBreach, type RuledRequest } from '../../auth/enforcement.js';
import { HSM2 } from '../../cluster/records/cluster-states.js';
import { ExplainedError } from '../../core/errors/explained-error.js';
import type { AwsBreach } from '../../protocol/rules/aws-rules.js';
import type { CloudHsmParts } from './operation.js';

const AWS_MESSAGE = 'Mode is a required argument for this hsm type';

const NEW_CLUSTER: AwsBreach = {
  rule: 'cluster-mode',
  subject: 'creating a cluster of hsm2m.medium without Mode',
};

const RESTORED_CLUSTER: AwsBreach = {
  rule: 'cluster-mode',
  subject: 'restoring a backup to a cluster of hsm2m.medium without Mode',
  outcome: 'uncertain',
  reason: "Keyspan takes the backup's mode, but AWS may require the parameter for a restore too",
  advice: 'Pass Mode to CreateCluster, with the value that DescribeBackups shows for the backup.',
};

interface ClusterParams {
  readonly HsmType: string;
  readonly Mode?: string | undefined;
  readonly SourceBackupId?: string | undefined;
}

/** @throws KeyspanError CloudHsmInvalidRequestException if the rule is enforced */
export function applyModeRule(
  { identities }: CloudHsmParts,
  request: RuledRequest,
  { HsmType, Mode, SourceBackupId }: ClusterParams,
): void {
  if (HsmType !== HSM2 || Mode !== undefined) return;
  if (SourceBackupId !== undefined) return noteBreach(request.call, RESTORED_CLUSTER);
  const refuse = (reason: string): Error =>
    new ExplainedError('CloudHsmInvalidRequestException', reason, AWS_MESSAGE);
  applyRule(identities, request, NEW_CLUSTER, refuse);
}
