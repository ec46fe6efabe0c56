import { KeyspanError } from '../../core/errors.js';
import { parsePrincipal } from '../../iam/principal.js';
import type { Sessions } from '../../iam/callers/sessions.js';
import type { Kms } from '../../kms/kms.js';
import type { AdminHandlers } from './admin.js';
import { LOCAL_ORIGIN } from '../aws/service.js';

/**
 * Explains how policies would decide a request that reached the AWS endpoint from this machine.
 * @param served returns undefined while the daemon is starting
 * @param region the region of keys that are not named by ARN
 */
export function policyHandlers(
  served: () =>
    | { readonly kms: Kms; readonly callers: { readonly sessions: Pick<Sessions, 'asCaller'> } }
    | undefined,
  region: string,
): Pick<AdminHandlers, 'PolicyExplain'> {
  return {
    PolicyExplain: async (question) => {
      const running = served();
      if (!running) throw new KeyspanError('KeyspanRefused', 'KMS is still starting.');
      const principal = running.callers.sessions.asCaller(parsePrincipal(question.principal));
      return running.kms.explain(question, { principal, region, origin: LOCAL_ORIGIN });
    },
  };
}
