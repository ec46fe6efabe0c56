// The ways in which Keyspan's AWS APIs are more lenient than AWS. The check, `--enforce` and
// docs/reference/aws-differences.md are made from this table.
import type { RuleBreach } from '../core/call.js';
import type { Rule } from './rule.js';

/** Rules are enforced by kind. For example, `--check-principals` enforces `principal`. */
export const AWS_RULE_KINDS = ['principal', 'permission', 'partition', 'request'] as const;
export type AwsRuleKind = (typeof AWS_RULE_KINDS)[number];

export interface AwsRule extends Pick<Rule, 'title' | 'problem' | 'reason' | 'advice' | 'source'> {
  readonly kind: AwsRuleKind;
  /** such a rule is never counted or enforced, and the check only mentions an uncertain one */
  readonly outcome?: 'different' | 'uncertain';
  /** the code of AWS's error, or the codes if they differ between services */
  readonly error?: string;
}

const issue = (repository: string, number: number): string =>
  `[a user's report](https://github.com/${repository}/issues/${number})`;

const MISSING = {
  kind: 'principal',
  reason: 'AWS accepts only users and roles that exist',
  advice: 'Create the user or role first, or declare it in a seed.',
} as const;
const PERMISSION = { kind: 'permission', error: 'AccessDeniedException' } as const;
const PARTITION = {
  kind: 'partition',
  reason: 'each ARN names a partition, such as aws or aws-cn, and is valid only in that partition',
  advice:
    "Do not hard-code the ARN's partition. Take it from the ARN that GetCallerIdentity " +
    'returns, or from aws_partition in Terraform.',
} as const;

const CLIENT = { kind: 'request', error: 'a client-side error' } as const;
const MEASURED =
  '[measurements](https://github.com/RadiumGu/pix-proxy-samples/blob/HEAD/README-CloudHSM.md)';

