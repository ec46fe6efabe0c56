// The ways in which Keyspan's AWS APIs are more lenient than AWS. The check, `--enforce` and
// docs/reference/aws-differences.md are made from this table.
import type { RuleBreach } from '../../core/call.js';
import type { Rule } from '../cloudhsm/rule.js';

/** Rules are enforced by kind. For example, `--check-principals` enforces `principal`. */
export const AWS_RULE_KINDS = ['principal', 'permission', 'partition', 'request'] as const;
export type AwsRuleKind = (typeof AWS_RULE_KINDS)[number];

export interface AwsRule extends Pick<Rule, 'title' | 'reason' | 'advice' | 'source'> {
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
  reason: 'an ARN is valid only in its own partition',
  advice: "Take the partition from the caller's ARN, or from aws_partition in Terraform.",
} as const;

const CLIENT = { kind: 'request', error: 'an error of the client' } as const;
const MEASURED =
  '[measurements](https://github.com/RadiumGu/pix-proxy-samples/blob/HEAD/README-CloudHSM.md)';

const CERTAIN_RULES = {
  'key-policy-principal': {
    ...MISSING,
    title: 'a key policy that names a missing user or role',
    error: 'MalformedPolicyDocumentException',
    source: issue('lightspin-tech/eks-creation-engine', 4),
  },
  'grant-principal': {
    ...MISSING,
    title: 'a grant that names a missing user or role',
    error: 'InvalidArnException',
    source: `${issue('hashicorp/terraform-provider-aws', 3038)}; inferred for retiring principals`,
  },
  'trust-policy-principal': {
    ...MISSING,
    title: 'a trust policy that names a missing user or role',
    error: 'MalformedPolicyDocument',
    source: issue('opstrace/opstrace', 88),
  },
  'bucket-policy-principal': {
    ...MISSING,
    title: 'a bucket policy that names a missing user or role',
    error: 'MalformedPolicy',
    source: issue('serverless/serverless', 10_361),
  },
  'recreated-principal': {
    kind: 'principal',
    title: "a recreated user or role that relies on its predecessor's access",
    error: 'AccessDeniedException or AccessDenied',
    reason: 'AWS binds policies and grants to a unique id, which a recreated principal has lost',
    advice: 'Save the policy or create the grant again after you recreate the user or role.',
    source: issue('Nike-Inc/cerberus', 25),
  },
  'deleted-principal': {
    kind: 'principal',
    title: 'a key policy that still names a deleted user or role',
    error: 'MalformedPolicyDocumentException',
    reason: 'AWS refuses to save a policy with the ARN or the unique id of a deleted principal',
    advice: 'Remove the user or role from the policy.',
    source: "AWS's knowledge center, kms-policy-error-invalid-principals",
  },
  'principal-partition': {
    ...PARTITION,
    kind: 'principal',
    title: 'a principal in another partition',
    error: 'the error for a missing principal',
    source: issue('aws-ia/terraform-aws-eks-blueprints', 299),
  },
  'resource-partition': {
    ...PARTITION,
    title: 'a policy with a resource in another partition',
    error: 'MalformedPolicyDocument or MalformedPolicy',
    source: `${issue('terraform-aws-modules/terraform-aws-atlantis', 83)}; inferred for S3`,
  },
  'parameter-partition': {
    ...PARTITION,
    title: 'a parameter that begins with arn:aws: in another partition',
    error: 'the error for a missing resource',
    source: 'inferred',
  },
  'multi-region-permission': {
    ...PERMISSION,
    title: 'creating a multi-Region key without iam:CreateServiceLinkedRole',
    reason: 'KMS requires this permission even if its service-linked role exists',
    advice: "Add iam:CreateServiceLinkedRole to the caller's policy.",
    source: 'KMS guide, "Controlling access to multi-Region keys"',
  },
  'key-store-permission': {
    ...PERMISSION,
    title: 'creating a CloudHSM key store with only KMS permissions',
    reason: 'KMS looks up the cluster as the caller, who must also create its service-linked role',
    advice: "Add cloudhsm:DescribeClusters and iam:CreateServiceLinkedRole to the caller's policy.",
    source: 'KMS guide, "Control access to your AWS CloudHSM key store"',
  },
  'cluster-permission': {
    ...PERMISSION,
    title: 'creating the first cluster without iam:CreateServiceLinkedRole',
    reason: 'CloudHSM creates its service-linked role as the caller',
    advice: "Add iam:CreateServiceLinkedRole to the caller's policy, or create the role first.",
    source: 'CloudHSM guide, "Resolving AWS CloudHSM cluster creation failures"',
  },
  'network-permission': {
    ...PERMISSION,
    title:
      "creating or deleting a cluster's security group or an HSM's interface without permission",
    error: 'CloudHsmAccessDeniedException',
    reason: 'CloudHSM creates and deletes them as the caller',
    advice: "Add the EC2 action to the caller's policy.",
    source: "AWS's Service Authorization Reference, and the CloudHSM guide's example policies",
  },
  'key-policy-permission': {
    ...PERMISSION,
    title: 'giving a key a policy that leaves the decision to IAM, without kms:PutKeyPolicy',
    error: 'MalformedPolicyDocumentException',
    reason: 'KMS refuses a key policy that its author could not change afterwards',
    advice: "Add kms:PutKeyPolicy to the caller's policy, or let the key policy allow it.",
    source: 'KMS guide, "Permissions for creating KMS keys"',
  },
  'ownership-permission': {
    ...PERMISSION,
    title: 'creating a bucket with an object ownership, without s3:PutBucketOwnershipControls',
    error: 'AccessDenied',
    reason: 'S3 requires this permission whenever the request has that setting',
    advice: "Add s3:PutBucketOwnershipControls to the caller's policy.",
    source: 'S3 API reference, CreateBucket',
  },
  'session-token': {
    kind: 'request',
    title: "a request with a role's access key, but without its session token",
    error: 'UnrecognizedClientException, InvalidClientTokenId or InvalidAccessKeyId',
    reason: "a role's credentials are temporary, and are valid only together with their token",
    advice: "Pass on AWS_SESSION_TOKEN with the access key, or use the SDK's default credentials.",
    source: 'IAM guide, "Use temporary credentials with AWS resources"',
  },
  'template-placeholder': {
    kind: 'request',
    title: "a template's placeholder in the partition, region or account of a policy's resource",
    error: 'MalformedPolicyDocument',
    reason: 'IAM refuses such an ARN. Here it matches nothing, so a Deny on it has no effect',
    advice: 'Fill in the template before you use the policy.',
    source: issue('serverless/serverless', 3967),
  },
  'seeded-policy': {
    kind: 'request',
    title: 'a policy in a seed that fails the validation of IAM, KMS or S3',
    error: "that service's error for a malformed or oversized policy",
    reason: 'AWS would not save this policy',
    advice: 'Correct the policy, or export it from AWS again.',
    source: 'the API references of IAM, KMS and S3',
  },
  'token-attribute': {
    ...CLIENT,
    title: 'token among the attributes of a new key',
    reason: "AWS's cloudhsm-cli refuses this attribute",
    advice: 'Omit it. For a session key, use --session.',
    source: "[a user's script](https://github.com/Gyuho-Song/aws-cloudhsm-benchmark)",
  },
  'zero-key-quorum': {
    ...CLIENT,
    title: 'a quorum value of 0 for a new key',
    reason: "AWS's cloudhsm-cli refuses this value",
    advice: 'Omit both quorum options for a key without a quorum.',
    source: 'CloudHSM guide, which gives quorum values the range 2 to 8',
  },
  'enforcement-login': {
    ...CLIENT,
    title: 'get-enforcement without a login',
    reason: "AWS's cloudhsm-cli needs an admin or a crypto-user for it",
    advice: 'Log in first.',
    source: 'CloudHSM guide, "cluster mtls get-enforcement"',
  },
  'change-during-join': {
    kind: 'request',
    outcome: 'different',
    title: 'changing users, quorums or mutual TLS while an HSM joins',
    reason: 'AWS reports success, but the new HSM never gets the change, so logins fail at random',
    advice: 'Wait until every HSM is ACTIVE.',
    source: `${MEASURED}; inferred for quorum values`,
  },
} satisfies Record<string, AwsRule>;

