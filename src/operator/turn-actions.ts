import { deadlineIn, hasPassed, pause, type Deadline } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { CommandTurn } from '../protocol/keyspan/turn-actions.js';
import type { OperatorHandlers, OperatorServer } from './server.js';

/** The leader's list of turns. Each one expires, because its command's machine may fail. */
export function turnHandlers(): Pick<OperatorHandlers, 'TurnTake' | 'TurnEnd' | 'TurnList'> {
  const turns = new Map<string, CommandTurn & { readonly expiry: Deadline }>();
  const listCurrent = (): CommandTurn[] => {
    for (const { id, expiry } of turns.values()) if (hasPassed(expiry)) turns.delete(id);
    return [...turns.values()];
  };
  return {
    TurnTake: async (turn) => {
      const wanted = new Set(turn.subjects);
      const others = listCurrent().filter(({ id }) => id !== turn.id);
      const rival = others.find(({ subjects }) => subjects.some((subject) => wanted.has(subject)));
      if (rival) return { heldBy: rival.holder };
      if (others.length >= LIMITS.turns_max) throw new KeyspanError('ThrottlingException');
      turns.set(turn.id, { ...turn, expiry: deadlineIn(LIMITS.turn_lease_ms) });
      return {};
    },
    TurnEnd: async ({ id }) => {
      turns.delete(id);
      return {};
    },
    TurnList: async () => ({ subjects: listCurrent().flatMap(({ subjects }) => subjects) }),
  };
}

/**
 * Runs on the command's own machine, where the connection shows whether the command is alive. So a
 * killed command loses its turn at once, and a slow or suspended one keeps it.
 * @param ending aborted when the daemon stops, which waits for open requests
 */
export const keepingHandlers = (
  operator: Pick<OperatorServer, 'run'>,
  ending: AbortSignal,
): Pick<OperatorHandlers, 'TurnKeep'> => ({
  TurnKeep: async (turn, _sender, closed = AbortSignal.abort()) => {
    const over = AbortSignal.any([closed, ending]);
    while (!over.aborted) {
      // if there is no leader now, a later renewal tells the next one about the turn
      await operator.run('TurnTake', turn).catch(() => undefined);
      await pause(LIMITS.turn_renewal_ms, over);
    }
    await operator.run('TurnEnd', { id: turn.id });
    return {};
  },
});
