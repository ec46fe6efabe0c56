import { parsePrincipal } from '../../iam/principal.js';
import type { Kms } from '../../kms/kms.js';
import type { AdminHandlers } from './admin.js';
import { LOCAL_ORIGIN } from '../aws/service.js';
import { findCaller, type CallerParts } from './operator-caller.js';

/**
 * Explains how policies would decide a request that reached the AWS endpoint from this machine.
 * @param region the region of keys that are not named by ARN
 */
export function policyHandlers(
  kms: Kms,
  parts: CallerParts,
  region: string,
): Pick<AdminHandlers, 'PolicyExplain'> {
  return {
    PolicyExplain: async (question) => {
      const { principal: given, accessKey } = question;
      // an ARN need not exist in IAM, because a client certificate can name any principal
      const principal = given.startsWith('arn:')
        ? parts.callers.sessions.asCaller(parsePrincipal(given))
        : findCaller(parts, given, accessKey);
      return kms.explain(question, { principal, region, origin: LOCAL_ORIGIN });
    },
  };
}
