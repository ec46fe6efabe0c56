// Requests that AWS may refuse. The evidence is too weak to fail a check.
import {
  INVALID_PRINCIPALS_ARTICLE,
  issue,
  LOG_KEY,
  LOG_KEY_GUIDE,
  PARTITION,
  type AwsRule,
} from './aws-rule.js';

const outcome = 'uncertain';

export const UNCERTAIN_AWS_RULES = {
  'other-account': {
    kind: 'principal',
    outcome,
    title: 'a principal in an account that has no users or roles in Keyspan',
    problem: 'AWS may refuse a principal from another account',
    reason:
      'Keyspan cannot tell whether the principal exists. AWS refuses a principal that does not ' +
      'exist',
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
    source: INVALID_PRINCIPALS_ARTICLE,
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
      'AWS lists extra EC2 or Route 53 permissions for some actions, but does not say when they ' +
      'are required',
    advice: "Add these actions to the caller's policy.",
    source: "inferred from AWS's Service Authorization Reference",
  },
  'permission-condition': {
    kind: 'permission',
    outcome,
    title: 'an additional permission that a policy allows only under a condition on the resource',
    problem: 'AWS may deny a request, because a permission that it needs has a condition',
    reason:
      'a policy allows a dependent action only under a condition. AWS does not say which ' +
      'condition keys it sets for that action',
    advice: 'Try the request on AWS, or allow the action without the condition.',
    source: 'inferred',
  },
  'cluster-certificate': {
    kind: 'request',
    outcome,
    title: "a cluster's certificate or CA with extensions that TLS clients refuse",
    problem: "AWS's client may refuse the certificates with which a cluster was initialized",
    reason:
      "the certificates meet AWS's rules for initialization, but fail the verification that its " +
      'guide suggests. A cluster is initialized only once',
    advice: 'Before InitializeCluster, test the chain with openssl verify -purpose sslserver.',
    source: 'inferred from the CloudHSM guide, "Initialize the cluster"',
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
  'unknown-condition-key': {
    kind: 'request',
    outcome,
    title: 'a condition key that its service does not have',
    problem: 'A policy uses a condition key that does not exist',
    reason: 'no request has a value for it, so its statement may never apply, even if it is a Deny',
    advice: "Correct the key's name.",
    source: "AWS's Service Authorization Reference",
  },
  'missing-set-operator': {
    kind: 'request',
    outcome,
    title: 'a comparison of a multivalued condition key without ForAnyValue or ForAllValues',
    problem: 'A policy compares a multivalued condition key without a set operator',
    reason:
      'such a comparison never matches a request that has the key, even if it is negated. So a ' +
      'Deny with it protects nothing',
    advice:
      'Begin the operator with ForAnyValue: if one value should be enough, or with ' +
      'ForAllValues: if every value must match.',
    source:
      'recordings of AWS, for StringEquals and StringNotEquals on aws:TagKeys. The rule is ' +
      'inferred for other comparisons and keys',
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
      'Keyspan expects ARNs from its own partition, but AWS expects them from the partition of ' +
      "the request's region",
    advice: "Start a new installation, and pass the request's region to --region.",
    source: 'inferred',
  },
  'replica-region': {
    kind: 'request',
    outcome,
    title: 'a replica in a region that needs an opt-in',
    problem: 'KMS may refuse to replicate a key to this region',
    reason: 'AWS replicates keys only to the regions that your account has enabled',
    advice: 'Make sure that your account has enabled the region.',
    source: 'KMS API reference, ReplicateKey',
  },
  'ed25519-wrapping': {
    kind: 'request',
    outcome,
    title: 'Ed25519 material that is wrapped with RSA-OAEP and a key of 2,048 bits',
    problem: 'KMS may refuse this way of wrapping Ed25519 material',
    reason: 'AWS refused this combination in September 2026, although its API reference allows it',
    advice: 'Set WrappingKeySpec to RSA_3072 or RSA_4096.',
    source: 'a recording of AWS',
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
  'moved-alias': {
    kind: 'request',
    outcome,
    title: 'a Decrypt, ReEncrypt, Verify or VerifyMac that names the key of its data by an alias',
    problem: 'KMS will refuse older data once its alias moves to another key',
    reason:
      'to rotate a key by hand, you move its alias to a new key. The alias then names the wrong ' +
      'key for every earlier ciphertext, signature and MAC',
    advice:
      'If the alias moves, these requests fail for all older data. To prevent that, store the ' +
      "key's ARN with the data, and pass that ARN. KMS returns it as KeyId when it encrypts, " +
      'signs or generates a MAC.',
    source: "inferred from KMS's API reference, which requires the key that produced the data",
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
      'See [the undocumented forms](cloudhsm-cli.md#options-that-aws-lacks)',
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
