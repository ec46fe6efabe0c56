import { findFileName } from '../../../audit/file-names.js';
import { isKeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { Condition } from '../../../auth/policies/condition.js';
import { parsePolicy, type PolicyDocument } from '../../../auth/policies/policy-document.js';
import type { Statement } from '../../../auth/policies/statement.js';
import { matchesPattern, readPattern } from '../../../auth/policies/wildcard.js';
import { S3Error } from '../errors.js';
import { bucketArn } from '../records/buckets.js';
import { COMMON_KEYS, POLICY_ACTIONS, type PolicyAction } from './permissions.js';

const malformed = (message: string): S3Error => new S3Error('MalformedPolicy', message);

/**
 * Validates a new bucket policy as AWS does.
 * @throws MalformedPolicy
 */
export function parseBucketPolicy(text: string, bucket: string): PolicyDocument {
  const document = readBucketPolicy(text, bucket);
  for (const statement of document.statements) checkActions(statement, bucketArn(bucket));
  return document;
}

/**
 * Validates a policy's syntax, size and resources, but not its actions and condition keys.
 * @throws MalformedPolicy
 */
export function readBucketPolicy(text: string, bucket: string): PolicyDocument {
  if (!text.startsWith('{')) {
    const message = "Policies must be valid JSON and the first byte must be '{'";
    throw new S3Error('MalformedPolicy', message, { reason: findFileName({ Policy: text }) });
  }
  const document = parse(text);
  const max = LIMITS.s3_policy_max_bytes;
  if (Buffer.byteLength(normalizePolicy(text)) > max) {
    throw malformed(`Normalized policy document exceeds the maximum allowed size of ${max} bytes`);
  }
  const arn = bucketArn(bucket);
  const named = document.statements.flatMap(({ resources }) => resources.texts);
  if (!named.every((resource) => resource === arn || resource.startsWith(`${arn}/`))) {
    throw malformed('Policy has invalid resource');
  }
  return document;
}

/** S3 stores and returns a policy without its white space. */
export const normalizePolicy = (text: string): string => JSON.stringify(JSON.parse(text));

function parse(text: string): PolicyDocument {
  try {
    return parsePolicy(text, 'bucket');
  } catch (error) {
    throw isKeyspanError(error) ? malformed(error.message) : error;
  }
}

function checkActions({ actions, resources, conditions }: Statement, arn: string): void {
  const named = actions.texts.map((text) => ({ text, matches: findActions(text) }));
  const specific = conditions.filter(isActionSpecific);
  if (actions.negated) return;
  const types = new Set(resources.texts.map((one) => (one === arn ? 'bucket' : 'object')));
  for (const { text, matches } of named) {
    const applicable = matches.filter(({ resource }) => resources.negated || types.has(resource));
    if (applicable.length === 0) {
      throw malformed(`Action does not apply to any resource(s) in statement: ${text}`);
    }
    const other = specific.find((one) => !applicable.some(({ keys }) => hasKey(keys, one)));
    if (!other) continue;
    throw malformed(
      'Conditions do not apply to combination of actions and resources in statement: ' +
        `${text} has no key ${other.name}`,
    );
  }
}

/** @throws MalformedPolicy if the name or pattern matches no action */
function findActions(text: string): PolicyAction[] {
  const pattern = readPattern(text.toLowerCase());
  const matches = POLICY_ACTIONS.filter(({ name }) => matchesPattern(pattern, name));
  if (matches.length > 0) return matches;
  throw malformed(`Policy has invalid action: ${text}`);
}

/** Global keys, and those of the services that describe a role's session (IAM user guide). */
const GLOBAL_KEY = /^(?:aws|codebuild|ec2|glue|identitystore|lambda|ssm):/;

const hasKey = (keys: readonly string[], { key }: Condition): boolean =>
  keys.includes(key.replace(/\/.+/s, '/'));

/** @throws MalformedPolicy if no action has the condition's key */
function isActionSpecific(condition: Condition): boolean {
  if (GLOBAL_KEY.test(condition.key) || hasKey(COMMON_KEYS, condition)) return false;
  if (POLICY_ACTIONS.some(({ keys }) => hasKey(keys, condition))) return true;
  throw malformed(`Policy has an invalid condition key: ${condition.name}`);
}
