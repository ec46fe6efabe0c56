import { isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Condition } from '../../iam/policies/condition.js';
import { parsePolicy, type PolicyDocument } from '../../iam/policies/policy-document.js';
import type { Statement } from '../../iam/policies/statement.js';
import { S3Error } from '../errors.js';
import { bucketArn } from '../records/buckets.js';

const malformed = (message: string): S3Error => new S3Error('MalformedPolicy', message);

/**
 * Validates a new bucket policy as AWS does.
 * @throws MalformedPolicy
 */
export function parseBucketPolicy(text: string, bucket: string): PolicyDocument {
  if (!text.startsWith('{')) {
    throw malformed("Policies must be valid JSON and the first byte must be '{'");
  }
  const document = parse(text);
  const max = LIMITS.s3_policy_max_bytes;
  if (Buffer.byteLength(normalizePolicy(text)) > max) {
    throw malformed(`Normalized policy document exceeds the maximum allowed size of ${max} bytes`);
  }
  for (const statement of document.statements) checkStatement(statement, bucketArn(bucket));
  return document;
}

/** S3 stores and returns a policy without its white space. */
export const normalizePolicy = (text: string): string => JSON.stringify(JSON.parse(text));

function parse(text: string): PolicyDocument {
  try {
    return parsePolicy(text, 'resource');
  } catch (error) {
    throw isKeyspanError(error) ? malformed(error.message) : error;
  }
}

const BUCKET_ACTION = /^s3:[a-z]*(?:bucket[a-z]*|configuration)$/i;
const OBJECT_ACTION = /^s3:(?:get|put|delete|update)object(?!lock)[a-z]*$/i;

function checkStatement({ actions, resources }: Statement, arn: string): void {
  if (!actions.texts.every((action) => /^(?:\*$|s3:)/i.test(action))) {
    throw malformed('Policy has invalid action');
  }
  const isObjects = (resource: string): boolean => resource.startsWith(`${arn}/`);
  if (!resources.texts.every((resource) => resource === arn || isObjects(resource))) {
    throw malformed('Policy has invalid resource');
  }
  const isPointless = (action: string): boolean =>
    (BUCKET_ACTION.test(action) && !resources.texts.includes(arn)) ||
    (OBJECT_ACTION.test(action) && !resources.texts.some(isObjects));
  if (!actions.negated && !resources.negated && actions.texts.some(isPointless)) {
    throw malformed('Action does not apply to any resource(s) in statement');
  }
}

/** S3 user guide, "The meaning of public" */
const LIMITING_KEY =
  /^aws:(?:principal(?:org\w+|account|arn)|source(?:ip|arn|vpce?|owner|account)|userid)$/;

const isLimiting = ({ key, negated, ifExists, values }: Condition): boolean =>
  LIMITING_KEY.test(key) && !negated && !ifExists && !values.some((one) => /^\*$|\/0$/.test(one));

/** Whether a policy allows something to everyone. */
export const isPublic = ({ statements }: PolicyDocument): boolean =>
  statements.some(
    ({ effect, principals, conditions }) =>
      effect === 'Allow' && principals?.everyone === true && !conditions.some(isLimiting),
  );
