import { rootArn } from '../../../core/arn.js';
import type { DenialExplanation } from '../../../protocol/aws/policy-explanation.js';
import type { XksKeyOperation } from '../../../protocol/xks/operations.js';
import { explainDenial } from '../../../auth/policies/denials/denial-advice.js';
import { evaluate, type AccessRequest } from '../../../auth/policies/evaluate.js';
import type { PolicyDocument } from '../../../auth/policies/policy-document.js';
import type { ConditionContext } from '../../../auth/policies/policy-variables.js';
import { parsePrincipal } from '../../../auth/principal.js';

/**
 * What KMS reports about the original request that it received (XKS proxy API, "RequestMetadata
 * fields").
 */
export interface RequestMetadata {
  readonly kmsOperation: string;
  readonly awsPrincipalArn: string;
  readonly kmsKeyArn?: string | undefined;
  readonly awsSourceVpc?: string | undefined;
  readonly awsSourceVpce?: string | undefined;
  readonly kmsViaService?: string | undefined;
}

/** Maps condition keys, in lower case, to the metadata fields that hold their values. */
const CONDITIONS: ReadonlyMap<string, keyof RequestMetadata> = new Map([
  ['aws:principalarn', 'awsPrincipalArn'],
  ['aws:sourcevpc', 'awsSourceVpc'],
  ['aws:sourcevpce', 'awsSourceVpce'],
  ['kms:viaservice', 'kmsViaService'],
  ['xks:kmsoperation', 'kmsOperation'],
]);

/**
 * Principals in the metadata are unverified and may have any format, so policies match them with
 * conditions. The tenant's policy is evaluated as a session policy of this placeholder root, which
 * is otherwise allowed everything.
 */
const ANYBODY = parsePrincipal(rootArn('000000000000'));

interface ProxyRequest {
  readonly operation: XksKeyOperation;
  readonly keyId: string;
  readonly metadata: RequestMetadata;
}

/** Whether a tenant's policy allows an operation with an external key. Pure. */
export const isAllowedBy = (policy: PolicyDocument, request: ProxyRequest): boolean =>
  evaluate(toAccessRequest(request), { identity: [], session: [policy] }).allowed;

/** Explains why the policy of a tenant's path denies an operation. Pure. */
export function explainPathDenial(
  policy: PolicyDocument,
  request: ProxyRequest,
  path: string,
): DenialExplanation {
  const policies = { identity: [], session: [policy], sessionTitle: "path's policy" };
  const denial = explainDenial([{ request: toAccessRequest(request), policies }]);
  return {
    ...denial,
    fixes: denial.fixes.map((fix) => ({
      ...fix,
      policy: 'XKS policy',
      where: `the policy of ${path}`,
    })),
  };
}

/** The resource is the KMS key, or `*` if that key does not exist yet. */
function toAccessRequest({ operation, keyId, metadata }: ProxyRequest): AccessRequest {
  const context = (): ConditionContext => ({
    get: (name) => {
      if (name === 'xks:externalkeyid') return [keyId];
      const field = CONDITIONS.get(name);
      const value = field && metadata[field];
      return value === undefined ? undefined : [value];
    },
  });
  const resource = metadata.kmsKeyArn ?? '*';
  return { principal: ANYBODY, action: `xks:${operation}`, resource, context };
}
