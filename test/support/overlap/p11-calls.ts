// Builds the operations of PKCS #11 programs, and knows which functions each of them calls.
import type { P11Args, P11CallName } from '../../../src/protocol/p11/calls.js';
import { QueryError } from '../aws/query-client.js';
import { change, type Operation, type Place, type Step, type Table } from './operations.js';
import type { P11Scene, Program } from './p11-scene.js';

export type P11Operation = Operation<P11Scene>;
export type ProgramName = keyof P11Scene['programs'];

/** by step, because a `sequence` keeps only the steps of its parts */
const FUNCTIONS = new WeakMap<Step<P11Scene>, readonly P11CallName[]>();

/** Notes the functions that an operation of one step calls. */
export function calling(functions: readonly P11CallName[], operation: P11Operation): P11Operation {
  FUNCTIONS.set(operation.steps[0], functions);
  return operation;
}

/** Lists the functions that the operations of a table call. */
export const listFunctions = ({ operations, against = [] }: Table<P11Scene>): P11CallName[] =>
  [...operations, ...against]
    .flatMap(({ steps }) => steps)
    .flatMap((step) => FUNCTIONS.get(step) ?? []);

/** Gives the calls of a program that has exited an error code, like any other refusal. */
export async function unlessExited({ client }: Program, calls: Promise<unknown>): Promise<unknown> {
  try {
    return await calls;
  } catch (error) {
    throw client.ended ? new QueryError('exited', 'the program has exited') : error;
  }
}

/** A call in a session that no other operation uses. */
export const inProgram =
  (
    name: ProgramName,
    call: (program: Program, session: number) => Promise<unknown>,
  ): Step<P11Scene> =>
  ({ programs }, place) =>
    unlessExited(programs[name], call(programs[name], programs[name].sessions[place]));

interface Caller {
  readonly scene: P11Scene;
  readonly program: Program;
  /** a session that no other operation uses */
  readonly session: number;
  readonly place: Place;
}

/** An operation that is one call of a function. */
export function call<N extends P11CallName>(
  who: ProgramName,
  name: N,
  toArguments: (caller: Caller) => P11Args<N>,
): P11Operation {
  const step: Step<P11Scene> = (scene, place) => {
    const program = scene.programs[who];
    const args = toArguments({ scene, program, session: program.sessions[place], place });
    return unlessExited(program, program.client.call(name, args));
  };
  return calling([name], change(`${who} calls ${name}`, step));
}
