import { ckrName } from '../../../src/core/pkcs11.js';
import { P11Error } from '../pkcs11/p11-connection.js';
import type { HoldingDaemon } from './holding-daemon.js';

/** A daemon with things for operations to compete for, and with clients that never retry. */
export interface Scene {
  readonly daemon: HoldingDaemon;
  /** Returns to the first state. */
  reset(): Promise<void>;
  /** Describes the state, without anything that differs between equal trials, such as ids. */
  observe(): Promise<object>;
}

/** The place of an operation in its pair. An operation that is paired with itself has both. */
export type Place = 0 | 1;

/** One request. Its result is compared with its results in the serial orders. */
export type Step<S> = (scene: S, place: Place) => Promise<unknown>;

/** What one client does. */
export interface Operation<S> {
  readonly name: string;
  /** usually one. The other operation may take effect between two of them */
  readonly steps: readonly Step<S>[];
  /** the product's operations that it stands for, as `product-operations.ts` names them */
  readonly actions?: readonly string[];
  readonly isReadOnly?: true;
  /** any other operation must succeed when it runs alone, or it would test nothing */
  readonly isRefusedAlone?: true;
  /** whether the daemon goes on with the work after it has answered */
  readonly continues?: true;
  /**
   * the documented errors that it may get only because another operation is under way. It must then
   * have changed nothing
   */
  readonly conflicts?: readonly string[];
}

/** Operations that touch the same thing. */
export interface Table<S> {
  readonly name: string;
  /** changes the scene's first state into the one in which the operations start */
  readonly prepare?: (scene: S) => Promise<unknown>;
  /** describes a part of the state that only this table changes */
  readonly observe?: (scene: S) => Promise<unknown>;
  readonly operations: readonly Operation<S>[];
  /** further operations, which are paired only with those above, because other tables have them */
  readonly against?: readonly Operation<S>[];
  /** pairs that have found a bug, each with the point at which its first operation was held */
  readonly regressions?: readonly (readonly [Operation<S>, Operation<S>, point: string])[];
}

export type Traits = Pick<Operation<unknown>, 'actions' | 'continues' | 'conflicts'>;

/** An operation of one request, of whose result only success or the error's code matters. */
export function change<S>(name: string, run: Step<S>, traits: Traits = {}): Operation<S> {
  const step = async (scene: S, place: Place): Promise<void> => {
    await run(scene, place);
  };
  return { name, steps: [step], ...traits };
}

/** An operation that changes nothing, and whose result is compared. */
export function read<S>(name: string, run: Step<S>, traits: Traits = {}): Operation<S> {
  return { name, steps: [run], isReadOnly: true, ...traits };
}

/** An operation in a table whose first state refuses it. */
export const refusedAlone = <S>(operation: Operation<S>): Operation<S> => ({
  ...operation,
  isRefusedAlone: true,
});

/** The operations of one client, one after the other. */
export function sequence<S>(...operations: readonly Operation<S>[]): Operation<S> {
  return {
    name: operations.map(({ name }) => name).join(', then '),
    steps: operations.flatMap(({ steps }) => steps),
    actions: operations.flatMap(({ actions = [] }) => actions),
    conflicts: operations.flatMap(({ conflicts = [] }) => conflicts),
    ...(operations.some(({ continues }) => continues) && { continues: true }),
  };
}

export type Result = { readonly value?: unknown; readonly error?: string };

/** @throws an error that no endpoint has sent, such as a test's own mistake */
export async function capture(request: Promise<unknown>): Promise<Result> {
  try {
    return { value: await request };
  } catch (error) {
    if (error instanceof P11Error) return { error: ckrName(error.rv) };
    if (error instanceof Error && 'code' in error) return { error: String(error.code) };
    throw error;
  }
}

/** For observations: the request's result, or the code of its error. */
export async function valueOrCode(request: Promise<unknown>): Promise<unknown> {
  const { value, error } = await capture(request);
  return error ?? value;
}
