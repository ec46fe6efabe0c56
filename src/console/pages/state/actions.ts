import { signal, type ReadonlySignal } from '@preact/signals';
import type {
  ConsoleAction,
  ConsoleRequest,
  ConsoleResults,
} from '../../../protocol/console/api.js';
import type { Exact } from '../../../protocol/schema.js';
import { ApiError, call } from './api.js';
import { refreshQueries } from './query.js';
import { countNavigations } from './route.js';

/** What a button does, and the shell command that does the same. */
export interface Action<T = unknown> {
  readonly command: string;
  readonly run: () => Promise<T>;
}

/** An action that the daemon runs by itself, so that `inOrder` can join it with others. */
export interface Request<T = unknown> extends Action<T> {
  readonly steps: readonly { readonly action: string; readonly params: unknown }[];
}

export const defineAction = <A extends ConsoleAction, P extends ConsoleRequest<A>>(
  command: string,
  action: A,
  params: Exact<P, ConsoleRequest<A>>,
): Request<ConsoleResults[A]> => ({
  command,
  steps: [{ action, params }],
  run: () => call<A, P>(action, params),
});

/** Runs requests one after another, and stops at the first that fails. */
export function inOrder(...requests: readonly Request[]): Request {
  const commands = requests.map(({ command }) => command).filter(Boolean);
  const steps = requests.flatMap((request) => request.steps);
  return { ...defineAction(commands.join(' &&\n'), 'InOrder', { steps }), steps };
}

/** A field's label, and a message to show there in place of the daemon's. */
type Blame = readonly [label: string, message?: string];

/**
 * Shows an action's errors beside the fields that have caused them.
 * @param fields by the error's code
 */
export const blameFields = <T>(
  action: Action<T>,
  fields: Readonly<Record<string, Blame>>,
): Action<T> => ({
  ...action,
  run: () =>
    action.run().catch((error: ApiError) => {
      const [label, message = error.message] = fields[error.code] ?? [];
      throw label === undefined ? error : new ApiError(error.code, message, label);
    }),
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

/** Takes back the bar's "Done" if it is about an action, or steps that end with it. */
export function markFailed({ command }: Action): void {
  const shown = shownCommand.peek();
  if (shown?.phase !== 'done' || !shown.command.endsWith(command)) return;
  shownCommand.value = { ...shown, phase: 'failed' };
}

/** Runs an action, and reports its progress in the command bar. */
export async function perform<T>(
  { command, run }: Action<T>,
  onDone?: (result: T) => void,
  form?: FormPresence,
): Promise<void> {
  const navigations = countNavigations();
  failure.value = undefined;
  shownCommand.value = { command, phase: 'running' };
  try {
    const result = await run();
    shownCommand.value = { command, phase: 'done' };
    if (countNavigations() === navigations) onDone?.(result);
  } catch (error) {
    shownCommand.value = { command, phase: 'failed' };
    const { code, message, field } = error as ApiError;
    const hasLeft = countNavigations() !== navigations;
    failure.value = { error: new ApiError(code, message, hasLeft ? undefined : field), form };
  }
  refreshQueries();
}
