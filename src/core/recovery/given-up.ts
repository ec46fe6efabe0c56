/**
 * Whether the owner of a KMS key has given it up, by scheduling its deletion. A review advises
 * deleting HSMs despite such a key, so the daemon must go by the same rule.
 * @param state the key's `KeyState`
 */
export const isGivenUp = (state: string | undefined): boolean =>
  state === 'PendingDeletion' || state === 'PendingReplicaDeletion';
