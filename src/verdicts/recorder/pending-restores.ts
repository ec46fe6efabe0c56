import { KeyspanError } from '../../core/errors.js';
import { isRunning, type ProcessIdentity } from '../../core/processes/process-identity.js';
import type { ChangeKind } from '../../operator/snapshots/restore-guard.js';
import type { UndoStep } from '../../protocol/keyspan/test-actions.js';

/** A kit's test runs in one process, and is ended by another. Either may die alone. */
interface TestProcesses {
  readonly worker: ProcessIdentity;
  readonly owner: ProcessIdentity;
}

interface PendingRestore extends TestProcesses {
  readonly snapshot: string;
  /** the changes after which the worker was not seen alive */
  readonly lateChanges: Set<ChangeKind>;
  /** whether another process has taken over the test */
  isInherited: boolean;
}

/** The snapshots that running tests will restore, and whether that is safe once a worker dies. */
export class PendingRestores {
  /** the first snapshot of each test, by the test's id and oldest first */
  readonly #pending = new Map<number, PendingRestore>();

  get isAnyInherited(): boolean {
    return [...this.#pending.values()].some(({ isInherited }) => isInherited);
  }

  noteSteps(test: number, { worker, owner }: TestProcesses, steps: readonly UndoStep[]): void {
    const snapshot = steps.find((step) => step.restoreSnapshot)?.restoreSnapshot;
    if (snapshot === undefined || this.#pending.has(test)) return;
    this.#pending.set(test, {
      snapshot,
      worker,
      owner,
      lateChanges: new Set(),
      isInherited: false,
    });
  }

  /** If one of a test's processes is dead, the change may be someone else's, and counts as late. */
  noteChange(kind: ChangeKind): void {
    for (const { worker, owner, lateChanges } of this.#pending.values()) {
      if (!lateChanges.has(kind) && ![worker, owner].every(isRunning)) lateChanges.add(kind);
    }
  }

  /**
   * Returns the steps that another worker must take for a dead test. Only the worker's oldest
   * snapshot is restored: it covers the newer ones, whose restores would count as changes.
   */
  handOver(test: number, steps: readonly UndoStep[]): readonly UndoStep[] {
    const own = this.#pending.get(test);
    if (!own) return steps;
    own.isInherited = true;
    const oldest = [...this.#pending.values()].find(({ owner }) => owner.pid === own.owner.pid);
    return steps.filter(({ restoreSnapshot: id }) => id === undefined || id === oldest?.snapshot);
  }

  /** @throws KeyspanError KeyspanRefused if a dead test's snapshot would undo later changes */
  requireRestorable(id: string): void {
    const found = [...this.#pending.values()].find(({ snapshot }) => snapshot === id);
    if (!found?.isInherited || found.lateChanges.size === 0) return;
    const message = 'Its snapshot was not restored, because that might undo changes made since.';
    throw new KeyspanError('KeyspanRefused', message);
  }

  forget(test: number): void {
    this.#pending.delete(test);
  }
}
