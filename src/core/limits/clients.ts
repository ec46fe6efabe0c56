/** The limits of the client library and the operator's tools. */
export const CLIENT_LIMITS = {
  // client library
  client_request_timeout_ms: 15_000,
  /** a request that an ENI is still working on may take `work_answer_timeout_ms` */
  client_key_pair_timeout_ms: 40_000,
  client_connect_timeout_ms: 10_000,
  /** a file in `etc` of AWS's client layout */
  client_config_max_bytes: 1 << 20,
  /** how long that client waits for ENIs that are not listening yet */
  client_eni_wait_ms: 2_000,
  client_handshake_timeout_ms: 3_000,
  /** that timeout doubles up to this while ENIs accept connections but are slow */
  client_handshake_max_ms: 48_000,
  /** a credential provider may take this much longer than an explicit `connectTimeoutMs` */
  client_lookup_grace_ms: 10_000,
  /** otherwise another lookup starts after this time, which doubles up to the next limit */
  client_lookup_slow_ms: 5_000,
  client_lookup_interval_max_ms: 60_000,
  /** with more unsent bytes in its socket, a client keeps requests in its queue */
  client_unsent_max_bytes: 16 << 20,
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
  /** addresses of deleted HSMs that clients are still told not to dial */
  client_retired_addresses_max: 1_000,
  client_answer_max_bytes: 4 << 20,
  /** this many of the newest files stay open even then, so that an immediate retry works */
  client_held_files_min: 8,
  /** how long it waits for such a file to open or close; a named pipe may never open */
  client_file_wait_ms: 1_000,
  // operator's tools
  /** the certificates of `cert issue` that have neither expired nor been revoked */
  client_certificates_max: 10_000,
  /** for the status, which shows that the daemon is alive */
  operator_timeout_ms: 60_000,
  /** how long `audit tail` waits for the daemon's newest records, before it goes on without them */
  operator_audit_wait_ms: 3_000,
  operator_probe_interval_ms: 10_000,
  /** how often a waiting command checks whether the daemon is suspended */
  operator_suspension_check_ms: 1_000,
  /** how often the daemon checks that its sockets still exist */
  socket_check_interval_ms: 1_000,
  /** how long a command waits for a running daemon to create its vanished sockets again */
  socket_return_timeout_ms: 3_000,
  /**
   * for commands whose duration grows with the number of keys, as long as the daemon stays
   * responsive
   */
  operator_long_timeout_ms: 86_400_000,
  /** how long a command's turn lasts after its machine's daemon has last renewed it */
  turn_lease_ms: 15_000,
  turn_renewal_ms: 2_000,
  /** how often a waiting command asks for its turn */
  turn_poll_ms: 100,
  turns_max: 1_024,
  turn_subjects_max: 1_024,
  cli_state_poll_first_ms: 10,
  cli_state_poll_max_ms: 2_000,
  /** passwords set with cloudhsm-cli */
  cli_password_min_chars: 8,
  cli_password_max_chars: 32,
  /** the operator's cloudhsm-cli sessions */
  cli_sessions_max: 64,
  cli_session_idle_ms: 1_800_000,
  cli_activations_waiting_max: 16,
  /** of a command that is continued with backslashes */
  cli_command_max_lines: 256,
  cli_history_max_lines: 500,
  /** nesting of lists and objects in users' JSON and YAML */
  input_nesting_max: 64,
  /** YAML with its aliases written out. Each value counts 16 characters more than it has */
  yaml_expanded_max_chars: 64_000_000,
  yaml_in_process_max_chars: 65_536,
  token_file_max_bytes: 1 << 20,
  pem_file_max_bytes: 16_384,
  /** a key with its chain of certificates, for `keyspan token import` */
  token_import_max_bytes: 262_144,
  /** a certificate chain, or a whole trust store */
  certificate_file_max_bytes: 1 << 20,
  passphrase_file_max_bytes: 1 << 20,
  /** the first line of a file with a password or a PIN */
  password_line_max_chars: 4_096,
  settings_file_max_bytes: 1 << 20,
  /** more than any action accepts, including base64 */
  params_file_max_bytes: 16 << 20,
  cli_data_file_max_bytes: 16_384,
  /** after this long, a daemon whose home is about to be deleted is killed */
  ephemeral_stop_timeout_ms: 30_000,
  // test kits
  tests_running_max: 4_096,
  /** longer names are cut */
  test_name_max_chars: 512,
  /** the text of a failed test's errors, of which a drill gets the start */
  test_failure_max_chars: 32_768,
  /** the failed requests in a test's report */
  test_refusals_max: 20,
  /** wrong PINs of the default user that are attributed to tests during one lockout */
  test_failed_logins_max: 100,
  /** the refusals of a test's further accounts are also reported to parallel tests */
  test_accounts_max: 100,
  /** the accounts of ended tests that are remembered, to notice a cached client */
  ended_accounts_max: 10_000,
  /** what another worker can undo for a test whose worker has died */
  test_undo_steps_max: 1_000,
  /** recent requests whose connection is kept, to find the worker that has sent one */
  test_requests_max: 1_024,
  /** beyond these requests of a test, its `requests()` throws */
  test_listed_requests_max: 10_000,
  /** the same for the sum of their encryption contexts */
  test_listed_contexts_max_chars: 4_000_000,
  /** how long a kit waits for an answer of its engine */
  kit_answer_timeout_ms: 1_800_000,
  /** a test's or hook's time in a vitest project that sets none */
  vitest_test_timeout_ms: 60_000,
} as const;
