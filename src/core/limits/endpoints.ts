/** The limits of the daemon's endpoints. */
export const ENDPOINT_LIMITS = {
  // endpoints
  request_timeout_ms: 10_000,
  request_size_max_bytes: 262_144,
  connection_inflight_max: 1_024,
  daemon_inflight_max: 8_192,
  /** tasks that may wait for one key of a KeyedQueue by default */
  keyed_queue_waiting_max: 16_384,
  /** changes that may wait for their turn in each of IAM, EC2 and the CloudHSM API */
  changes_waiting_max: 1_024,
  connections_max: 2_048,
  handshake_timeout_ms: 10_000,
  ping_interval_ms: 15_000,
  eni_retry_ms: 2_000,
  /** with more unsent answers, a connection's requests are not read */
  send_buffer_max_bytes: 16 << 20,
  /** on all ports together; above it, the connection that holds the most is closed */
  unsent_answers_max_bytes: 128 << 20,
  /** clients get this long to read the excess, unless it reaches the peak */
  unsent_answers_grace_ms: 1_000,
  unsent_answers_peak_bytes: 512 << 20,
  /** a port starts no more requests in a turn of the event loop once they have taken this long */
  port_turn_ms: 2,
  /** requests that an HTTP port starts in one turn */
  http_requests_per_turn_max: 8,
  /** the same for WebSockets and PKCS #11, whose connections carry many requests at once */
  stream_requests_per_turn_max: 64,
  /** with this many waiting for their turn, or this size, a connection's requests are not read */
  waiting_requests_max: 1_024,
  waiting_requests_max_bytes: 256 << 10,
  /** after this long, a connection that owes a handshake, a first request or a body is idle */
  arrival_grace_ms: 1_000,
  close_grace_ms: 2_000,
  /** each new connection causes a check as well */
  descriptor_check_interval_ms: 10_000,
  /** how often the log repeats why connections are refused */
  refusal_warning_interval_ms: 10_000,
  idempotency_entries_max: 10_000,
  idempotency_ttl_ms: 600_000,
  /** how often expired idempotency records are removed from the store */
  idempotency_sweep_ms: 60_000,
  operator_body_max_bytes: 1 << 20,
  operator_connections_max: 1_024,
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
  /** with several machines, the names that were asked for longest ago give way */
  cluster_certificate_names_max: 512,
  /** a start renews the default cluster's certificate if it expires within a year */
  cluster_certificate_renewal_ms: 365 * 86_400_000,
  // AWS endpoint
  aws_connections_max: 512,
  /** further connections, which last only until their first request has been refused */
  aws_surplus_connections_max: 256,
  aws_header_max_bytes: 16_384,
  aws_inflight_max: 256,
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
} as const;
