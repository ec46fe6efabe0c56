import { isRegion } from '../../core/arn.js';
import { isLinkedService } from '../directory/service-roles.js';

/** Services that policies often name, besides those that have a service-linked role. */
const COMMON_SERVICES: ReadonlySet<string> = new Set(
  `acm-pca amplify apigateway appflow application-autoscaling appsync athena bedrock budgets
  cloudformation cloudfront cloudwatch codebuild codecommit codedeploy codepipeline cognito-idp
  costalerts dlm dnssec-route53 dynamodb ec2 ecs-tasks edgelambda events events.rds firehose
  glue iot kinesis kms logging.s3 logs monitoring.rds pipes pods.eks quicksight route53 s3
  scheduler secretsmanager sns sqs states transfer xray`.split(/\s+/),
);

/** Accepts `NAME.amazonaws.com`, also with a region after the name and with China's suffix. */
export function isKnownService(principal: string): boolean {
  const parts = principal.replace(/\.amazonaws\.com(?:\.cn)?$/, '').split('.');
  const name = parts.filter((part) => !isRegion(part)).join('.');
  return COMMON_SERVICES.has(name) || isLinkedService(`${name}.amazonaws.com`);
}
