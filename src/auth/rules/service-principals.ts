import { isRegion } from '../../core/arn.js';
import { isLinkedService } from '../directory/service-roles.js';
import { readPublishedServices } from '../policies/aws-managed.js';

/** Services that policies often name, but that AWS's managed policies do not. */
const OTHER_SERVICES: ReadonlySet<string> = new Set(
  `acm-pca appflow cloudfront codecommit codedeploy costalerts dlm dnssec-route53 dynamodb
  edgelambda events.rds kinesis kms logging.s3 monitoring.rds route53 secretsmanager sns sqs
  xray`.split(/\s+/),
);

/** Reads `NAME.amazonaws.com`, also with a region after the name and with China's suffix. */
export function readServicePrincipal(principal: string): {
  readonly isKnown: boolean;
  readonly region: string | undefined;
} {
  const parts = principal.replace(/\.amazonaws\.com(?:\.cn)?$/, '').split('.');
  const name = parts.filter((part) => !isRegion(part)).join('.');
  const usual = `${name}.amazonaws.com`;
  const isKnown =
    OTHER_SERVICES.has(name) ||
    isLinkedService(usual) ||
    readPublishedServices().principals.includes(usual);
  return { isKnown, region: parts.find(isRegion) };
}
