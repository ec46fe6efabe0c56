// The ways to move the clock. Each one first finds out what it would destroy.
import { signal } from '@preact/signals';
import { sh } from '../../../core/text/shell-words.js';
import type { ClockEffects } from '../../../protocol/clock-status.js';
import type { Question } from '../components/action-button.js';
import { defineAction, type Action } from '../state/actions.js';
import { ApiError, call } from '../state/api.js';
import { listLosses, LossesAhead } from './losses.js';

export const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000 } as const;
export type Unit = keyof typeof UNIT_MS;

/** What the latest move on this page has destroyed. */
export const lastEffects = signal<ClockEffects>();

const UNLISTED =
  'The clock was not moved, because that would now destroy more than was listed. Try again.';
const MOVED = 'The clock was not moved, because someone else has just moved it. Try again.';
const UNANSWERED =
  'The daemon did not answer, so the clock may have moved. Check the time before you try again.';

const readOffset = async (): Promise<number> => (await call('ClockShow', {})).offsetMs;

/** @returns the properties of the button or form that makes the move */
function defineMove(move: Action<ClockEffects>, question: string, aheadMs: number) {
  const preview = () => call('ClockPreview', { byMs: Math.max(0, aheadMs) });
  let listed = new Set<string>();
  let offsetMs: number | undefined;
  const confirm = async (): Promise<Question | undefined> => {
    offsetMs = await readOffset();
    const effects = await preview();
    listed = new Set(listLosses(effects));
    return listed.size > 0 ? [question, <LossesAhead effects={effects} />] : undefined;
  };
  const run = async (): Promise<ClockEffects> => {
    // time goes on while the question is open, and so do other clients
    if ((await readOffset()) !== offsetMs) throw new ApiError('KeyspanRefused', MOVED);
    const isListed = listLosses(await preview()).every((loss) => listed.has(loss));
    if (!isListed) throw new ApiError('KeyspanRefused', UNLISTED);
    return await move.run().catch((error: ApiError) => {
      throw error.code === 'KeyspanConnection' ? new ApiError(error.code, UNANSWERED) : error;
    });
  };
  return {
    action: { command: move.command, run },
    confirm,
    onStart: () => void (lastEffects.value = undefined),
    onDone: (effects: ClockEffects) => void (lastEffects.value = effects),
  };
}

export function advance(count: number, unit: Unit, question: string) {
  const byMs = count * UNIT_MS[unit];
  const move = defineAction(sh`keyspan clock advance ${count}${unit}`, 'ClockAdvance', { byMs });
  return defineMove(move, question, byMs);
}

/** A clock that is behind the machine's moves forward. */
export function reset(offsetMs: number) {
  const move = defineAction('keyspan clock reset --force', 'ClockReset', { force: true });
  return defineMove(move, "Reset the clock to the machine's time?", -offsetMs);
}
