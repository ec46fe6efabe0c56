// KMS ties each KMS key to one external key, so a proxy may deny any other pair.
import { createHash } from 'node:crypto';
import { findAwsPartition } from '../../core/arn.js';
import type { RequestMetadata } from '../../protocol/xks/kms-requests.js';
import type { ProxyPlan } from './plan.js';

const USUAL_ID = '1234abcd-12ab-34cd-56ef-1234567890ab';

/** The ARN of the KMS key for an external key. For all but the plan's own key, it is made up. */
export function findKmsKey(plan: ProxyPlan, keyId = plan.keyId): string {
  const { region } = plan.access;
  const own =
    plan.kmsKey ?? `arn:${findAwsPartition(region)}:kms:${region}:123456789012:key/${USUAL_ID}`;
  if (keyId === plan.keyId) return own;
  const digits = createHash('sha256').update(keyId).digest('hex');
  const id = digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5');
  return own.replace(/[^/]*$/, id);
}

/** @returns undefined if the request names no KMS key */
export function replaceKmsKey(content: object, kmsKeyArn: string): object | undefined {
  const { requestMetadata } = content as { requestMetadata?: Partial<RequestMetadata> };
  if (requestMetadata?.kmsKeyArn === undefined) return undefined;
  return { ...content, requestMetadata: { ...requestMetadata, kmsKeyArn } };
}
