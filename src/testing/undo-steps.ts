// Undoes a test's disturbances, for the test itself or after its worker has died.
import type { Home } from '../core/home-paths.js';
import { line } from '../core/text/printable-text.js';
import { removeCertificateFolders } from '../home/certificate-folders.js';
import { callLongRunning, callOperator } from '../installation/operator-client.js';
import type { Orphan, UndoStep } from '../protocol/keyspan/test-actions.js';
import { listRestoreWarnings } from '../terminal/restore-warnings.js';
import { startHsms } from './test-hsm.js';

/** A fault, or an HSM that is down, would make the other steps fail. */
const rank = (step: UndoStep = {}): number => (step.clearFaults ? 0 : step.startHsms ? 1 : 2);

/** Sorts what must be undone: faults, then HSMs, and then the rest with the newest first. */
export const orderUndo = <T>(all: readonly T[], getStep: (undo: T) => UndoStep | undefined): T[] =>
  all.toReversed().sort((a, b) => rank(getStep(a)) - rank(getStep(b)));

/**
 * @param test the id of the test that the step belongs to
 * @returns warnings about what could not be undone
 */
export async function takeStep(home: Home, test: number, step: UndoStep): Promise<string[]> {
  const { clockOffsetMs, restoreSnapshot, deleteSnapshot } = step;
  if (step.clearFaults) await callOperator(home, 'FaultClear', { test });
  if (step.removeCertificates) removeCertificateFolders(home, step.removeCertificates);
  if (step.startHsms) await startHsms(home, step.startHsms);
  if (clockOffsetMs !== undefined) await setClockOffset(home, clockOffsetMs);
  const restored =
    restoreSnapshot && (await callLongRunning(home, 'SnapshotRestore', { id: restoreSnapshot }));
  if (deleteSnapshot) await deleteUnlessGone(home, deleteSnapshot);
  return restored ? listRestoreWarnings(restored) : [];
}

/**
 * Undoes and ends a test whose worker has died.
 * @returns a warning for each step that was unsafe or has failed. Neither fails the caller's test
 */
export async function endOrphan(home: Home, orphan: Orphan): Promise<string[]> {
  const warnings = await undoOrphan(home, orphan);
  await callOperator(home, 'TestEnd', { id: orphan.id });
  return warnings;
}

/**
 * Undoes the tests that a worker has left to this process, if they have a snapshot to restore.
 * Another worker shows the warnings, because nobody reads this process's output any more.
 * @returns the ids of the tests whose steps it has taken. The caller must still end them
 */
export async function undoAbandoned(home: Home): Promise<number[]> {
  const { orphans } = await callOperator(home, 'TestAbandon', { owner: process.pid });
  for (const orphan of orphans) {
    for (const warning of await undoOrphan(home, orphan)) {
      await callOperator(home, 'TestWarn', { warning });
    }
  }
  return orphans.map(({ id }) => id);
}

async function undoOrphan(home: Home, orphan: Orphan): Promise<string[]> {
  const { id, name, steps } = orphan;
  const { ephemeral } = await callOperator(home, 'Status');
  const warnings: string[] = [];
  const warn = (reason: string): void => {
    warnings.push(line`Warning: a worker died during "${name}", and a change remains: ${reason}`);
  };
  for (const step of orderUndo(steps, (same) => same)) {
    // the user of a persistent installation decides what becomes of the snapshot
    if (step.deleteSnapshot && !ephemeral) continue;
    if (step.restoreSnapshot && !ephemeral) {
      warn("Its snapshot was not restored, because that might undo other clients' changes.");
      continue;
    }
    await takeStep(home, id, step).then(
      (more) => warnings.push(...more),
      ({ message }: Error) => warn(message),
    );
  }
  return warnings;
}

async function setClockOffset(home: Home, offsetMs: number): Promise<void> {
  const byMs = offsetMs - (await callOperator(home, 'ClockShow')).offsetMs;
  if (byMs !== 0) await callLongRunning(home, 'ClockAdvance', { byMs, force: true });
}

async function deleteUnlessGone(home: Home, id: string): Promise<void> {
  const { snapshots } = await callOperator(home, 'SnapshotList');
  if (snapshots.some((snapshot) => snapshot.id === id))
    await callOperator(home, 'SnapshotDelete', { id });
}
