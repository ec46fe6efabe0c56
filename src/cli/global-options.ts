/** The options that all commands share. */
export interface SharedOptions {
  readonly home?: string;
  readonly json?: boolean;
}
