/** Sizes that the XKS proxy API sets ("External Key Store Proxy API Specification", version 1). */
export const XKS_BOUNDS = {
  /** how long KMS waits for a response */
  answer_ms: 250,
  /** a proxy may reject more with UnsupportedOperationException */
  data_bytes: 4_300,
  /** a proxy may reject more, in the same way */
  aad_bytes: 8_192,
  metadata_bytes: 20,
  tag_bytes: 16,
  arn_chars: 2_048,
  /** the path of a proxy, up to `/kms/xks/v1` */
  path_chars: 128,
  uri_chars: 256,
  message_chars: 511,
  key_usages: 10,
  /** the maximum number of external key managers in a health response */
  managers: 10,
  /** how far a signature's time may differ from the proxy's clock */
  clock_skew_ms: 300_000,
  /** how long the result of a health check may be reused */
  health_age_ms: 60_000,
} as const;
