/** The options that all commands share. */
export interface SharedOptions {
  readonly home?: string;
  readonly json?: boolean;
}

/** Options of commands that act on one cluster. */
export interface ClusterOptions extends SharedOptions {
  /** a cluster's id; if absent, the default cluster */
  readonly cluster?: string;
}
