import type { Events } from '../audit/events.js';
import type { ClockEffects, ClockStatus } from '../protocol/clock-status.js';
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
 * @param watchLosses is called before a move, and its result after it
 */
export function clockHandlers(
  clock: AdjustableClock,
  events: Events,
  settled: () => Promise<void>,
  watchLosses?: () => () => Promise<ClockEffects>,
) {
  async function move(
    change: () => Promise<ClockStatus>,
    event: Parameters<Events['operatorEvent']>[0],
  ): Promise<ClockStatus> {
    const listLosses = watchLosses?.();
    const status = await change();
    events.operatorEvent(event);
    await settled();
    return { ...status, ...(await listLosses?.()) };
  }

  return {
    ClockShow: async () => clock.status(),
    ClockAdvance: (by) =>
      move(() => clock.advance(by), { action: 'clock advance', target: `${by.byMs} ms` }),
    ClockReset: (how) => move(() => clock.reset(how), { action: 'clock reset' }),
  } satisfies Partial<OperatorHandlers>;
}
