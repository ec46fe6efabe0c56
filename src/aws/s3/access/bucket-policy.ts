import { findFileName } from '../../../audit/file-names.js';
import { isKeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import { LIMITS } from '../../../core/limits.js';
import { isForeignArn, localizeArn } from '../../../core/arn.js';
import type { Condition } from '../../../auth/policies/condition.js';
import { parsePolicy, type PolicyDocument } from '../../../auth/policies/policy-document.js';
import type { Statement } from '../../../auth/policies/statement.js';
import { matchesPattern, readPattern } from '../../../auth/policies/wildcard.js';
import {
  bindPrincipals,
  listPrincipals,
  type PrincipalIds,
} from '../../../auth/policies/principal-ids.js';
import type { Identities } from '../../../auth/policies/identities.js';
import type { RuledRequest } from '../../../auth/enforcement.js';
import { checkPrincipals } from '../../../auth/rules/named-principals.js';
import { checkConditions, checkResources } from '../../../auth/rules/partitions.js';
import { S3Error } from '../errors.js';
import { COMMON_KEYS, POLICY_ACTIONS, type PolicyAction } from './permissions.js';

const malformed = (message: string): S3Error => new S3Error('MalformedPolicy', message);
const INVALID_RESOURCE = 'Policy has invalid resource';
/** It allows any partition, because a seed is read before the installation's is known. */
const BUCKET_OF_RESOURCE = /^arn:aws[a-z-]*:s3:::([^/]+)/;

const listResources = ({ statements }: PolicyDocument): string[] =>
  statements.flatMap(({ resources }) => resources.texts);

/**
 * Validates a new bucket policy as AWS does.
 * @throws MalformedPolicy
 */
export function parseBucketPolicy(text: string, bucket: string): PolicyDocument {
  const document = readBucketPolicy(text, bucket);
  if (listResources(document).map(localizeArn).some(isForeignArn))
    throw malformed(INVALID_RESOURCE);
  for (const statement of document.statements) checkActions(statement);
  return document;
}

/**
 * Applies AWS's rules about principals and partitions to a valid policy.
 * @returns the unique ids that the policy is bound to
 * @throws MalformedPolicy
 */
export function bindBucketPolicy(
  identities: Identities,
  request: RuledRequest,
  document: PolicyDocument,
): PrincipalIds | undefined {
  const refusal = (message: string) => (reason: string) =>
    new S3Error('MalformedPolicy', message, { reason });
  const names = listPrincipals(document);
  const refuse = refusal('Invalid principal in policy');
  checkPrincipals(identities, request, { place: 'bucket policy', names, refuse });
  checkResources(identities, request, document, refusal(INVALID_RESOURCE));
  checkConditions(request, document);
  return bindPrincipals(identities, names);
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
  for (const [at, { resources }] of document.statements.entries()) {
    const other = resources.texts.find((arn) => BUCKET_OF_RESOURCE.exec(arn)?.[1] !== bucket);
    if (other === undefined) continue;
    const reason = `Statement ${at + 1} has a resource outside the bucket: "${other}".`;
    throw new S3Error('MalformedPolicy', INVALID_RESOURCE, { reason });
  }
  return document;
}

/** S3 stores and returns a policy without its white space. */
export const normalizePolicy = (text: string): string => JSON.stringify(JSON.parse(text));

function parse(text: string): PolicyDocument {
  try {
    return parsePolicy(text, 'bucket');
  } catch (error) {
    if (!isKeyspanError(error)) throw error;
    const reason = error instanceof ExplainedError ? error.reason : undefined;
    throw new S3Error('MalformedPolicy', error.message, { reason });
  }
}

function checkActions({ actions, resources, conditions }: Statement): void {
  const named = actions.texts.map((text) => ({ text, matches: findActions(text) }));
  const specific = conditions.filter(isActionSpecific);
  if (actions.negated) return;
  const types = new Set(resources.texts.map((one) => (one.includes('/') ? 'object' : 'bucket')));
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
