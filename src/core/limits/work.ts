/** The limits of a start, a stop, a compiler or a computation, while its process is alive. */
export const WORK_LIMITS = {
  work_timeout_ms: 600_000,
  /** for whoever waits for another process's work; longer, so that its error can arrive */
  work_answer_timeout_ms: 660_000,
  /** how long `doctor --fix` waits while another program holds apt's locks, as in scripts/lib.sh */
  apt_lock_timeout_ms: 300_000,
  apt_lock_retry_ms: 3_000,
  /** how long the processes that a checked command leaves behind get to end by themselves */
  leftover_wait_ms: 2_000,
  /** how long they get after SIGTERM */
  leftover_stop_ms: 5_000,
  /** how long a filter of the command's output gets while it goes on reading */
  leftover_filter_ms: 60_000,
} as const;
