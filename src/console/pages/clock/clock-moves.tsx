// The ways to move the clock. Each one first finds out what it would destroy.
import { signal } from '@preact/signals';
import { sh } from '../../../core/text/shell-words.js';
import { listLosses, type ClockEffects } from '../../../protocol/clock-status.js';
import type { Question } from '../components/action-button.js';
import { defineAction, type Action } from '../state/actions.js';
import { ApiError, call } from '../state/api.js';
import { countLosses, LossesAhead } from './losses.js';

export const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000 } as const;
export type Unit = keyof typeof UNIT_MS;

/** What the latest move on this page has destroyed. */
export const lastEffects = signal<ClockEffects>();

const UNANSWERED =
  'The daemon did not answer, so the clock may have moved. Check the time before you try again.';

type Previewed = { readonly offsetMs: number; readonly digest: string } | undefined;

/**
 * @param define the daemon refuses the move unless the preview still holds
 * @param question without its question mark
 * @returns the properties of the button or form that makes the move
 */
function defineMove(
  define: (previewed?: Previewed) => Action<ClockEffects>,
  question: string,
  aheadMs: number,
) {
  let previewed: Previewed;
  const confirm = async (): Promise<Question | undefined> => {
    const { offsetMs } = await call('ClockShow', {});
    const { digest, ...effects } = await call('ClockPreview', { byMs: Math.max(0, aheadMs) });
    previewed = { offsetMs, digest };
    if (listLosses(effects).length === 0) return undefined;
    const totals = effects.destroyed ? `, and destroy ${countLosses(effects.destroyed)}` : '';
    return [`${question}${totals}?`, <LossesAhead effects={effects} />];
  };
  const run = (): Promise<ClockEffects> =>
    define(previewed)
      .run()
      .catch((error: ApiError) => {
        throw error.code === 'KeyspanConnection' ? new ApiError(error.code, UNANSWERED) : error;
      });
  return {
    action: { command: define().command, run },
    confirm,
    onStart: () => void (lastEffects.value = undefined),
    onDone: (effects: ClockEffects) => void (lastEffects.value = effects),
  };
}

export function advance(count: number, unit: Unit, question: string) {
  const byMs = count * UNIT_MS[unit];
  const command = sh`keyspan clock advance ${count}${unit}`;
  const define = (previewed: Previewed) =>
    defineAction(command, 'ClockAdvance', { byMs, previewed });
  return defineMove(define, question, byMs);
}

/** A clock that is behind the machine's moves forward. */
export function reset(offsetMs: number) {
  const define = (previewed: Previewed) =>
    defineAction('keyspan clock reset --force', 'ClockReset', { force: true, previewed });
  return defineMove(define, "Reset the clock to the machine's time", -offsetMs);
}
