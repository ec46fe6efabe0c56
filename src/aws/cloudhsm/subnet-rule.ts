// The rule `cluster-subnet`.
import { applyRule, isEnforced, noteBreach, type RuledRequest } from '../../auth/enforcement.js';
import { unknownSubnet } from '../../cluster/control-plane/refusals.js';
import { KeyspanError } from '../../core/errors.js';
import { BUILT_IN_SUBNETS } from '../../protocol/rules/built-in-subnets.js';
import type { AwsCaller } from '../endpoint/service.js';
import { ownClusters } from './clusters.js';
import type { CloudHsmParts } from './operation.js';

const BREACH = {
  rule: 'cluster-subnet',
  subject: 'creating a cluster in a subnet that does not exist in Keyspan',
} as const;

/**
 * A subnet exists if it is built in, or if one of the caller's clusters has it.
 * @param ids ids that EC2 never issued
 * @throws KeyspanError CloudHsmResourceNotFoundException if the rule is enforced
 */
export function applySubnetRule(
  parts: CloudHsmParts,
  request: RuledRequest & { readonly caller: AwsCaller },
  ids: readonly string[],
): void {
  const used = ownClusters(parts, request.caller).flatMap(({ record, members }) => [
    ...Object.values(record.subnets),
    ...members.map((member) => member.record.subnetId),
  ]);
  const existing = new Set<string>([...BUILT_IN_SUBNETS, ...used]);
  const missing = ids.find((id) => !existing.has(id));
  if (missing === undefined) return;
  // scripts often name the subnets of their real account, so this alone does not fail a check
  if (!isEnforced(parts.identities, BREACH.rule)) {
    return noteBreach(request.call, { ...BREACH, outcome: 'uncertain' });
  }
  applyRule(parts.identities, request, BREACH, () => refuseSubnet(missing));
}

function refuseSubnet(id: string): KeyspanError {
  const { code, message: awsMessage } = unknownSubnet(id);
  const advice = `Create it with EC2, or use the built-in subnets: ${BUILT_IN_SUBNETS.join(', ')}.`;
  return new KeyspanError(code, `${awsMessage}. ${advice}`, { awsMessage });
}