const outcome = 'uncertain';

const UNCERTAIN_RULES = {
  'other-account': {
    kind: 'principal',
    outcome,
    title: 'a principal in an account that has no users or roles in Keyspan',
    reason: 'AWS refuses it unless it exists, which Keyspan cannot know',
    advice: "Make sure that it exists on AWS, and that its account has enabled the key's region.",
    source: issue('aws/aws-cdk', 26_482),
  },
  'orphaned-policy': {
    kind: 'principal',
    outcome,
    title: 'reading a key policy or bucket policy that is bound to a deleted user or role',
    reason: 'AWS returns the old unique id instead of the ARN, and refuses to save that text again',
    advice: 'If you edit and save this policy, first remove the ids that begin with AROA or AIDA.',
    source: CERTAIN_RULES['deleted-principal'].source,
  },
  'service-principal': {
    kind: 'principal',
    outcome,
    title: 'a service principal that Keyspan does not know',
    reason: 'AWS refuses unknown services, but publishes no list of the valid ones',
    advice: "Compare its spelling with the service's guide.",
    source: issue('aws-samples/aws-cdk-examples', 801),
  },
  'service-region': {
    kind: 'principal',
    outcome,
    title: 'a service principal whose region is unknown or needs an opt-in',
    reason: 'AWS refuses it unless the region exists and the account has enabled it',
    advice: "Check the region's spelling, and that your account has enabled it.",
    source: `inferred from ${issue('awslabs/landing-zone-accelerator-on-aws', 1054)}`,
  },
  'ec2-permission': {
    kind: 'permission',
    outcome,
    title: 'a request without the other EC2 or Route 53 permissions that AWS lists for it',
    reason: 'AWS lists them for this action, but does not say when it needs them',
    advice: "Add these actions to the caller's policy.",
    source: "inferred from AWS's Service Authorization Reference",
  },
  'permission-condition': {
    kind: 'permission',
    outcome,
    title: 'one of the permissions above that depends on a condition about the resource',
    reason: 'AWS does not say which condition keys it sets when it checks this permission',
    advice: 'Try the request on AWS, or allow the action without the condition.',
    source: 'inferred',
  },
  'unknown-variable': {
    kind: 'request',
    outcome,
    title: "a placeholder in a condition or in a resource's name that is no policy variable",
    reason: 'it matches nothing, so its statement may never apply, even if it is a Deny',
    advice: 'Fill in the template before you use the policy.',
    source: 'IAM guide, "Variables and tags"',
  },
  'impossible-resource': {
    kind: 'request',
    outcome,
    title: 'a resource whose region or account cannot exist, such as ACCOUNT_ID',
    reason: 'AWS may refuse it. Here it matches nothing, so a Deny on it has no effect',
    advice: 'Give each ARN a real region and account, or a wildcard.',
    source: 'inferred',
  },
  'foreign-resources': {
    kind: 'request',
    outcome,
    title: 'a seeded role or user whose policies name only other accounts or regions',
    reason: 'those ARNs match nothing here, so a Deny on them has no effect',
    advice: 'Give your real account and region with --account and --region.',
    source: 'inferred',
  },
  'via-service-suffix': {
    kind: 'partition',
    outcome,
    title: 'a kms:ViaService that ends in .amazonaws.com.cn',
    reason: 'the value ends in .amazonaws.com in every partition, so this never matches',
    advice: 'End the value with .amazonaws.com.',
    source: 'KMS guide, "AWS KMS condition keys"',
  },
  'condition-partition': {
    ...PARTITION,
    outcome,
    title: 'a condition with an ARN in another partition',
    reason: 'AWS saves the policy, but none of its own ARNs matches the value',
    source: 'inferred',
  },
  'region-partition': {
    kind: 'partition',
    outcome,
    title: 'a request to a region in another partition than the installation',
    reason:
      'Keyspan judges ARNs by its own partition, so it accepts the wrong ones for this region',
    advice: 'Start a new installation, and name this region with --region.',
    source: 'inferred',
  },
  'replica-region': {
    kind: 'request',
    outcome,
    title: 'a replica in a region that is unknown, needs an opt-in, or is in another partition',
    reason: 'AWS replicates keys only to the enabled regions of the same partition',
    advice: 'Make sure that your account has this region and has enabled it.',
    source: 'KMS API reference, ReplicateKey',
  },
  'unknown-region': {
    kind: 'request',
    outcome,
    title: 'a request to a region that Keyspan does not know',
    reason: 'a client finds no endpoint for a region that does not exist',
    advice: "Check the region's spelling.",
    source: "inferred from botocore's list of regions",
  },
  'kmsuser-password': {
    kind: 'request',
    outcome,
    title: 'a kmsuser password with punctuation',
    reason: "AWS's guide allows only letters and digits, although its API checks only the length",
    advice: 'Use only letters and digits.',
    source: 'KMS guide, "Create an AWS CloudHSM key store"',
  },
  'logged-in-user': {
    kind: 'request',
    outcome,
    title: 'deleting an HSM user who is logged in, or changing their password',
    reason: "AWS's guide rules out both while the user is logged in, but names no error",
    advice: 'Log the user out first.',
    source: 'CloudHSM guide, "user delete" and "user change-password"',
  },
  'cli-option': {
    kind: 'request',
    outcome,
    title: "a command line that AWS's cloudhsm-cli may not accept",
    reason: "AWS's reference lacks one of its options, or requires another",
    advice: "Follow the syntax in AWS's reference.",
    source:
      'CloudHSM guide, "Reference for CloudHSM CLI commands". ' +
      'See [the list](cloudhsm-cli.md#options-that-aws-lacks)',
  },
  'backup-misses-changes': {
    kind: 'request',
    outcome,
    title: 'copying or restoring a backup that lacks changes to keys, users or policies',
    reason: 'AWS takes backups only daily, at activation, and when an HSM joins or leaves',
    advice: 'Unless you mean to go back, add an HSM and use its backup. See keyspan backup show.',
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