const LOG_KEY = {
  kind: 'request',
  advice:
    'In the key policy, allow the service principal logs.REGION.amazonaws.com to call ' +
    'kms:Encrypt, kms:Decrypt, kms:ReEncryptFrom, kms:ReEncryptTo, kms:GenerateDataKey, ' +
    'kms:GenerateDataKeyWithoutPlaintext and kms:DescribeKey. If the policy has a condition on ' +
    'kms:EncryptionContext:aws:logs:arn, the condition must match an ARN that ends in the log ' +
    "group's name.",
} as const;
const LOG_KEY_GUIDE = 'CloudWatch Logs guide, "Encrypt log data in CloudWatch Logs using AWS KMS"';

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
      `${issue('hashicorp/terraform-provider-aws', 3038)}. ` +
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
    source: issue('Nike-Inc/cerberus', 25),
  },
  'deleted-principal': {
    kind: 'principal',
    title: 'a key policy that still names a deleted user or role',
    problem: 'KMS refuses a key policy that still names a deleted user or role',
    error: 'MalformedPolicyDocumentException',
    reason: 'AWS refuses to save a policy with the ARN or the unique id of a deleted principal',
    advice: 'Remove the user or role from the policy.',
    source: "AWS's knowledge center, kms-policy-error-invalid-principals",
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
    title: 'a parameter that begins with arn:aws: in another partition',
    problem: 'AWS cannot find a resource by an ARN from another partition',
    error: 'the error for a resource that does not exist',
    source: 'inferred',
  },
  'multi-region-permission': {
    ...PERMISSION,
    title: 'creating a multi-Region key without iam:CreateServiceLinkedRole',
    problem: 'KMS refuses to create a multi-Region key, because a permission is missing',
    reason: 'KMS requires this permission even if its service-linked role exists',
    advice: "Add iam:CreateServiceLinkedRole to the caller's policy.",
    source: 'KMS guide, "Controlling access to multi-Region keys"',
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
  'cluster-permission': {
    ...PERMISSION,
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
    problem: 'S3 refuses to create a bucket, because a permission is missing',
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
    problem: 'IAM refuses a policy with an unfilled placeholder in an ARN',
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
    source: '[measurements](https://github.com/RadiumGu/pix-proxy-samples)',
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
      'These sources give the error for a disabled key and for a key policy that gives no ' +
      'access. For other causes, the error is inferred',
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
    source: 'CloudHSM guide, which says that quorum values range from 2 to 8',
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

const outcome = 'uncertain';

const UNCERTAIN_RULES = {
  'other-account': {
    kind: 'principal',
    outcome,
    title: 'a principal in an account that has no users or roles in Keyspan',
    problem: 'AWS may refuse a principal from another account',
    reason: 'AWS refuses a principal that does not exist, and Keyspan does not know this account',
    advice:
      "Make sure that the principal exists, and that the key's region is enabled in the " +
      "principal's account.",
    source: issue('aws/aws-cdk', 26_482),
  },
  'orphaned-policy': {
    kind: 'principal',
    outcome,
    title: 'reading a key policy or bucket policy that is bound to a deleted user or role',
    problem: 'AWS shows a deleted user or role in a policy by its id, not by its ARN',
    reason:
      "AWS returns the deleted principal's unique id in place of its ARN, and refuses to save a " +
      'policy that contains this id',
    advice: 'If you edit and save this policy, first remove the ids that begin with AROA or AIDA.',
    source: CERTAIN_RULES['deleted-principal'].source,
  },
  'service-principal': {
    kind: 'principal',
    outcome,
    title: 'a service principal that Keyspan does not know',
    problem: 'AWS may refuse a service principal that Keyspan does not know',
    reason: 'AWS refuses unknown services, but publishes no list of the valid ones',
    advice: "Compare the principal's spelling with the service's guide.",
    source: issue('aws-samples/aws-cdk-examples', 801),
  },
  'service-region': {
    kind: 'principal',
    outcome,
    title: 'a service principal whose region is unknown or needs an opt-in',
    problem: 'AWS may refuse a service principal because of its region',
    reason: 'AWS refuses the principal unless its region exists and is enabled in your account',
    advice:
      "Check the region's spelling, and make sure that the region is enabled in your account.",
    source: `inferred from ${issue('awslabs/landing-zone-accelerator-on-aws', 1054)}`,
  },
  'ec2-permission': {
    kind: 'permission',
    outcome,
    title: 'a request without the other EC2 or Route 53 permissions that AWS lists for it',
    problem: 'CloudHSM may refuse a request whose caller lacks network permissions',
    reason:
      'AWS lists these permissions for the action, but does not say in which cases they are ' +
      'required',
    advice: "Add these actions to the caller's policy.",
    source: "inferred from AWS's Service Authorization Reference",
  },
  'permission-condition': {
    kind: 'permission',
    outcome,
    title: 'an additional permission that a policy allows only under a condition on the resource',
    problem: 'AWS may deny a request, because a permission that it needs has a condition',
    reason: 'AWS does not say which condition keys it sets when it checks this permission',
    advice: 'Try the request on AWS, or allow the action without the condition.',
    source: 'inferred',
  },
  'unknown-variable': {
    kind: 'request',
    outcome,
    title: 'a condition or resource name with a placeholder that is not a policy variable',
    problem: 'A policy seems to have an unfilled placeholder',
    reason:
      'the placeholder matches nothing, so its statement may never apply, even if it is a Deny',
    advice: 'Replace the placeholder with its value before you use the policy.',
    source: 'IAM guide, "Variables and tags"',
  },
  'impossible-resource': {
    kind: 'request',
    outcome,
    title: 'a resource whose region or account cannot exist, such as ACCOUNT_ID',
    problem: 'AWS may refuse a policy whose resource is not a valid ARN',
    reason: 'no resource can have this ARN, so it matches nothing, even in a Deny',
    advice: 'Give each ARN a real region and account, or a wildcard.',
    source: 'inferred',
  },
  'foreign-resources': {
    kind: 'request',
    outcome,
    title: 'a seeded role or user whose policies name only other accounts or regions',
    problem: "A seed's policies are for a different account or region than Keyspan's",
    reason: 'the ARNs in these policies match nothing in Keyspan, even in a Deny',
    advice: 'Give your real account and region with --account and --region.',
    source: 'inferred',
  },
  'via-service-suffix': {
    kind: 'partition',
    outcome,
    title: 'a kms:ViaService that ends in .amazonaws.com.cn',
    problem: 'A condition on kms:ViaService may never match on AWS',
    reason:
      'AWS sets kms:ViaService to a name that ends in .amazonaws.com in every partition, so the ' +
      'condition never matches',
    advice: 'End the value with .amazonaws.com.',
    source: 'KMS guide, "AWS KMS condition keys"',
  },
  'condition-partition': {
    ...PARTITION,
    outcome,
    title: 'a condition with an ARN in another partition',
    problem: 'A condition with an ARN from another partition may never match on AWS',
    reason:
      'AWS saves the policy, but the ARN in the condition never matches an ARN in your partition',
    source: 'inferred',
  },
  'region-partition': {
    kind: 'partition',
    outcome,
    title: 'a request to a region in another partition than the installation',
    problem: 'Keyspan cannot check the ARNs of a request to another partition',
    reason:
      "Keyspan checks ARNs against the installation's partition, so it accepts ARNs that AWS " +
      'would refuse in this region',
    advice: "Start a new installation, and pass the request's region to --region.",
    source: 'inferred',
  },
  'replica-region': {
    kind: 'request',
    outcome,
    title: 'a replica in a region that is unknown, needs an opt-in, or is in another partition',
    problem: 'KMS may refuse to replicate a key to this region',
    reason: 'AWS replicates keys only to the enabled regions of the same partition',
    advice:
      "Choose a region of the key's partition, and make sure that your account has enabled it.",
    source: 'KMS API reference, ReplicateKey',
  },
  'unknown-region': {
    kind: 'request',
    outcome,
    title: 'a request to a region that Keyspan does not know',
    problem: 'AWS may not have the region that a request names',
    reason: 'a client finds no endpoint for a region that does not exist',
    advice: "Check the region's spelling.",
    source: "inferred from botocore's list of regions",
  },
  'log-group-key-access': {
    ...LOG_KEY,
    outcome,
    title: 'a log group with a KMS key that CloudWatch Logs may not be allowed to use',
    problem: 'CloudWatch Logs may be unable to use the KMS key of a log group',
    reason:
      'AWS does not document which KMS actions CloudWatch Logs tries. CloudWatch Logs may also ' +
      'set undocumented condition keys',
    source: LOG_KEY_GUIDE,
  },
  'kmsuser-password': {
    kind: 'request',
    outcome,
    title: 'a kmsuser password with punctuation',
    problem: 'KMS may refuse a kmsuser password with punctuation',
    reason: "AWS's guide allows only letters and digits, although its API checks only the length",
    advice: 'Use only letters and digits.',
    source: 'KMS guide, "Create an AWS CloudHSM key store"',
  },
  'logged-in-user': {
    kind: 'request',
    outcome,
    title: 'deleting an HSM user who is logged in, or changing their password',
    problem: 'CloudHSM may refuse to change or delete a user who is logged in',
    reason:
      "AWS's guide says that you cannot make these changes while the user is logged in, but does " +
      'not say which error occurs',
    advice: 'Log the user out first.',
    source: 'CloudHSM guide, "user delete" and "user change-password"',
  },
  'cli-option': {
    kind: 'request',
    outcome,
    title: "a command line that AWS's cloudhsm-cli may not accept",
    problem: "AWS's cloudhsm-cli may refuse a command line that Keyspan accepts",
    reason: "AWS's reference does not document this form of the command",
    advice: "Follow the syntax in AWS's reference.",
    source:
      'CloudHSM guide, "Reference for CloudHSM CLI commands". ' +
      'See [the list](cloudhsm-cli.md#options-that-aws-lacks)',
  },
  'backup-misses-changes': {
    kind: 'request',
    outcome,
    title: 'copying or restoring a backup that lacks changes to keys, users or policies',
    problem: 'A backup lacks the latest changes to its cluster',
    reason:
      "AWS does not back up each change. It takes a backup once a day, at the cluster's " +
      'activation, and when an HSM joins or leaves',
    advice:
      'If you need these changes, add an HSM to trigger a new backup, and use that backup. To ' +
      'see what a backup lacks, run keyspan backup show BACKUP.',
    source: 'CloudHSM guide, "Cluster backups in AWS CloudHSM"',
  },
} satisfies Record<string, AwsRule>;

const TABLE = { ...CERTAIN_RULES, ...UNCERTAIN_RULES };

/** Reports and audit records contain these ids, so they must not change. */
export type AwsRuleId = keyof typeof TABLE;
export const AWS_RULES: Readonly<Record<AwsRuleId, AwsRule>> = TABLE;

export interface AwsBreach extends RuleBreach {
  readonly rule: AwsRuleId;
}
