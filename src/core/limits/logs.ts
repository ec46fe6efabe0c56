/** The limits of CloudWatch Logs and CloudTrail. */
export const LOG_LIMITS = {
  /** a quarter of AWS's limit, because encoding a page holds up all other requests */
  log_page_max_bytes: 256 << 10,
  /** a search that takes longer returns what it has found, and a token */
  log_search_ms: 1_000,
  /** how long a search runs before it gives way to other requests */
  log_search_turn_ms: 0.2,
  /** requests in progress, for each of the two services */
  log_requests_max: 16,
  /** that users create, in each account and region */
  log_groups_max: 1_000,
  /** the time that an HSM gets to write an entry that it has stamped */
  log_settle_ms: 20,
} as const;
