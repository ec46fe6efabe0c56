import { rootArn } from '../../core/arn.js';
import type { XksKeyOperation } from '../../protocol/xks/operations.js';
import { evaluate } from '../policies/evaluate.js';
import type { PolicyDocument } from '../policies/policy-document.js';
import type { ConditionContext } from '../policies/policy-variables.js';
import { parsePrincipal } from '../principal.js';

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

/**
 * Whether a tenant's policy allows an operation with an external key. The resource is the KMS key,
 * or `*` if that key does not exist yet. Pure.
 */
export function isAllowedBy(
  policy: PolicyDocument,
  request: {
    readonly operation: XksKeyOperation;
    readonly keyId: string;
    readonly metadata: RequestMetadata;
  },
): boolean {
  const { operation, keyId, metadata } = request;
  const context = (): ConditionContext => ({
    get: (name) => {
      if (name === 'xks:externalkeyid') return [keyId];
      const field = CONDITIONS.get(name);
      const value = field && metadata[field];
      return value === undefined ? undefined : [value];
    },
  });
  const resource = metadata.kmsKeyArn ?? '*';
  const accessRequest = { principal: ANYBODY, action: `xks:${operation}`, resource, context };
  return evaluate(accessRequest, { identity: [], session: [policy] }).allowed;
}
