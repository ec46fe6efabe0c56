/** The limits of the web console and of generated load. */
export const CONSOLE_LIMITS = {
  console_connections_max: 128,
  /** pages that receive live updates at the same time */
  console_pages_max: 16,
  /** how long a browser has to use the address that `keyspan console` gave it */
  console_ticket_ms: 300_000,
  console_frame_interval_ms: 500,
  /** a change is sent after this time, together with others that follow it closely */
  console_change_delay_ms: 50,
  /** above this many requests per second, frames are sent half as often */
  console_busy_rate_per_s: 1_000,
  /** how long after the last page has left the console still counts as open, to allow a reload */
  console_linger_ms: 10_000,
  /** ordinary requests and failovers that are sampled for each frame */
  console_samples_per_frame_max: 3,
  /** the length of each list of recent requests or events in a frame */
  console_recent_max: 8,
  /** the latest durations from which percentiles are computed */
  console_latency_samples_max: 128,
  /** audit records in one response */
  console_audit_lines_max: 100,
  /** how much of the audit log a search reads, and how much an update of its result reads */
  console_audit_search_max_bytes: 64 << 20,
  console_audit_update_max_bytes: 2 << 20,
  /** the newest PKCS #11 calls in one update of the trace, and the time between updates */
  console_trace_calls_max: 500,
  console_trace_interval_ms: 500,
  /** the longest lists of S3 objects and of an HSM user's keys that are sorted and filtered */
  console_objects_max: 10_000,
  console_user_keys_max: 3_500,
  console_due_max: 50,
  console_principals_max: 500,
  /** attempts that are recorded for one request */
  recorded_attempts_max: 16,
  load_rate_max_per_s: 1_000,
  load_duration_max_s: 86_400,
  /** while this many generated requests are unanswered, no more are sent */
  load_inflight_max: 256,
} as const;
