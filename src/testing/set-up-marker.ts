// Tells a drill when a worker runs a fixture or a hook, whose changes no failure is to hit.
import { isKeyspanError } from '../core/errors.js';
import { findHome } from '../home/find-home.js';
import { callOperator } from '../installation/operator-client.js';
import { isInDrill } from '../installation/role-variables.js';
import type { Phase, Worker } from '../protocol/keyspan/test-actions.js';

export type SetUpMarker = (phase: Phase) => Promise<void>;

/** @returns undefined outside a drill, where the tests need not spend time on it */
export function createSetUpMarker(root: string, { pid, thread }: Worker): SetUpMarker | undefined {
  if (!isInDrill()) return undefined;
  const home = findHome(root);
  return async (phase) => {
    try {
      await callOperator(home, 'TestPhase', { pid, thread, phase });
    } catch (error) {
      // a tear-down may have stopped the installation
      if (!isKeyspanError(error, 'KeyspanNotRunning')) throw error;
    }
  };
}
