// What CloudWatch Logs needs to know about the key that a request gives to a log group.
import { evaluate } from '../../../auth/policies/evaluate.js';
import type { Call } from '../../../core/call.js';
import { LOG_GROUP_USE } from '../../../protocol/aws/service-uses.js';
import { isGranted, policiesOn, toAccessRequest, toObserved } from '../access/authorize.js';
import type { KeyInventory } from '../keys/key-inventory.js';
import type { KmsCaller, KmsContext } from '../requests/request.js';
import { concludeUse, decideCall, type KeyAccess } from './call-decision.js';
import { planCalls } from './planned-calls.js';

/** @returns undefined if the ARN names no key */
export function examineLogKey(
  { context: kms, inventory }: { readonly context: KmsContext; readonly inventory: KeyInventory },
  arn: string,
  { caller, call, groupArn }: { caller: KmsCaller; call: Call; groupArn: string },
) {
  const key = inventory.resolveArn(arn);
  if (!key) return undefined;
  const { principal, region } = caller;
  const setting = { use: LOG_GROUP_USE, resource: groupArn, caller: principal, region };
  const planned = planCalls({ ...setting, conditions: {} }).filter(({ service }) => service);
  const calls = planned.map((ofLogs) => decideCall({ kms, key }, ofLogs));
  const describing = chooseDescribing({ kms, caller, action: 'kms:DescribeKey', key, details: {} });
  return {
    spec: key.spec,
    state: key.transition ?? key.state,
    answer: concludeUse(planned, calls),
    calls,
    callerNeeds: describing
      ? [toObserved({ call }, { access: describing, resource: key.arn })]
      : [],
  };
}

/**
 * AWS does not say whether the caller's DescribeKey comes through Logs, so either way counts.
 * @returns undefined if a grant allows it
 */
function chooseDescribing(direct: KeyAccess): KeyAccess | undefined {
  const { caller, key } = direct;
  const origin = { isSecure: true, viaService: `logs.${caller.region}.amazonaws.com` };
  const ways = [direct, { ...direct, caller: { ...caller, origin } }];
  const decide = (way: KeyAccess) => evaluate(toAccessRequest(way, key.arn), policiesOn(way));
  if (ways.some((way) => isGranted(way, decide(way)))) return undefined;
  return ways.find((way) => decide(way).allowed) ?? direct;
}
