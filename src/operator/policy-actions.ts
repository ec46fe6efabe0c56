import { KeyspanError } from '../core/errors.js';
import { parsePrincipal } from '../auth/principal.js';
import type { Kms } from '../aws/kms/kms.js';
import type { S3 } from '../aws/s3/s3.js';
import type { OperatorHandlers } from './server.js';
import { LOCAL_ORIGIN } from '../aws/endpoint/service.js';
import { findCaller, type CallerParts } from './operator-caller.js';

/**
 * Explains how policies would decide a request that reached the AWS endpoint from this machine.
 * @param defaultRegion applies if the question names no region, and its key is no ARN
 */
export function policyHandlers(
  { kms, s3 }: { readonly kms: Kms; readonly s3: { load(): Promise<S3> } },
  parts: CallerParts,
  defaultRegion: string,
) {
  return {
    PolicyExplain: async (question) => {
      const { principal: given, accessKey, region = defaultRegion } = question;
      // an ARN need not exist in IAM, because a client certificate can name any principal
      const principal = given.startsWith('arn:')
        ? parts.callers.sessions.asCaller(parsePrincipal(given))
        : findCaller(parts, given, accessKey);
      const isS3 = question.action.startsWith('s3:');
      if (!isS3 && question.resource !== undefined) {
        throw new KeyspanError('ValidationException', 'Only S3 actions take a resource.');
      }
      const key = question.key && kms.inventory.toReference(question.key);
      const service = isS3 ? await s3.load() : kms;
      const origin = { ...LOCAL_ORIGIN, vpcEndpoint: parts.callers.vpcEndpoint };
      return service.explain({ ...question, key }, { principal, region, origin });
    },
  } satisfies Partial<OperatorHandlers>;
}
