import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { Conditions } from '../../auth/policies/action-conditions.js';
import { explainDenial } from '../../auth/policies/denials/denial-advice.js';
import { explain } from '../../auth/policies/explain.js';
import type { PolicyExplanation, PolicyQuestion } from '../../protocol/aws/policy-explanation.js';
import type { S3Context } from './context.js';
import { SSE } from './encryption/customer-key.js';
import { buildContext } from './encryption/data-keys.js';
import { AWS_MANAGED_KEY, KMS_KEY_ID } from './encryption/encryption-headers.js';
import { findKeyInUse } from './encryption/key-in-use.js';
import { asKmsCaller, type KmsCaller } from './encryption/kms-calls.js';
import type { Content } from './records/schemas.js';
import type { Target } from './records/versions.js';
import { buildCheck, formatS3Denial } from './access/authorize.js';
import {
  describeExistingTags,
  describeWriteEncryption,
  KMS_KEY_CONDITION,
  toConditions,
} from './access/conditions.js';
import { isVpcEndpointKey } from '../../auth/request-origin.js';

export type ExplainKms = (
  question: PolicyQuestion,
  caller: KmsCaller,
) => Promise<PolicyExplanation>;

const OBJECT_ACTIONS = [
  /^(?:(?:Get|Delete)Object(?:Version)?|PutObject|UpdateObjectEncryption)$/,
  /^(?:(?:Get|Put|Delete)Object(?:Version)?Tagging|(?:Get|Put)Object(?:Version)?Acl)$/,
  /^(?:AbortMultipartUpload|ListMultipartUploadParts)$/,
];
const BUCKET_ACTIONS = [
  /^(?:CreateBucket|DeleteBucket|ListBucket(?:Versions|MultipartUploads)?|GetBucketLocation)$/,
  /^(?:Get|Put)Bucket(?:Acl|OwnershipControls|Policy|PublicAccessBlock|Tagging|Versioning)$/,
  /^(?:Get|Put)(?:BucketAbac|BucketCORS|BucketLogging|LifecycleConfiguration)$/,
  /^(?:DeleteBucketPolicy|(?:Get|Put)EncryptionConfiguration|(?:Tag|Untag|ListTagsFor)Resource)$/,
];
const RESOURCE = /^(?:s3:\/\/|arn:aws[a-z-]*:s3:::)([^/]+)(?:\/(.+)?)?$/s;

const KEY_UNCHECKED =
  'The object does not exist. With SSE-KMS, reading it also needs kms:Decrypt on its key, ' +
  'which was not checked';

const isRead = ({ action }: PolicyQuestion): boolean => /^s3:GetObject(?:Version)?$/.test(action);

const invalid = (message: string): KeyspanError => new KeyspanError('ValidationException', message);

/**
 * Explains how policies decide an S3 action, and the KMS call that S3 would make for it.
 * @throws ValidationException, NotFoundException
 */
export async function explainS3Access(
  s3: S3Context,
  explainKms: ExplainKms,
  question: PolicyQuestion,
  asking: KmsCaller,
): Promise<PolicyExplanation> {
  const caller = { ...asking, signature: { version: 4, isPresigned: false, ageMs: 0 } as const };
  const { action, name, key } = readQuestion(question);
  const bucket = action === 'CreateBucket' ? undefined : await s3.buckets.find(name);
  if (!bucket && name !== '*' && action !== 'CreateBucket') {
    throw new KeyspanError('NotFoundException', `There is no bucket ${name}.`);
  }
  const target = bucket && key !== undefined ? { bucket, key } : undefined;
  const content = target && (await s3.versions.find(target))?.content;
  const conditions = readConditions(question);
  const implied = [
    ...(target && action === 'PutObject' ? describeWrite(s3, question, target, asking) : []),
    ...describeExistingTags(content?.tags),
  ];
  const permission = { action, bucket: bucket ?? name, key, conditions };
  const own = explainCheck(buildCheck(s3, caller, permission, () => implied));
  const call = target && findKmsCall(question, target, content);
  if (!call && question.keyPolicy !== undefined) {
    throw invalid('No key policy takes part in this decision, because S3 does not call KMS.');
  }
  if (own.allowed && !content && isRead(question)) {
    return { ...own, reason: `${own.reason}. ${KEY_UNCHECKED}`, isKeyUnchecked: true };
  }
  if (!call) return own;
  const kmsCaller = asKmsCaller(caller, target.bucket.region);
  const passedOn = Object.entries(call.conditions).filter(([given]) => !isVpcEndpointKey(given));
  const kmsCall = { ...call, conditions: Object.fromEntries(passedOn) };
  const kms = await explainKms(kmsCall, kmsCaller).catch((error: unknown) => {
    // this key is created at its first use, and allows everyone who comes through S3
    if (call.key !== AWS_MANAGED_KEY || !isKeyspanError(error, 'NotFoundException')) throw error;
  });
  if (!kms) return own;
  if (!own.allowed) return { ...own, kms };
  const reason = kms.allowed ? `${own.reason}, and ${kms.action} on ${kms.resource}` : kms.reason;
  return { ...own, kms, allowed: kms.allowed, reason, denial: kms.denial };
}

