/** The limits of an HSM process and of its supervision. */
export const HSM_LIMITS = {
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
  hsm1_users_max: 250,
  /** CloudHSM's quotas, which apply only to the clients that follow its rules */
  hsm_keys_max: 16_666,
  hsm_asymmetric_keys_max: 3_333,
  hsm_certificates_max: 60,
  hsm1_keys_max: 3_300,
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
  /** trust anchors for mutual TLS, and the size of each in PEM, as in CloudHSM */
  mtls_anchors_max: 2,
  mtls_anchor_max_bytes: 6_980,
  /** certificates of a client's chain that are looked at */
  mtls_chain_certificates_max: 8,
  /** connections that a change shuts out stay open this long after its response is written */
  mtls_close_delay_ms: 100,
  /** quorum tokens per HSM; expired ones are removed when the limit is reached */
  quorum_tokens_max: 1_024,
  /** requests that wait for another one with the same approval */
  approval_waiting_max: 256,
  quorum_token_ttl_ms: 600_000,
  /** used MFA tokens that are remembered to prevent replay */
  mfa_tokens_used_max: 4_096,
  /** the largest M in M-of-N, and the most signatures in one approval */
  quorum_approvals_max: 8,
  /** session keys per HSM; each exists on only one */
  session_keys_max: 1_024,
  /** key references that a daemon reserves at a time */
  key_references_block: 64,
  /** key references cached per login */
  key_names_max: 8_192,
  /** how long creating a key waits for the remaining HSMs once enough have it */
  key_settle_ms: 2_000,
  /** for keys that need no primes; below the timeout of the PKCS #11 module */
  key_creation_timeout_ms: 55_000,
  hsm_hot_secrets_max: 256,
  attribute_value_max_chars: 1_024,
  wrap_aad_max_bytes: 1_024,
  key_page_max: 1_000,
  /** uncommitted keys that a search leaves out */
  key_find_skipped_max: 1_000,
  /** recent searches whose number of matches an HSM keeps up to date */
  hsm_search_totals_max: 16,
  token_disk_reserve_bytes: 1 << 20,
  token_disk_reserve_files: 64,
  /** the share of its time that an HSM may spend on noting the files of new objects */
  token_scan_time_share: 0.02,
  /** free space for a new home: enough for the tokens, keys and logs of the first few hours */
  home_disk_reserve_bytes: 8 << 20,
  start_disk_reserve_bytes: 256 << 10,
  /** an HSM with more keys reads them all before it serves, even if it has a manifest */
  hsm_unread_keys_max: 15_000,
  /** the files that an HSM checks for damage before it turns to its requests again */
  token_check_batch_files: 1_000,
  hsm_inventory_page_max: 2_000,
  /** the proofs that one page may compute, because requests wait behind it */
  hsm_inventory_proofs_max: 200,
  request_id_max_chars: 64,
  // supervision of HSM processes
  /** how often the daemon checks an HSM's process while it may be in trouble */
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
  /** how often the daemon reads its cgroup's count of kills for lack of memory, for each HSM */
  memory_kills_sample_ms: 5_000,
  hsm_busy_max_ms: 15_000,
  /** how often the daemon looks for progress in an HSM that sends no heartbeats */
  hsm_progress_sample_ms: 1_000,
  /** the most that one piece of work may take for each file of the token; 0.3 ms is usual */
  hsm_work_per_file_ms: 5,
  /** without progress; renewed while the HSM waits for a CPU, and doubled after a failed start */
  hsm_start_timeout_ms: 20_000,
  /** one request to an HSM that is joining or catching up */
  hsm_step_timeout_ms: 60_000,
  /** without progress */
  hsm_stop_timeout_ms: 3_000,
  /** the stop timeout on an overloaded machine */
  hsm_stop_busy_max_ms: 12_000,
  hung_restart_ms: 10_000,
  fault_delay_max_ms: 600_000,
  faults_max: 256,
  /** in a drill: how long an HSM hangs, and how long all HSMs or a key store are away */
  drill_outage_ms: 2_000,
  /** longer than the retries of AWS's SDKs take */
  drill_kms_outage_ms: 30_000,
  /** how long a program may wait for KMS's answer: twice as long as boto3 does */
  drill_kms_wait_ms: 120_000,
  /** how long a new key or grant stays invisible after its first use */
  drill_hidden_ms: 1_000,
  /** one fewer than the attempts that AWS's SDKs make by default */
  drill_throttled_calls: 2,
  drill_call_names_max: 1_024,
  /** how many combinations of a call, a key and a process one run tells apart */
  drill_sites_max: 5_000,
  /** how often a run's calls may change their test or site, for a drill to leave tests out */
  drill_test_stretches_max: 200_000,
  /** the latest call of a site that a failure hits. A watched program waits at each until then */
  drill_nth_max: 250,
  /** how many runs with a failure a drill makes, unless --max-runs or --exhaustive is given */
  drill_runs_max: 60,
  /** at how many places one run gets its failure */
  drill_run_places_max: 200,
  /** the tests of one run that fail after the failure has hit them, with their errors */
  drill_failed_hits_max: 20,
  /** how much longer a run may take for each place after its first */
  drill_place_grace_ms: 5_000,
  /** how often the normal run is made at most, to find what differs from run to run */
  drill_normal_runs_max: 3,
  /** how many states of one key or alias a run remembers */
  drill_resource_states_max: 64,
  /** more keys or processes with similar names than this count as a few places */
  drill_similar_sites_max: 10,
  /** the same for those of one call, whatever their names */
  drill_call_sites_max: 40,
  /** of a key or a process in a place */
  drill_name_chars_max: 256,
  drill_new_resources_max: 10_000,
  /** the markers of `short-pages` that a program may have yet to follow */
  drill_open_markers_max: 10_000,
  /** how long a server has to follow one */
  drill_marker_grace_ms: 3_000,
  /** a run may take this many times as long as the normal run, plus `drill_grace_ms` */
  drill_slowdown_factor: 3,
  drill_grace_ms: 20_000,
  /** in a row. A pool that picks one of 16 sessions at random hides a dead one once in 400,000 */
  drill_probes: 200,
  /** how long a server gets to start and to recover, and how long a probe may take */
  drill_ready_s: 60,
  drill_recovery_s: 30,
  drill_probe_s: 10,
  /** how much of the end of a run's output is kept, and how much of that is shown */
  drill_output_max_bytes: 8_192,
  drill_shown_lines: 10,
  /** how much of the end of a failed run's output is written to a file */
  drill_log_max_bytes: 16 << 20,
  restart_backoff_first_ms: 100,
  restart_backoff_max_ms: 10_000,
  hsms_per_cluster_max: 28,
  /** each HSM is a process on this machine */
  hsms_per_installation_max: 64,
  subnets_per_cluster_max: 10,
  /** deleted keys that one request hides */
  hide_batch_keys_max: 1_000,
  repair_interval_ms: 30_000,
  store_compare_wait_ms: 3_000,
} as const;
