// The rules of AWS that Keyspan can either enforce or only report. The check, the enforcement and
// docs/reference/aws-differences.md are made from this table.
import type { RuleBreach } from '../../core/call.js';
import {
  INVALID_PRINCIPALS_ARTICLE,
  issue,
  LOG_KEY,
  LOG_KEY_GUIDE,
  PARTITION,
  type AwsRule,
} from './aws-rule.js';
import { BUILT_IN_SUBNETS } from './built-in-subnets.js';
import { UNCERTAIN_AWS_RULES } from './uncertain-aws-rules.js';

const MISSING = {
  kind: 'principal',
  doubt: 'real-account',
  reason: 'AWS accepts only users and roles that exist',
  advice: 'Create the user or role first, or declare it in a seed.',
} as const;
const PERMISSION = { kind: 'permission', error: 'AccessDeniedException' } as const;
const CLIENT = { kind: 'request', error: 'a client-side error' } as const;
const MEASURED =
  "[a user's tests](https://github.com/RadiumGu/pix-proxy-samples/blob/HEAD/README-CloudHSM.md)";

const CERTAIN_RULES = {
  'key-policy-principal': {
    ...MISSING,
    title: 'a key policy that names a missing user or role',
    problem: 'KMS refuses a key policy that names a user or role that does not exist',
    error: 'MalformedPolicyDocumentException',
    source: issue('lightspin-tech/eks-creation-engine', 4),
  },
  'grant-principal': {
    ...MISSING,
    title: 'a grant that names a missing user or role',
    problem: 'KMS refuses a grant for a user or role that does not exist',
    error: 'InvalidArnException',
    source:
      `${issue('hashicorp/terraform-provider-aws', 3038)}, and recordings of AWS. ` +
      "The rule is inferred for a grant's retiring principal",
  },
  'trust-policy-principal': {
    ...MISSING,
    title: 'a trust policy that names a missing user or role',
    problem: 'IAM refuses a trust policy that names a user or role that does not exist',
    error: 'MalformedPolicyDocument',
    source: issue('opstrace/opstrace', 88),
  },
  'bucket-policy-principal': {
    ...MISSING,
    title: 'a bucket policy that names a missing user or role',
    problem: 'S3 refuses a bucket policy that names a user or role that does not exist',
    error: 'MalformedPolicy',
    source: issue('serverless/serverless', 10_361),
  },
  'recreated-principal': {
    kind: 'principal',
    title: "a recreated user or role that relies on its predecessor's access",
    problem: 'AWS denies access to a user or role that was deleted and created again',
    error: 'AccessDeniedException or AccessDenied',
    reason: 'AWS binds policies and grants to a unique id, and a recreated principal gets a new id',
    advice: 'After you recreate the user or role, save the policy again or create the grant again.',
    source: `${issue('Nike-Inc/cerberus', 25)}. Recordings of AWS confirm the rule for grants`,
  },
  'deleted-principal': {
    kind: 'principal',
    title: 'a key policy that still names a deleted user or role',
    problem: 'KMS refuses a key policy that still names a deleted user or role',
    error: 'MalformedPolicyDocumentException',
    reason: 'AWS refuses to save a policy with the ARN or the unique id of a deleted principal',
    advice: 'Remove the user or role from the policy.',
    source: INVALID_PRINCIPALS_ARTICLE,
  },
  'principal-partition': {
    ...PARTITION,
    kind: 'principal',
    title: 'a principal in another partition',
    problem: 'AWS refuses a principal whose ARN belongs to another partition',
    error: 'the error for a principal that does not exist',
    source: issue('aws-ia/terraform-aws-eks-blueprints', 299),
  },
  'resource-partition': {
    ...PARTITION,
    title: 'a policy with a resource in another partition',
    problem: 'AWS refuses a policy whose resource belongs to another partition',
    error: 'MalformedPolicyDocument or MalformedPolicy',
    source:
      `${issue('terraform-aws-modules/terraform-aws-atlantis', 83)}. ` +
      'The rule is inferred for S3',
  },
  'parameter-partition': {
    ...PARTITION,
    doubt: 'inferred',
    title: 'a parameter that begins with arn:aws: in another partition',
    problem: 'AWS cannot find a resource by an ARN from another partition',
    error: 'the error for a resource that does not exist',
    source: 'inferred',
  },
  'multi-region-permission': {
    ...PERMISSION,
    doubt: 'real-account',
    title: 'creating the first multi-Region key without iam:CreateServiceLinkedRole',
    problem: 'KMS refuses to create the first multi-Region key, because a permission is missing',
    reason: "KMS uses the caller's permissions to create its service-linked role",
    advice: "Add iam:CreateServiceLinkedRole to the caller's policy, or create that role first.",
    source:
      'KMS guide, "Controlling access to multi-Region keys". Recordings of AWS show that later ' +
      'keys do not need the permission',
  },
  'key-store-permission': {
    ...PERMISSION,
    title: 'creating a CloudHSM key store with only KMS permissions',
    problem: 'KMS refuses to create a CloudHSM key store, because a permission is missing',
    reason:
      "KMS uses the caller's permissions to find the cluster and create a service-linked role",
    advice: "Add cloudhsm:DescribeClusters and iam:CreateServiceLinkedRole to the caller's policy.",
    source: 'KMS guide, "Control access to your AWS CloudHSM key store"',
  },
  'log-key-permission': {
    ...PERMISSION,
    title: 'giving a log group a KMS key without kms:DescribeKey',
    problem: 'CloudWatch Logs refuses a KMS key, because a permission is missing',
    reason: "CloudWatch Logs uses the caller's permissions to look at the key",
    advice: 'Allow the caller kms:DescribeKey on the key.',
    source: `${LOG_KEY_GUIDE}. No recording confirms it`,
  },
  'cluster-permission': {
    ...PERMISSION,
    doubt: 'real-account',
    title: 'creating the first cluster without iam:CreateServiceLinkedRole',
    problem: 'CloudHSM refuses to create the first cluster, because a permission is missing',
    reason: "CloudHSM uses the caller's permissions to create its service-linked role",
    advice: "Add iam:CreateServiceLinkedRole to the caller's policy, or create that role first.",
    source: 'CloudHSM guide, "Resolving AWS CloudHSM cluster creation failures"',
  },
  'network-permission': {
    ...PERMISSION,
    title:
      "creating or deleting a cluster's security group or an HSM's interface without permission",
    problem: 'CloudHSM refuses a request whose caller lacks an EC2 permission',
    error: 'CloudHsmAccessDeniedException',
    reason:
      "CloudHSM uses the caller's permissions to manage security groups and network interfaces",
    advice: "Add the EC2 action that the finding names to the caller's policy.",
    source: "AWS's Service Authorization Reference, and the CloudHSM guide's example policies",
  },
  'key-policy-permission': {
    ...PERMISSION,
    title: 'setting a key policy that delegates to IAM, when the caller lacks kms:PutKeyPolicy',
    problem: 'KMS refuses a key policy that would lock out the caller',
    error: 'MalformedPolicyDocumentException',
    reason: 'KMS refuses a key policy that its author could not change afterwards',
    advice:
      "Grant kms:PutKeyPolicy to the caller, either in the caller's IAM policy or in the key " +
      'policy.',
    source: 'KMS guide, "Permissions for creating KMS keys"',
  },
  'ownership-permission': {
    ...PERMISSION,
    title: 'creating a bucket with an object ownership, without s3:PutBucketOwnershipControls',
    problem:
      'S3 refuses CreateBucket with ObjectOwnership if the caller lacks ' +
      's3:PutBucketOwnershipControls',
    error: 'AccessDenied',
    reason: 'S3 requires this permission whenever CreateBucket sets ObjectOwnership',
    advice: "Add s3:PutBucketOwnershipControls to the caller's policy.",
    source: 'S3 API reference, CreateBucket',
  },
  'session-token': {
    kind: 'request',
    title: "a request with a role's access key, but without its session token",
    problem: "AWS refuses a role's access key without the matching session token",
    error: 'UnrecognizedClientException, InvalidClientTokenId or InvalidAccessKeyId',
    reason: "a role's temporary credentials are valid only with their session token",
    advice:
      'Pass the access key together with its own AWS_SESSION_TOKEN, or let the SDK find the ' +
      'credentials by itself.',
    source: 'IAM guide, "Use temporary credentials with AWS resources"',
  },
  'template-placeholder': {
    kind: 'request',
    title: "a template's placeholder in the partition, region or account of a policy's resource",
    problem:
      "IAM refuses a policy with an unfilled placeholder in an ARN's partition, region or account",
    error: 'MalformedPolicyDocument',
    reason:
      'IAM rejects the ARN as malformed. In Keyspan, the ARN matches no resource, even in a Deny ' +
      'statement',
    advice: 'Replace the placeholder with its value before you use the policy.',
    source: issue('serverless/serverless', 3967),
  },
  'seeded-policy': {
    kind: 'request',
    title: 'a policy in a seed that fails the validation of IAM, KMS or S3',
    problem: 'AWS refuses a policy that is in your seed file',
    error: "that service's error for a malformed or oversized policy",
    reason: 'Keyspan has loaded the policy, but AWS would not save it',
    advice: 'Correct the policy, or export it from AWS again.',
    source: 'the API references of IAM, KMS and S3',
  },
  'cluster-mode': {
    kind: 'request',
    title: 'creating a cluster of hsm2m.medium without Mode',
    problem: 'CloudHSM requires Mode for a new cluster of hsm2m.medium',
    error: 'CloudHsmInvalidRequestException',
    reason: 'AWS has no default mode for this HSM type, whereas Keyspan assumes FIPS',
    advice: 'Pass Mode to CreateCluster, with the value FIPS or NON_FIPS.',
    source: "[a user's tests](https://github.com/RadiumGu/pix-proxy-samples)",
  },
  'cluster-subnet': {
    kind: 'request',
    doubt: 'real-account',
    title: 'creating a cluster in a subnet that does not exist',
    problem: 'CloudHSM refuses to create a cluster in a subnet that does not exist',
    error: 'CloudHsmResourceNotFoundException',
    reason: 'AWS accepts only subnets that exist in your account and region',
    advice:
      'Create the subnet with EC2 first. If it exists in your real account, let your tests pass ' +
      `Keyspan's built-in subnets instead: ${BUILT_IN_SUBNETS.join(', ')}.`,
    source: "AWS's tests for emulators",
  },
  'log-group-key': {
    ...LOG_KEY,
    title: 'a log group with a KMS key that CloudWatch Logs cannot use',
    problem: 'CloudWatch Logs refuses a KMS key that it cannot use',
    error: 'AccessDeniedException or InvalidParameterException',
    reason:
      "the key must be enabled, symmetric and in the log group's region. Its key policy must " +
      'give CloudWatch Logs access',
    source:
      `${issue('hashicorp/terraform-provider-aws', 29_282)}; ${LOG_KEY_GUIDE}. ` +
      'The error code is known only for a disabled key and a key policy that gives no access',
  },
  'empty-context-value': {
    kind: 'request',
    title: 'an encryption context with an empty value',
    problem: 'KMS refuses an encryption context with an empty value',
    error: 'ValidationException',
    reason: 'KMS requires every value in an encryption context to have at least one character',
    advice: 'Leave the pair out of the encryption context, or give it a value.',
    source:
      "[a user's report](https://github.com/amazon-mq/rabbitmq-stream-s3/pull/367), and the " +
      'tests of other projects. The error is inferred for S3',
  },
  'multi-prime-key': {
    kind: 'request',
    title: 'importing an RSA key with more than two primes',
    problem: 'KMS refuses to import an RSA key with more than two primes',
    error: 'InvalidCiphertextException',
    reason: 'KMS does not support multi-prime RSA keys',
    advice: 'Generate a new RSA key with two primes, which is the default in OpenSSL.',
    source: 'KMS guide, "Requirements for imported key material". The error code is inferred',
  },
  'ml-dsa-import': {
    kind: 'request',
    title: 'an ML-DSA key for imported material',
    problem: 'KMS refuses to create an ML-DSA key for imported material',
    error: 'ValidationException',
    reason: 'KMS does not import ML-DSA keys, although its API reference allows it',
    advice: 'Omit Origin, so that KMS generates the key. A seed can give a test fixed material.',
    source: 'two independent recordings of AWS',
  },
  'impossible-replica': {
    kind: 'request',
    title: 'a replica in another partition, or in a region that does not exist',
    problem: 'KMS refuses to replicate a key to this region',
    error: 'ValidationException',
    reason: 'AWS replicates a key only to the other regions of its partition',
    advice: "Check the region's spelling, and choose a region of the key's partition.",
    source: 'recordings of AWS',
  },
  'missing-wait': {
    kind: 'request',
    title: 'a request that was sent before a slow operation finished, and never succeeded',
    problem: 'AWS refuses a request that does not wait for a slow operation',
    error: "the action's error for a resource that is not ready",
    reason:
      'the earlier operation takes minutes on AWS, so this request would arrive too early and ' +
      'have no effect',
    advice:
      'Poll until the cluster, HSM, backup or key store is ready, or retry the request. Make ' +
      'the script stop if a request fails.',
    source: `${MEASURED}. For most actions, the rule is inferred`,
  },
  authentication: {
    kind: 'request',
    title: 'a request that cannot be authenticated',
    problem: 'AWS refuses a request that it cannot authenticate',
    error: "the service's error for missing credentials, an unknown access key or a bad signature",
    reason: 'AWS needs a known access key, and a current signature for a real region',
    advice: "Correct the client's credentials, clock or region.",
    source: 'IAM guide, "Troubleshoot Signature Version 4 signing for AWS API requests"',
  },
  'token-attribute': {
    ...CLIENT,
    title: 'setting the attribute "token" on a new key in cloudhsm-cli',
    problem: 'AWS\'s cloudhsm-cli refuses the attribute "token" for a new key',
    reason: 'AWS\'s cloudhsm-cli does not accept "token" among the attributes of a new key',
    advice: 'Remove "token" from the attributes. For a session key, use --session.',
    source: "[a user's script](https://github.com/Gyuho-Song/aws-cloudhsm-benchmark)",
  },
  'zero-key-quorum': {
    ...CLIENT,
    title: 'a quorum value of 0 for a new key',
    problem: "AWS's cloudhsm-cli refuses a quorum value of 0 for a new key",
    reason: "AWS's cloudhsm-cli does not accept 0 as a quorum value",
    advice:
      'For a key without a quorum, omit both options that set its quorum values. For a key with ' +
      'a quorum, use values from 2 to 8.',
    source:
      'CloudHSM guide, which says that quorum values range from 2 to 8. The rule is only ' +
      'inferred if both values are 0',
  },
  'enforcement-login': {
    ...CLIENT,
    title: 'get-enforcement without a login',
    problem: "AWS's cloudhsm-cli refuses cluster mtls get-enforcement without a login",
    reason:
      "AWS's cloudhsm-cli runs cluster mtls get-enforcement only for an admin or crypto-user who " +
      'is logged in',
    advice: 'Log in first.',
    source: 'CloudHSM guide, "cluster mtls get-enforcement"',
  },
  'change-during-join': {
    kind: 'request',
    outcome: 'different',
    title: 'changing users, quorums or mutual TLS while an HSM joins',
    problem: 'On AWS, an HSM misses changes that are made while it joins the cluster',
    reason: 'AWS reports success, but the new HSM never gets the change, so logins fail at random',
    advice: 'Wait until every HSM is ACTIVE before you make the change.',
    source: `${MEASURED}. For quorum values, the rule is inferred`,
  },
} satisfies Record<string, AwsRule>;

const TABLE = { ...CERTAIN_RULES, ...UNCERTAIN_AWS_RULES };

/** Reports and audit records contain these ids, so they must not change. */
export type AwsRuleId = keyof typeof TABLE;
export const AWS_RULES: Readonly<Record<AwsRuleId, AwsRule>> = TABLE;

export interface AwsBreach extends RuleBreach {
  readonly rule: AwsRuleId;
}

/** For an audit record or a warning. */
export const explainBreach = ({ rule, subject, advice }: RuleBreach): string =>
  `${subject} [${rule}]. ${advice ?? AWS_RULES[rule as AwsRuleId].advice}`;
