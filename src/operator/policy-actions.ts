import { KeyspanError } from '../core/errors.js';
import { isAccount, parseArn, rootArn } from '../core/arn.js';
import {
  isServiceName,
  parsePrincipal,
  servicePrincipal,
  type Principal,
} from '../auth/principal.js';
import type { OperatorAccessKey, PolicyQuestion } from '../protocol/aws/policy-explanation.js';
import type { Kms } from '../aws/kms/kms.js';
import type { UseAsker } from '../aws/kms/service-uses/use-explanation.js';
import type { S3 } from '../aws/s3/s3.js';
import type { OperatorHandlers } from './server.js';
import { LOCAL_ORIGIN } from '../aws/endpoint/service.js';
import { findCaller, type CallerParts } from './operator-caller.js';

interface PolicyServices extends Pick<UseAsker, 'diagnose'> {
  readonly kms: Kms;
  readonly s3: { load(): Promise<S3> };
}

/**
 * Explains how policies would decide a request that reached the AWS endpoint from this machine.
 * @param defaultRegion applies if the question names no region, and its key is no ARN
 */
export function policyHandlers(
  { kms, s3, diagnose }: PolicyServices,
  parts: CallerParts,
  defaultRegion: string,
) {
  // an ARN need not exist in IAM, because a client certificate can name any principal
  const findAsked = (given: string, accessKey: OperatorAccessKey | undefined): Principal =>
    given.startsWith('arn:')
      ? parts.callers.sessions.asCaller(parsePrincipal(given))
      : findCaller(parts, given, accessKey);
  return {
    PolicyExplainUse: async (question) => {
      const { principal: given = rootArn(parts.account), accessKey } = question;
      if (isServiceName(given)) {
        throw new KeyspanError('KeyspanUsage', 'With --use, name a service with --by.');
      }
      const { explainUse } = await import('../aws/kms/service-uses/use-explanation.js');
      const key = question.key && kms.inventory.toReference(question.key);
      const caller = { principal: findAsked(given, accessKey), region: defaultRegion };
      const asking = { ...caller, account: parts.account, diagnose };
      return explainUse(kms.context, { ...question, key }, asking);
    },
    PolicyExplain: async (question) => {
      const { principal: given, accessKey, region = defaultRegion } = question;
      const isS3 = question.action.startsWith('s3:');
      if (isServiceName(given) && (isS3 || question.key === undefined)) {
        throw new KeyspanError('KeyspanUsage', 'For a service, ask about a KMS action on a key.');
      }
      const principal = isServiceName(given)
        ? servicePrincipal(given, findSourceAccount(question) ?? parts.account)
        : findAsked(given, accessKey);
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

function findSourceAccount({ conditions }: PolicyQuestion): string | undefined {
  const [, [arn = ''] = []] =
    Object.entries(conditions).find(([key]) => key.toLowerCase() === 'aws:sourcearn') ?? [];
  const account = parseArn(arn)?.account ?? '';
  return isAccount(account) ? account : undefined;
}
