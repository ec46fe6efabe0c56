/** The limits of KMS and its key stores. */
export const KMS_LIMITS = {
  // the operator's view of keys
  listed_keys_max: 10_000,
  shown_grants_max: 100,
  // KMS (KMS API reference and quotas)
  kms_plaintext_max_bytes: 4_096,
  kms_ciphertext_max_bytes: 6_144,
  kms_context_max_bytes: 8_192,
  /** an enclave's attestation document, including its signature */
  attestation_document_max_bytes: 16_384,
  /** the length of the chain from an enclave's certificate to the root */
  attestation_certificates_max: 8,
  kms_tags_max: 50,
  /** as KMS counts them, without white space */
  kms_policy_max_chars: 32_768,
  /** with white space */
  kms_policy_text_max_chars: 131_072,
  policy_cache_max: 512,
  /** cached actions per policy, and cached resources per action */
  policy_actions_max: 64,
  policy_resources_max: 64,
  policy_action_names_max: 512,
  /** values per condition key in `policy explain` */
  explained_values_max: 64,
  /** the grants of one grantee that are read in order to explain a denial */
  explained_grants_max: 200,
  kms_keys_max: 100_000,
  kms_aliases_per_key_max: 50,
  /** aliases or grants on one page, even if the request has a higher `Limit` */
  kms_page_max: 100,
  /** per account and region */
  kms_key_stores_max: 10,
  /** how long connecting a key store waits for HSMs to come back */
  key_store_connect_timeout_ms: 30_000,
  /**
   * regions with a replica of one key; limited because their shared properties change in a single
   * commit
   */
  kms_replicas_max: 50,
  kms_on_demand_rotations_max: 25,
  /** key materials that one commit can copy to the cluster of another region */
  kms_copied_materials_max: 50,
  kms_change_attempts_max: 16,
  /** the longest pause before a conflicting change is retried */
  kms_conflict_pause_ms: 50,
  /** rate limiters, one per account, region and action */
  kms_request_buckets_max: 10_000,
  kms_consistency_delay_max_ms: 3_600_000,
  kms_deletion_window_min_days: 7,
  kms_deletion_window_max_days: 30,
  kms_rotation_period_max_days: 2_560,
  /** writes per commit when deleting a key; larger deletions take several commits */
  kms_removal_writes_max: 64,
  kms_import_token_days: 1,
  /** the key pairs of one size that GetParametersForImport hands out in turn */
  kms_wrapping_keys: 8,
  /** imported HMAC material, as at AWS */
  kms_hmac_material_max_bytes: 128,
  kms_material_validity_max_days: 365,
  /** the clock is checked this often, in case the machine slept or its clock was set */
  kms_jobs_poll_ms: 60_000,
  /** keys rotated or deleted concurrently */
  kms_jobs_concurrent_max: 16,
  kms_jobs_retry_first_ms: 1_000,
  kms_jobs_retry_max_ms: 300_000,
  /** delay before the last-used times of keys are written to the store */
  kms_usage_write_ms: 60_000,
  /** keys per usage commit; kept small because the store's history retains whole commits */
  kms_usage_writes_max: 16,
  kms_usage_commits_max: 8,
  /** how far the operator can move the simulated clock in either direction: 50 years */
  simulated_offset_max_ms: 1_577_880_000_000,
  // external key stores
  /** a proxy's response to 4,300 bytes of input is smaller than 7 KB */
  key_store_answer_max_bytes: 65_536,
  /** connections per proxy; additional requests wait until their deadline */
  key_store_connections_max: 64,
  /** concurrent handshakes; a larger burst would take longer than the request timeout */
  key_store_connecting_max: 8,
  key_store_idle_ms: 30_000,
  /**
   * how long to wait for a late response and discard it, which is cheaper than opening a new
   * connection
   */
  key_store_late_ms: 2_000,
  /** AWS checks "every few minutes" */
  key_store_health_ms: 120_000,
  /** the exchanges with one proxy that are kept for `key-store trace` */
  key_store_traced_max: 1_000,
  /** the proxies whose exchanges are kept, including those of stores that could not be created */
  key_store_monitors_max: 100,
  /** how often the log repeats the reason for which requests to a proxy fail */
  key_store_log_interval_ms: 10_000,
  key_store_ca_max_chars: 16_384,
  /** how long `xks check` waits for an answer, so that it can say how late that was */
  xks_check_patience_ms: 5_000,
} as const;
