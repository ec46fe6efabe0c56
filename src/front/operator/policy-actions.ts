import { parsePrincipal } from '../../iam/principal.js';
import type { Sessions } from '../../iam/callers/sessions.js';
import type { Kms } from '../../kms/kms.js';
import type { AdminHandlers } from './admin.js';
import { LOCAL_ORIGIN } from '../aws/service.js';

/**
 * Explains how policies would decide a request that reached the AWS endpoint from this machine.
 * @param region the region of keys that are not named by ARN
 */
export function policyHandlers(
  kms: Kms,
  sessions: Pick<Sessions, 'asCaller'>,
  region: string,
): Pick<AdminHandlers, 'PolicyExplain'> {
  return {
    PolicyExplain: async (question) => {
      const principal = sessions.asCaller(parsePrincipal(question.principal));
      return kms.explain(question, { principal, region, origin: LOCAL_ORIGIN });
    },
  };
}
