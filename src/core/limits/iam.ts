/** The limits of IAM and STS, most of which are AWS's quotas. */
export const IAM_LIMITS = {
  iam_users_max: 5_000,
  iam_groups_max: 300,
  iam_groups_per_user_max: 10,
  iam_roles_max: 1_000,
  iam_policies_max: 1_500,
  iam_instance_profiles_max: 1_000,
  iam_policy_versions_max: 5,
  iam_access_keys_per_user_max: 2,
  iam_attached_policies_max: 10,
  iam_tags_max: 50,
  /** the total size of one user's, group's or role's inline policies, excluding whitespace */
  iam_user_policies_max_chars: 2_048,
  iam_group_policies_max_chars: 5_120,
  iam_role_policies_max_chars: 10_240,
  iam_managed_policy_max_chars: 6_144,
  iam_trust_policy_max_chars: 2_048,
  /** one policy document as submitted */
  iam_document_max_chars: 131_072,
  iam_inline_policies_max: 1_000,
  /** the latest deletions of one service-linked role, whose status can be read */
  iam_deletion_tasks_max: 20,
  /** the resources that a failed deletion lists */
  iam_role_usages_max: 100,
  /** content of a session token, which is sent in a header */
  session_content_max_bytes: 4_096,
  /** the most that a caller may ask for (STS API, MinimumSessionTokenSize) */
  session_token_max_bytes: 4_096,
  /** cache size for decrypted session tokens */
  session_cache_max: 1_024,
  /** unknown access keys that were accepted with `--auth any` */
  unknown_access_keys_max: 1_024,
  /** the users and roles that one policy is bound to; more do not fit into a key policy */
  policy_principal_ids_max: 1_024,
  /** what a finding about an AWS request quotes from it */
  aws_check_subject_max_chars: 400,
  /** the broken rules that one audit record lists */
  aws_check_audited_breaches_max: 5,
  /** the records that one daemon keeps at the same time */
  records_max: 256,
  /** how often it looks for records whose reader has ended */
  record_sweep_ms: 5_000,
  /** how often the counts in the file of `--reports` are brought up to date */
  record_refresh_ms: 1_000,
  /** the size of such a file that `keyspan report` reads */
  record_file_max_bytes: 256 << 20,
  /** the callers, the denials and the gaps that one record lists */
  record_entries_max: 100,
  /** the resources and reasons that a record lists for the denials of one action to one caller */
  record_denials_per_action_max: 20,
  /** combinations of an action, an error and a caller that a record names */
  record_failures_max: 500,
  /** the combinations of an action and a resource that `keyspan permissions` records in one run */
  recorded_permissions_max: 20_000,
  /** the same as JSON. One with 50 long tags has 20 KiB */
  recorded_permissions_max_bytes: 16 << 20,
  /** a name or a reason in a record */
  record_text_max_chars: 2_048,
  /** how long a record's file stays empty after an error, before it is written again */
  record_retry_ms: 5_000,
  /** the different failures of AWS requests that are kept for the report of a failed run */
  aws_failures_kept_max: 100,
  /** how long the end of a run waits for the counts of its closing line */
  closing_line_timeout_ms: 5_000,
} as const;
