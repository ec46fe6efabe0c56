/** The limits of an installation on several machines. */
export const MACHINE_LIMITS = {
  machines_max: 28,

  /** the pause before a failed step is repeated */
  machine_retry_ms: 100,
  /** how long a machine that failed as the leader leaves the election to the others */
  leader_backoff_ms: 2_000,
  /** how long a machine that takes over as the leader waits for a cluster's HSMs */
  takeover_wait_ms: 2_000,
  /** for a call that another machine answers from memory */
  peer_call_timeout_ms: 2_000,
  peer_ping_interval_ms: 500,
  /** a connection is closed after this many intervals without an answer to a ping */
  peer_pings_missed_max: 5,
  peer_connections_max: 256,
  peer_streams_max: 8_192,
  peer_message_max_bytes: 64 << 20,
  invitation_lifetime_ms: 3_600_000,
  invitation_max_bytes: 16_384,
  /** unused invitations that have not expired */
  invitations_max: 64,
  /** followers do not use an HSM that lacks more keys than this */
  view_missing_keys_max: 5_000,
  /** with more changed keys than this, followers read all their cached objects again */
  view_changed_keys_max: 1_000,
  /** further logins of HSM users work only through the leader */
  stored_logins_max: 4_096,
  /** how often a daemon tells the others that a login is still in use */
  login_touch_interval_ms: 180_000,
  /** a clock that differs by more is reported, and its machine does not lead */
  machine_clock_skew_max_ms: 60_000,
  /** how much of the end of another machine's audit log is read */
  peer_audit_max_bytes: 8 << 20,
} as const;
