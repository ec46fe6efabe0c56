// The parts of a conditional commit (src/ARCHITECTURE.md, "Promises"). These types are in core
// because a vault returns a part that its caller adds to, so that a single commit makes an HSM key
// live and stores the KMS key that refers to it.

/** A precondition: the key still has this mod-revision, or is still absent (`null`). */
export interface Compare {
  readonly key: string;
  readonly modRevision: number | null;
  /**
   * A further condition, on what only this process knows. The store evaluates it once, when it is
   * given the commit, and fails with StoreConflict if it is false.
   */
  readonly onlyIf?: () => boolean;
}

/** A new value for a key; with `lease` it is deleted when that store session ends. */
export interface Put {
  readonly op: 'put';
  readonly key: string;
  readonly value: Uint8Array;
  readonly lease?: string;
}

export interface Delete {
  readonly op: 'delete';
  readonly key: string;
}

export type Write = Put | Delete;

/** If all compares hold, all writes are applied; otherwise none are. */
export interface CommitPart {
  readonly compares: readonly Compare[];
  readonly writes: readonly Write[];
  /**
   * Skips the store's check of the commit's size, for a change that cannot be divided. etcd still
   * enforces its own limits, which leave room for only one more write.
   */
  readonly isBulk?: boolean;
  /**
   * The writer's right to commit, such as the leader's entry. If it does not hold, the commit fails
   * with StoreFenced, which nobody retries.
   */
  readonly fence?: Compare;
}

/** The result has no fence: add one to the whole commit. */
export function joinParts(...parts: readonly CommitPart[]): CommitPart {
  return {
    compares: parts.flatMap((part) => part.compares),
    writes: parts.flatMap((part) => part.writes),
    ...(parts.some((part) => part.isBulk) && { isBulk: true }),
  };
}
