/**
 * All of Keyspan's limits (src/ARCHITECTURE.md, "Promises"). The last part of each name is its
 * unit.
 */
export const LIMITS = {
  // HSM frames
  frame_size_max_bytes: 1 << 20,
  epoch_max: 2 ** 31,
  frame_hello_timeout_ms: 10_000,
  channel_inflight_max: 4_096,
  hsm_connections_max: 256,
  batch_frames_max: 12,
  /**
   * how long responses wait for the rest of their batch, plus the time to finish the operation
   * running then
   */
  answer_hold_ms: 4,
  /** KMS requests in flight at one HSM before the next HSM gets any */
  vault_inflight_per_hsm_max: 32,
  batch_messages_max: 32,
  hsm_sessions_max: 4_096,
  hsm_users_max: 1_024,
  hsm_user_name_max_chars: 31,
  hsm_password_min_chars: 7,
  hsm_password_max_chars: 64,
  hsm_login_failures_max: 5,
  hsm_hot_keys_max: 9_728,
  hsm_hash_concurrent_max: 4,
  hsm_record_max_bytes: 4_096,
  hsm_data_max_bytes: 16_384,
  /** a masked key sent between HSMs: its record, plus the wrapped key or a partition's file */
  masked_max_bytes: 401_408,
  hsm_random_max_bytes: 1_024,
  hsm_token_sessions_max: 64,
  /** user changes run one at a time, and this many may wait */
  user_changes_waiting_max: 1_024,
  /** quorum tokens per HSM; expired ones are removed when the limit is reached */
  quorum_tokens_max: 1_024,
  quorum_token_ttl_ms: 600_000,
  /** used MFA tokens that are remembered to prevent replay */
  mfa_tokens_used_max: 4_096,
  /** the largest M in M-of-N, and the most signatures in one approval */
  quorum_approvals_max: 8,
  /** session keys per session; each exists on one HSM */
  session_keys_max: 1_024,
  /** key references that a daemon reserves at a time */
  key_references_block: 64,
  /** key references cached per login */
  key_names_max: 8_192,
  /** how long creating a key waits for the remaining HSMs once enough have it */
  key_settle_ms: 2_000,
  /** generating an RSA key can take seconds */
  key_generation_timeout_ms: 30_000,
  hsm_hot_secrets_max: 256,
  attribute_value_max_chars: 1_024,
  wrap_aad_max_bytes: 1_024,
  key_page_max: 1_000,
  token_disk_reserve_bytes: 1 << 20,
  token_disk_reserve_files: 64,
  /** the share of its time that an HSM may spend on noting the files of new objects */
  token_scan_time_share: 0.02,
  /** free space for a new home: enough for the tokens, keys and logs of the first few hours */
  home_disk_reserve_bytes: 8 << 20,
  start_disk_reserve_bytes: 256 << 10,
  hsm_inventory_page_max: 2_000,
  request_id_max_chars: 64,
  // supervision of HSM processes
  /** how often the daemon checks an HSM's process */
  heartbeat_interval_ms: 100,
  /**
   * the heartbeat interval of an HSM that the daemon can watch through /proc; others send a
   * heartbeat every heartbeat_interval_ms
   */
  heartbeat_slow_ms: 1_000,
  heartbeat_missed_ms: 600,
  /**
   * counted from when an HSM starts listening, because its heartbeat thread starts after the other
   * threads
   */
  heartbeat_begin_ms: 1_000,
  heartbeat_first_ms: 2_000,
  /**
   * applies to an HSM that gets no CPU time while others are responsive and can take over its work
   */
  heartbeat_starved_max_ms: 5_000,
  /**
   * code that waits for an HSM is notified of its progress immediately, and rechecks everything
   * else this often
   */
  hsm_recheck_ms: 100,
  hsm_busy_max_ms: 15_000,
  hsm_start_timeout_ms: 20_000,
  hsm_stop_timeout_ms: 3_000,
  /** the stop timeout on an overloaded machine */
  hsm_stop_busy_max_ms: 12_000,
  hung_restart_ms: 10_000,
  fault_delay_max_ms: 600_000,
  faults_max: 256,
  restart_backoff_first_ms: 100,
  restart_backoff_max_ms: 10_000,
  hsms_per_cluster_max: 28,
  /** each HSM is a process on this machine */
  hsms_per_installation_max: 64,
  subnets_per_cluster_max: 10,
  /** how long a joining HSM may go without receiving a key */
  join_timeout_ms: 60_000,
  repair_interval_ms: 30_000,
  store_compare_wait_ms: 3_000,
  // cluster
  attempts_max: 6,
  replicate_concurrent_max: 16,
  create_concurrent_max: 256,
  create_wait_ms: 5_000,
  repair_pause_ms: 250,
  status_timeout_ms: 500,
  check_keys_listed_max: 100,
  discard_keys_max: 1_000,
  backup_batch_keys_max: 32,
  /** an HSM closes a batch of keys when it reaches this size */
  backup_batch_max_bytes: 524_288,
  backup_file_max_bytes: 512 << 20,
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
  backup_retry_first_ms: 1_000,
  backup_retry_max_ms: 300_000,
  backup_passphrase_min_chars: 8,
  backup_passphrase_max_chars: 1_024,
  trust_anchor_max_bytes: 16_384,
  trust_anchor_certificates_max: 4,
  /** client logins per cluster; CloudHSM allows as many connections */
  cluster_logins_max: 900,
  // endpoints
  request_timeout_ms: 10_000,
  request_size_max_bytes: 262_144,
  connection_inflight_max: 1_024,
  daemon_inflight_max: 8_192,
  /** tasks that may wait for one key of a KeyedQueue by default */
  keyed_queue_waiting_max: 16_384,
  connections_max: 2_048,
  handshake_timeout_ms: 10_000,
  ping_interval_ms: 15_000,
  eni_retry_ms: 2_000,
  send_buffer_max_bytes: 16 << 20,
  close_grace_ms: 2_000,
  idempotency_entries_max: 10_000,
  idempotency_ttl_ms: 600_000,
  /** how often expired idempotency records are removed from the store */
  idempotency_sweep_ms: 60_000,
  admin_body_max_bytes: 1 << 20,
  admin_connections_max: 1_024,
  /** HTTP requests that wait behind the one in progress on their connection; more are refused */
  pipelined_requests_max: 128,
  /** unsent responses to pipelined requests, on all connections of one HTTP server */
  pipelined_responses_max: 8_192,
  /** a connection with such responses is closed after this long without traffic */
  pipelined_stall_ms: 60_000,
  /** an incomplete frame must grow by `frame_progress_min_bytes` within this time */
  frame_stall_ms: 10_000,
  frame_progress_min_bytes: 16_384,
  subscriptions_max: 32,
  // PKCS #11 bridge
  /** data per frame to an HSM */
  p11_chunk_max_bytes: 983_040,
  p11_aad_max_bytes: 16_384,
  /** each piece of input data for a key derivation */
  p11_kdf_data_max_bytes: 16_384,
  /** the total size of the attributes that are stored verbatim */
  p11_extra_max_bytes: 2_048,
  /** a certificate or data object */
  p11_object_max_bytes: 32_768,
  p11_object_page_max: 500,
  /** the size of the object descriptions in one frame */
  p11_page_max_bytes: 786_432,
  /** multi-part digests and MACs per login and HSM, and in total */
  p11_streams_max: 64,
  p11_streams_total_max: 1_024,
  /** multi-part MACs, each of which occupies a token session */
  p11_mac_streams_max: 32,
  /** a user's object catalog is kept this long for the next connection */
  p11_catalog_idle_ms: 60_000,
  p11_connections_max: 512,
  /** direct uses per login and HSM */
  direct_uses_max: 1_024,
  direct_ticket_chars: 32,
  /** the length of a socket path (sockaddr_un) */
  direct_path_max_bytes: 108,
  /** how often an application repeats an operation before it requests a direct HSM connection */
  direct_after_uses: 8,
  /** bytes in flight in each direction to a remote application */
  p11_window_bytes: 1 << 20,
  /** objects that `pkcs11 show` lists per token */
  p11_shown_objects_max: 10_000,
  /** how long examining a module may take */
  p11_examination_timeout_ms: 120_000,
  /** how long a remote application may take to reconnect to another ENI */
  p11_resume_timeout_ms: 30_000,
  p11_sessions_max: 1_024,
  /** pending calls per connection */
  p11_inflight_max: 1_024,
  p11_inflight_max_bytes: 64 << 20,
  /** input that a multi-part operation retains so that it can restart on another HSM */
  p11_replay_max_bytes: 16 << 20,
  /** the total input of all operations on one connection */
  p11_connection_input_max_bytes: 64 << 20,
  p11_random_max_bytes: 1 << 20,
  /** calls that wait for the readers of the trace, and how long they are kept without a reader */
  p11_trace_buffer_max: 4_096,
  p11_trace_idle_ms: 3_000,
  /** how long a daemon that stops waits for those readers */
  p11_trace_linger_ms: 300,
  /** how much of a list, and of a label or id, the trace shows */
  p11_trace_items_max: 64,
  p11_trace_value_max_bytes: 128,
  /** objects that are read at the same time to explain refusals */
  p11_trace_lookups_max: 64,
  p11_last_refusals_max: 10,
  /** findings of `run --check`, and the keys of one application that it remembers */
  p11_check_findings_max: 500,
  p11_check_keys_max: 10_000,
  /** tokens of the `softhsm` profile in one cluster */
  partitions_max: 1_000,
  /** token objects of one partition, and session objects of one application in it */
  partition_objects_max: 10_000,
  /** one token object as SoftHSM2 stores it */
  partition_file_max_bytes: 393_216,
  partition_pin_min_bytes: 4,
  partition_pin_max_bytes: 255,
  /** copies of SoftHSM2 in one HSM: one for each application and token with an open session */
  partition_instances_max: 512,
  /** how long an HSM keeps the working directory of a partition without sessions */
  partition_idle_ms: 30_000,
  /** DSA and DH parameters can take this long; below the module's timeout */
  partition_generate_timeout_ms: 55_000,
  /** HSMs on which one call is tried */
  partition_attempts_max: 4,
  /** how long a call waits to learn whether its HSM crashed or was killed */
  partition_exit_wait_ms: 250,
  // AWS endpoint
  aws_connections_max: 512,
  aws_header_max_bytes: 16_384,
  aws_inflight_max: 256,
  /** requests started in one turn of the event loop */
  aws_requests_per_turn_max: 8,
  aws_keep_alive_ms: 30_000,
  public_file_max_bytes: 1 << 20,
  signature_skew_max_ms: 300_000,
  /** cache size for parsed credentials, dates and lists of signed headers */
  signing_cache_max: 64,
  signing_keys_max: 32,
  /** the longest validity of a presigned URL */
  presigned_max_s: 604_800,
  /** parameters per request of the Query protocol */
  query_parameters_max: 1_000,
  // XKS proxy
  xks_tenants_max: 256,
  /** credentials valid at the same time, so that a key store can rotate to the next one */
  xks_credentials_max: 2,
  xks_policy_max_chars: 32_768,
  /** twice what the specification requires, including four ARNs */
  xks_body_max_bytes: 65_536,
  xks_connections_max: 1_024,
  /**
   * requests in progress; additional ones are rejected immediately, because KMS waits only 250 ms
   */
  xks_inflight_max: 512,
  /** KMS keeps connections open between requests */
  xks_keep_alive_ms: 120_000,
  /** the timeout of an HSM health check, which must fit in the 250 ms that KMS waits */
  xks_health_timeout_ms: 150,
  /** how long the result of a health check is reused */
  xks_health_age_ms: 2_000,
  // IAM and STS (their quotas)
  iam_users_max: 5_000,
  iam_roles_max: 1_000,
  iam_policies_max: 1_500,
  iam_instance_profiles_max: 1_000,
  iam_policy_versions_max: 5,
  iam_access_keys_per_user_max: 2,
  iam_attached_policies_max: 10,
  iam_tags_max: 50,
  /** the total size of one principal's inline policies, excluding whitespace */
  iam_user_policies_max_chars: 2_048,
  iam_role_policies_max_chars: 10_240,
  iam_managed_policy_max_chars: 6_144,
  iam_trust_policy_max_chars: 2_048,
  /** one policy document as submitted */
  iam_document_max_chars: 131_072,
  iam_inline_policies_max: 1_000,
  /** content of a session token, which is sent in a header */
  session_content_max_bytes: 4_096,
  /** cache size for decrypted session tokens */
  session_cache_max: 1_024,
  /** unknown access keys that were accepted with `--auth any` */
  unknown_access_keys_max: 1_024,
  // PKCS #11 bridge
  p11_options_max_bytes: 4_096,
  /** 16 MiB of data and the rest of the message */
  p11_body_max_bytes: (16 << 20) + (64 << 10),
  /** per list, including nested templates */
  p11_attributes_max: 256,
  p11_template_depth_max: 8,
  /** entries in CKA_ALLOWED_MECHANISMS */
  p11_mechanisms_max: 1_024,
  /** the timeout of a call in the PKCS #11 module, longer than any timeout in the daemon */
  p11_module_timeout_ms: 60_000,
  module_compile_timeout_ms: 60_000,
  // client library
  client_request_timeout_ms: 15_000,
  /** RSA keys take seconds, and HSMs may have others to generate first */
  client_key_pair_timeout_ms: 40_000,
  client_connect_timeout_ms: 10_000,
  client_handshake_timeout_ms: 3_000,
  client_silence_ms: 3_000,
  /** the daemon pings a PKCS #11 connection every 15 s */
  client_p11_silence_ms: 35_000,
  client_sweep_interval_ms: 20,
  client_backoff_first_ms: 25,
  client_backoff_max_ms: 1_000,
  client_sends_max: 32,
  client_inflight_max: 512,
  client_pending_max: 65_536,
  /** ENIs that a client learns from the daemon */
  client_endpoints_max: 64,
  client_answer_max_bytes: 4 << 20,
  // operator's tools
  admin_timeout_ms: 10_000,
  /**
   * for commands whose duration grows with the number of keys, as long as the daemon stays
   * responsive
   */
  admin_long_timeout_ms: 86_400_000,
  /** passwords set with cloudhsm-cli */
  cli_password_min_chars: 8,
  cli_password_max_chars: 32,
  /** the operator's cloudhsm-cli sessions */
  cli_sessions_max: 64,
  cli_session_idle_ms: 1_800_000,
  cli_activations_waiting_max: 16,
  cli_history_max_lines: 500,
  /** nesting of lists and objects in users' JSON and YAML */
  input_nesting_max: 64,
  token_file_max_bytes: 1 << 20,
  pem_file_max_bytes: 16_384,
  /** a certificate chain, or a whole trust store */
  certificate_file_max_bytes: 1 << 20,
  passphrase_file_max_bytes: 1 << 20,
  settings_file_max_bytes: 1 << 20,
  /** more than any action accepts, including base64 */
  params_file_max_bytes: 16 << 20,
  cli_data_file_max_bytes: 16_384,
  up_timeout_ms: 60_000,
  down_timeout_ms: 30_000,
  // store
  store_key_max_bytes: 1_024,
  store_value_max_bytes: 1 << 20,
  store_commit_writes_max: 128,
  /** a snapshot's restore is one commit */
  store_bulk_writes_max: 1_000_000,
  store_range_max: 1_000,
  store_history_max: 10_000,
  store_session_ttl_ms: 10_000,
  store_group_max: 512,
  store_retry_ms: 200,
  commit_attempts_max: 8,
  // CloudHSM (CloudHSM V2 API)
  resource_tags_max: 50,
  // audit
  audit_file_max_bytes: 32 << 20,
  audit_files_max: 8,
  /** large enough for the longest key policy in JSON */
  audit_line_max_bytes: 98_304,
  audit_buffer_max_chars: 4 << 20,
  audit_flush_ms: 25,
  audit_cached_resources_max: 1_024,
  /** delay before the newest seal is copied to the store */
  audit_anchor_ms: 10_000,
  /** CloudTrail's limit for user agents and error messages */
  audit_text_max_chars: 1_024,
  audit_slab_bytes: 65_536,
  audit_slab_kept_bytes: 2 << 20,
  audit_tail_max_lines: 100_000,
  log_waiting_max_bytes: 1 << 20,
  log_file_max_bytes: 8 << 20,
  /** per log, including the current file */
  log_files_max: 4,
  hsm_audit_file_max_bytes: 4 << 20,
  hsm_audit_files_max: 4,
  hsm_audit_waiting_max: 1_024,
  metrics_series_max: 2_048,
  metrics_connections_max: 16,
  // KMS (KMS API reference and quotas)
  kms_plaintext_max_bytes: 4_096,
  kms_ciphertext_max_bytes: 6_144,
  kms_context_max_bytes: 8_192,
  /** an enclave's attestation document, including its signature */
  attestation_document_max_bytes: 16_384,
  /** the length of the chain from an enclave's certificate to the root */
  attestation_certificates_max: 8,
  kms_tags_max: 50,
  kms_policy_max_bytes: 32_768,
  policy_cache_max: 512,
  /** cached actions per policy, and cached resources per action */
  policy_actions_max: 64,
  policy_resources_max: 64,
  policy_action_names_max: 512,
  /** values per condition key in `policy explain` */
  explained_values_max: 64,
  kms_keys_max: 100_000,
  kms_aliases_per_key_max: 50,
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
  /** imported HMAC material, as at AWS */
  kms_hmac_material_max_bytes: 128,
  /** generating a wrapping key may outlast its request, which the client then retries */
  kms_wrapping_key_timeout_ms: 60_000,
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
  // snapshots of the installation, which are held in the daemon's memory
  snapshots_max: 100,
  /** attempts that a restore makes when concurrent requests change the same records */
  restore_attempts_max: 16,
  // seeds
  seed_file_max_bytes: 16 << 20,
  seed_keys_max: 10_000,
  /** per kind and account */
  seed_principals_max: 5_000,
  seed_access_keys_max: 16,
  seed_attached_policies_max: 16,
  /** keys created concurrently; more would only wait for the HSMs */
  seed_keys_concurrent_max: 32,
  /** attempts to create a key while no HSM is available */
  seed_attempts_max: 6,
  seed_retry_ms: 250,
  kms_grants_per_key_max: 50_000,
  /** encryption context pairs in a grant's constraints */
  kms_grant_pairs_max: 8,
  kms_grant_pair_max_chars: 384,
  /** the longest simulated delay before creating or ending a grant takes effect */
  kms_grant_delay_max_ms: 3_600_000,
  /** retired or revoked grants that are cleaned up as part of another change */
  kms_ended_grants_max: 32,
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
} as const;
