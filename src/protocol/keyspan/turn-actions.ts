// How commands of several requests take turns (src/ARCHITECTURE.md).
import { LIMITS } from '../../core/limits.js';
import { action, returns } from '../action.js';
import { list, object, text, type Infer } from '../schema.js';

/** chosen at random by the command */
const id = text({ max: 64 });

const turn = object({
  id,
  /** what the command will change. The daemon only compares them */
  subjects: list(text({ max: 64 }), { max: LIMITS.turn_subjects_max }),
  /** the command's process, in words for those who wait */
  holder: text({ max: 512 }),
});
export type CommandTurn = Infer<typeof turn>;

export const TURN_ACTIONS = {
  /** takes or renews a turn, unless another one has any of its subjects */
  TurnTake: action(turn, returns<{ readonly heldBy?: string }>()),
  /** renews a turn until the caller closes the connection, and then ends it */
  TurnKeep: action(turn, returns()),
  TurnEnd: action(object({ id }), returns()),
  /** the subjects of all turns */
  TurnList: action(object({}), returns<{ readonly subjects: readonly string[] }>()),
};
