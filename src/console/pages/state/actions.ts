import { signal, type ReadonlySignal } from '@preact/signals';
import type {
  ConsoleAction,
  ConsoleRequest,
  ConsoleResults,
} from '../../../protocol/keyspan/console-api.js';
import type { Exact } from '../../../protocol/schema.js';
import { call, type ApiError } from './api.js';
import { refreshQueries } from './query.js';

/** What a button does, and the shell command that does the same. */
export interface Action<T = unknown> {
  readonly command: string;
  readonly run: () => Promise<T>;
}

export const defineAction = <A extends ConsoleAction, P extends ConsoleRequest<A>>(
  command: string,
  action: A,
  params: Exact<P, ConsoleRequest<A>>,
): Action<ConsoleResults[A]> => ({
  command,
  run: () => call<A, P>(action, params),
});

/** Runs actions one after another, and stops at the first that fails. */
export const inOrder = (...actions: readonly Action[]): Action<void> => ({
  command: actions.map(({ command }) => command).join(' &&\n'),
  run: async () => {
    for (const action of actions) await action.run();
  },
});

/** The command of the button that was last pointed at, focused or pressed. */
export const shownCommand = signal<{
  readonly command: string;
  readonly phase: 'offered' | 'running' | 'done' | 'failed';
}>();

/** The latest failure, until it is dismissed or another action starts. */
export const failure = signal<{
  readonly error: ApiError;
  readonly form?: FormPresence | undefined;
}>();

/** Identifies a form, and tells whether it is still on the page to show its own errors. */
export type FormPresence = ReadonlySignal<boolean>;

export function clearCommandBar(): void {
  shownCommand.value = undefined;
  failure.value = undefined;
}

export function offer({ command }: Action): void {
  if (shownCommand.value?.command !== command) shownCommand.value = { command, phase: 'offered' };
}

/** Runs an action, and reports its progress in the command bar. */
export async function perform<T>(
  { command, run }: Action<T>,
  onDone?: (result: T) => void,
  form?: FormPresence,
): Promise<void> {
  failure.value = undefined;
  shownCommand.value = { command, phase: 'running' };
  try {
    const result = await run();
    shownCommand.value = { command, phase: 'done' };
    onDone?.(result);
  } catch (error) {
    shownCommand.value = { command, phase: 'failed' };
    failure.value = { error: error as ApiError, form };
  }
  refreshQueries();
}
