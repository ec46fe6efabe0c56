/** Explains why applications do not see a cluster's tokens, and how to reach them. */
export const describeHiddenTokens = (labels: readonly string[]): string =>
  `Applications will not see this cluster's tokens (${labels.join(', ')}). They see only those ` +
  'of the default cluster, or else of the first active one, and only in the softhsm profile. ' +
  'To use these tokens, restore the backup in a new home that you always start with ' +
  '`keyspan up --no-cluster --pkcs11-profile softhsm`.';
