// Time limits on a slow machine. A start, a stop, a compiler or a computation is waited for while
// its process is alive, up to `work_timeout_ms`. One variable multiplies that limit and all others
// that slowness can reach, which keeps them in the same order. The C module and the JCE provider
// read it too.

export const TIMEOUT_FACTOR = 'KEYSPAN_TIMEOUT_FACTOR';
export const TIMEOUT_FACTOR_RULE = `${TIMEOUT_FACTOR} must be a number from 0.01 to 100`;
export const TIMEOUT_ADVICE = `To wait longer, raise ${TIMEOUT_FACTOR}.`;

/** The limits that the factor multiplies. Heartbeats and leases must not be among them. */
export const SCALED_LIMITS = [
  'work_timeout_ms',
  'work_answer_timeout_ms',
  'backup_change_wait_ms',
  'backup_joining_wait_ms',
  'backup_stall_ms',
  'client_connect_timeout_ms',
  'client_eni_wait_ms',
  'client_handshake_timeout_ms',
  'client_handshake_max_ms',
  'client_key_pair_timeout_ms',
  'client_request_timeout_ms',
  'create_wait_ms',
  'watch_wait_ms',
  'drill_grace_ms',
  'ephemeral_stop_timeout_ms',
  'frame_hello_timeout_ms',
  'frame_stall_ms',
  'handshake_timeout_ms',
  'hsm_start_timeout_ms',
  'hsm_step_timeout_ms',
  'hsm_work_per_file_ms',
  'key_creation_timeout_ms',
  'kit_answer_timeout_ms',
  'key_store_connect_timeout_ms',
  'leftover_wait_ms',
  'leftover_stop_ms',
  'leftover_filter_ms',
  'operator_audit_wait_ms',
  'operator_timeout_ms',
  'p11_examination_timeout_ms',
  'p11_module_timeout_ms',
  'p11_resume_timeout_ms',
  'request_timeout_ms',
  's3_download_stall_ms',
  's3_upload_stall_ms',
  'start_settle_ms',
  'store_call_timeout_ms',
  'vitest_test_timeout_ms',
  'xks_check_patience_ms',
] as const;

/** @returns undefined if the variable breaks `TIMEOUT_FACTOR_RULE` */
export function readTimeoutFactor(): number | undefined {
  // the console's pages have no environment
  const text = (typeof process === 'object' && process.env[TIMEOUT_FACTOR]) || '1';
  const factor = /^\d+(?:\.\d+)?$/.test(text) ? Number(text) : 0;
  return factor >= 0.01 && factor <= 100 ? factor : undefined;
}

/**
 * The message for a limit that has ended something.
 * @param what such as "the daemon did not respond"
 */
export const describeTimeout = (what: string, limitMs: number): string =>
  `${what} within ${limitMs / 1_000} s. ${TIMEOUT_ADVICE}`;
