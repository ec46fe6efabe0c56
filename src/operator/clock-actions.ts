import type { Events } from '../audit/events.js';
import type { ClockStatus } from '../protocol/keyspan/operator.js';
import type { OperatorHandlers } from './server.js';

/** The simulated clock, which the operator can move. */
export interface AdjustableClock {
  status(): ClockStatus;
  /** @throws KeyspanError KeyspanRefused */
  advance(by: { byMs: number; force: boolean }): Promise<ClockStatus>;
  /** @throws KeyspanError KeyspanRefused */
  reset(how: { force: boolean }): Promise<ClockStatus>;
}

/**
 * The operator's actions on the simulated clock.
 * @param settled waits until the jobs that are due at the new time have run, so that the operator
 * sees their effects
 */
export function clockHandlers(
  clock: AdjustableClock,
  events: Events,
  settled: () => Promise<void>,
) {
  return {
    ClockShow: async () => clock.status(),
    ClockAdvance: async (by) => {
      const status = await clock.advance(by);
      events.operatorEvent({ action: 'clock advance', target: `${by.byMs} ms` });
      await settled();
      return status;
    },
    ClockReset: async (how) => {
      const status = await clock.reset(how);
      events.operatorEvent({ action: 'clock reset' });
      await settled();
      return status;
    },
  } satisfies Partial<OperatorHandlers>;
}
