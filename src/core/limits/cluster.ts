/** The limits of clusters and of the CloudHSM API. */
export const CLUSTER_LIMITS = {
  // cluster
  attempts_max: 6,
  /** in one configuration file of AWS's client layout */
  client_clusters_max: 256,
  replicate_concurrent_max: 16,
  create_concurrent_max: 256,
  create_wait_ms: 5_000,
  /** how long a start waits for the remaining HSMs once another one can serve */
  start_settle_ms: 5_000,
  repair_pause_ms: 250,
  status_timeout_ms: 500,
  check_keys_listed_max: 100,
  /** how often the log repeats why a KMS key does not work, and how many reasons it remembers */
  key_trouble_log_interval_ms: 60_000,
  key_troubles_logged_max: 1_024,
  /** remembered answers to which of some keys a backup has */
  backup_answers_cached_max: 1_024,
  /** how long the status waits for a search of the backups, before it gives general advice */
  status_search_wait_ms: 1_000,
  hsm_state_message_max_chars: 1_000,
  discard_keys_max: 1_000,
  /** in a check's note about an outdated backup */
  backup_changes_named_max: 5,
  backup_batch_keys_max: 32,
  /** how long DescribeClusters lists a deleted cluster, in simulated time */
  deleted_cluster_listed_ms: 3_600_000,
  deleted_clusters_max: 100,
  /** how many steps, and how many refused requests, `--require-waits` remembers */
  seen_slow_steps_max: 10_000,
  /** how many different requests a record follows from their refusal until they succeed */
  missing_waits_max: 1_000,
  backup_file_max_bytes: 512 << 20,
  /** in the folder of `cluster review` */
  review_files_max: 2_000,
  review_file_max_bytes: 32 << 20,
  /**
   * per cluster; at the limit, the oldest backup that is allowed to expire is deleted before a new
   * one is taken
   */
  backups_per_cluster_max: 1_000,
  backup_poll_interval_ms: 5_000,
  /** a cluster is backed up after this long without a change */
  backup_quiet_ms: 1_000,
  backup_quiet_poll_ms: 200,
  /** after this long, a cluster is backed up without waiting for HSMs that are still joining */
  backup_joining_wait_ms: 30_000,
  /** how long a join or a removal waits for its backup before it shows as finished */
  backup_change_wait_ms: 10_000,
  /** longer than one batch can take while several HSMs hang */
  backup_stall_ms: 60_000,
  backup_retry_first_ms: 1_000,
  backup_retry_max_ms: 300_000,
  backup_passphrase_min_chars: 8,
  backup_passphrase_max_chars: 1_024,
  trust_anchor_max_bytes: 16_384,
  trust_anchor_certificates_max: 4,
  /** how long before a certificate expires `doctor` and `cluster show` warn */
  certificate_expiry_warning_days: 30,
  /** client logins per cluster; CloudHSM allows as many connections */
  cluster_logins_max: 900,
  // CloudHSM (CloudHSM V2 API)
  resource_tags_max: 50,
} as const;
