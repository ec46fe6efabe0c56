/** The limits of the PKCS #11 endpoint and module. */
export const PKCS11_LIMITS = {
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
  /** multi-part digests and MACs per login and HSM, and in total */
  p11_streams_max: 64,
  p11_streams_total_max: 1_024,
  /** multi-part MACs, each of which occupies a token session */
  p11_mac_streams_max: 32,
  /** a user's object catalog is kept this long for the next connection */
  p11_catalog_idle_ms: 60_000,
  /** how long C_Logout and C_CloseAllSessions wait for the calls of other threads */
  p11_logout_wait_ms: 1_000,
  p11_connections_max: 512,
  /** further connections that are accepted only to be told of that limit, and for how long */
  p11_surplus_connections_max: 64,
  p11_surplus_connection_ms: 5_000,
  /** connections to the TCP port that have not been admitted; one more closes the oldest */
  p11_port_waiting_max: 512,
  /** the greeting on that port, and its answer */
  p11_port_line_max_bytes: 512,
  p11_port_secret_max_chars: 128,
  /** how long the module tries to connect, over all addresses of the host */
  p11_port_connect_ms: 10_000,
  /** the silence after which each side lets TCP check that the other still exists */
  p11_port_probe_after_ms: 60_000,
  /** the silence after which a connection is closed, if the application loses nothing by that */
  p11_port_idle_ms: 600_000,
  /** how many different refusals are logged in each interval */
  p11_port_logged_max: 64,
  p11_port_log_interval_ms: 60_000,
  /** direct uses per login and HSM */
  direct_uses_max: 1_024,
  direct_ticket_chars: 32,
  /** the length of a socket path with its final NUL (sockaddr_un) */
  socket_path_max_bytes: 108,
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
  /** how many connections may be in the middle of a frame above this size; the others wait */
  p11_large_frames_max: 8,
  p11_large_frame_bytes: 128 << 10,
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
  /** the searches in progress that are remembered, in case they find nothing */
  p11_trace_searches_max: 256,
  /** the named session objects that are remembered, in case a search misses them */
  p11_trace_session_objects_max: 256,
  /** the processes whose handles are followed after their C_Finalize */
  p11_finalized_processes_max: 256,
  /** findings of a check, and the keys of one application that it remembers */
  p11_check_findings_max: 500,
  p11_check_keys_max: 10_000,
  /** the file in which the installations of one check share those keys */
  p11_check_journal_max_bytes: 64 << 20,
  /** token keys with the same label and id that it compares with a search */
  p11_check_namesakes_max: 32,
  /** programs and mechanisms that its report names */
  p11_check_names_max: 200,
  p11_check_test_name_max_chars: 512,
  /** the size of its printed summary */
  p11_check_summary_lines: 40,
  p11_check_summary_columns: 120,
  p11_check_baseline_max_bytes: 16 << 20,
  /** a check reports a wasteful habit from this many repetitions */
  waste_repetitions_min: 50,
  /** this many open sessions get a note, however they are used */
  waste_sessions_min: 900,
  /** the operations that wasteful set-up serves, and the sessions or keys that count as new */
  waste_distance_max: 10,
  /** the requests of a cold cache that may have waited for each connection of a client's pool */
  waste_queued_requests_max: 10,
  /** after this pause, equal requests may come from a cache whose entry has expired */
  waste_pause_min_ms: 500,
  /** the concurrent senders of equal requests that are followed. More begin a new burst */
  waste_senders_max: 1_000,
  /** the processes whose habits are counted at the same time */
  waste_processes_max: 128,
  /** the searches, ciphertexts and KMS keys that are remembered for each, and a search's results */
  waste_values_max: 1_000,
  /** different searches between two operations */
  waste_pending_searches_max: 16,
  /** the sessions, and the session keys, that are followed for one application */
  waste_resources_max: 20_000,
  /** the counts that are kept for one note, and the other processes that it lists */
  waste_tallies_max: 16,
  /** tokens of the `softhsm` profile in one cluster */
  partitions_max: 1_000,
  /** token objects of one partition, and session objects of one application in it */
  partition_objects_max: 10_000,
  /** the values of one application's session objects in one partition */
  partition_session_objects_max_bytes: 64 << 20,
  /** the buffers of one C_GetAttributeValue, which the HSM must allocate */
  partition_attribute_buffers_max_bytes: 64 << 20,
  /** one token object as SoftHSM2 stores it */
  partition_file_max_bytes: 393_216,
  partition_pin_min_bytes: 4,
  partition_pin_max_bytes: 255,
  /** copies of SoftHSM2 in one HSM: one for each application and token with an open session */
  partition_instances_max: 512,
  /** how long an HSM keeps a partition, or a user's directory, that has no sessions */
  partition_idle_ms: 30_000,
  /** HSMs on which one call is tried */
  partition_attempts_max: 4,
  /** how long a call waits to learn whether its HSM crashed or was killed */
  partition_exit_wait_ms: 250,
  /** how long a mount waits for its HSM to get a file that another machine has written */
  partition_copy_wait_ms: 1_000,
  /** the configuration file of SoftHSM2 that `run --softhsm` examines */
  directory_configuration_max_bytes: 65_536,
  /** programs that are watched at the same time, with `--softhsm` */
  watch_programs_max: 4_096,
  /** calls of one program that wait for an answer or are under way */
  watch_questions_max: 16_384,
  /** how long a program waits for a daemon that has stopped, during a check or a question */
  watch_wait_ms: 10_000,
  /** how soon programs learn that a trace or a fault has ended */
  watch_refresh_ms: 250,
  /** turns of the event loop in which the daemon reads all that a socket can hold */
  watch_settle_turns: 6,
  /** turns in which it reads the earlier connections, before it begins with a new one */
  watch_order_turns: 2,
  /** a record's data counts as at most this long */
  watch_data_max_bytes: 1 << 30,
  /** handles of one program that failures have ended, and that its library may still accept */
  watch_hidden_objects_max: 4_096,
  p11_options_max_bytes: 4_096,
  /** 16 MiB of data and the rest of the message */
  p11_body_max_bytes: (16 << 20) + (64 << 10),
  /** a larger request is read and refused up to this size; above it, the connection is closed */
  p11_refused_body_max_bytes: 1 << 30,
  /** per list, including nested templates */
  p11_attributes_max: 256,
  p11_template_depth_max: 8,
  /** entries in CKA_ALLOWED_MECHANISMS */
  p11_mechanisms_max: 1_024,
  /** the module's timeout for calls that generate no key, longer than the daemon's for them */
  p11_module_timeout_ms: 60_000,
  /** how long the module reports a login in C_GetSessionInfo without asking the daemon again */
  p11_login_trusted_ms: 50,
  /** how long the module believes a daemon without `--faults` that no fault is armed */
  p11_no_faults_trusted_ms: 250,
} as const;
