import type { Events } from '../audit/events.js';
import { KeyspanError } from '../core/errors.js';
import type { ClockEffects, ClockStatus } from '../protocol/clock-status.js';
import { digestLosses } from './clock-losses.js';
import type { OperatorHandlers } from './server.js';

/** The simulated clock, which the operator can move. */
export interface AdjustableClock {
  status(): ClockStatus;
  /** @throws KeyspanError KeyspanRefused */
  advance(by: { byMs: number; force: boolean }): Promise<ClockStatus>;
  /** @throws KeyspanError KeyspanRefused */
  reset(how: { force: boolean }): Promise<ClockStatus>;
}

const refuse = (reason: string): KeyspanError =>
  new KeyspanError('KeyspanRefused', `The clock was not moved, because ${reason}. Try again.`);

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
  watchLosses?: () => (aheadMs?: number) => Promise<ClockEffects>,
) {
  /** Time goes on while the console's question is open, and so do other clients. */
  async function requireUnchanged(
    { offsetMs, digest }: { readonly offsetMs: number; readonly digest: string },
    aheadMs: number,
  ): Promise<void> {
    const effects = (await watchLosses?.()(Math.max(0, aheadMs))) ?? {};
    if (clock.status().offsetMs !== offsetMs) throw refuse('someone else has just moved it');
    if (digestLosses(effects) !== digest) throw refuse('what it would destroy has just changed');
  }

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
    ClockAdvance: async ({ previewed, ...by }) => {
      if (previewed) await requireUnchanged(previewed, by.byMs);
      return move(() => clock.advance(by), { action: 'clock advance', target: `${by.byMs} ms` });
    },
    ClockReset: async ({ previewed, ...how }) => {
      if (previewed) await requireUnchanged(previewed, -previewed.offsetMs);
      return move(() => clock.reset(how), { action: 'clock reset' });
    },
  } satisfies Partial<OperatorHandlers>;
}