function readQuestion({ action: given, resource, key: kmsKey, encryptionContext }: PolicyQuestion) {
  const action = given.slice('s3:'.length);
  if (action !== 'PutObject' && (kmsKey || Object.keys(encryptionContext).length > 0)) {
    throw invalid(`${given} takes no key and no encryption context; only s3:PutObject does.`);
  }
  if (action === 'ListAllMyBuckets') {
    if (resource === undefined) return { action, name: '*', key: undefined };
    throw invalid(`${given} does not take a resource.`);
  }
  const isOnObject = OBJECT_ACTIONS.some((pattern) => pattern.test(action));
  if (!isOnObject && !BUCKET_ACTIONS.some((pattern) => pattern.test(action))) {
    throw invalid(`Keyspan's S3 has no permission ${given}.`);
  }
  const [, name, key] = RESOURCE.exec(resource ?? '') ?? [];
  if (name !== undefined && isOnObject === (key !== undefined)) return { action, name, key };
  throw invalid(`${given} needs a resource such as s3://BUCKET${isOnObject ? '/KEY' : ''}.`);
}

const readConditions = ({ conditions }: PolicyQuestion): Conditions =>
  Object.entries(conditions).map(([name, values]) => [name.toLowerCase(), values]);

/**
 * The condition keys for the encryption of a write. A key in the question stands for the headers
 * that ask for SSE-KMS with it. The question's own conditions take precedence.
 */
function describeWrite(
  s3: S3Context,
  question: PolicyQuestion,
  target: Target,
  { principal: { account } }: KmsCaller,
): Conditions {
  const keyId = findWriteKey(question, target);
  const isStated = readConditions(question).some(([name]) => name === KMS_KEY_CONDITION);
  if (keyId === undefined || (isStated && question.key === undefined)) return [];
  const named = question.key === undefined ? {} : { [SSE]: 'aws:kms', [KMS_KEY_ID]: question.key };
  const headers = new Map<string, string>(Object.entries(named));
  const keyArn = findKeyInUse(s3, keyId, { account, region: target.bucket.region });
  return toConditions(describeWriteEncryption({ headers }, keyArn));
}

function explainCheck(check: ReturnType<typeof buildCheck>): PolicyExplanation {
  const { principal, action, resource } = check.request;
  const { decision, policies } = explain(check.request, check.policies);
  const result = {
    principal: principal.arn,
    action,
    resource,
    policies,
    allowed: decision.allowed,
  };
  if (!decision.allowed) {
    const reason = formatS3Denial(check, decision);
    return { ...result, reason, denial: explainDenial([check]) };
  }
  const who = `User: ${principal.arn} is authorized to perform: ${action}`;
  return { ...result, reason: `${who} on resource: "${resource}"` };
}

/** The KMS call behind a write with SSE-KMS, or behind a read of the latest version. */
function findKmsCall(
  question: PolicyQuestion,
  target: Target,
  content: Content | undefined,
): PolicyQuestion | undefined {
  const stored = content?.encryption;
  if (isRead(question) && stored?.type === 'SSE-KMS') {
    const encryptionContext = buildContext(target, { ...stored, bucketKey: !!stored.wrapped });
    return { ...question, action: 'kms:Decrypt', key: stored.keyArn, encryptionContext };
  }
  const key = question.action === 's3:PutObject' ? findWriteKey(question, target) : undefined;
  if (key === undefined) return undefined;
  const context = Object.entries(question.encryptionContext);
  const encryptionContext = buildContext(target, { ...target.bucket.encryption, context });
  return { ...question, action: 'kms:GenerateDataKey', key, encryptionContext };
}

function findWriteKey(question: PolicyQuestion, { bucket }: Target): string | undefined {
  const conditions = new Map(readConditions(question));
  const header = (name: string): string | undefined => conditions.get(`s3:${name}`)?.[0];
  const named = question.key ?? header(KMS_KEY_ID);
  if (named !== undefined || header(`${SSE}-customer-algorithm`)) return named;
  if ((header(SSE) ?? bucket.encryption.algorithm) !== 'aws:kms') return undefined;
  return (header(SSE) ? undefined : bucket.encryption.keyId) ?? AWS_MANAGED_KEY;
}
