import { signal, type ReadonlySignal } from '@preact/signals';
import type {
  ConsoleAction,
  ConsoleRequest,
  ConsoleResults,
} from '../../../protocol/console/api.js';
import type { Exact } from '../../../protocol/schema.js';
import { ApiError, call } from './api.js';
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

/**
 * Makes a validation error name a form's field, and not the request's parameter.
 * @param fields by the parameter's path
 */
export const nameFields =
  (fields: Readonly<Record<string, string>>) =>
  (error: ApiError): never => {
    const [start = '', path = ''] = /^\w+: (\S+)/.exec(error.message) ?? [];
    const field = error.code === 'ValidationException' && fields[path];
    throw field ? new ApiError(error.code, field + error.message.slice(start.length)) : error;
  };

/** Long enough for AWS's slowest step, under `--time-scale 1`. */
const PATIENCE_MS = 1_800_000;
const POLL_MS = { first: 100, max: 5_000 };

/**
 * Polls until `find` returns something.
 * @param what completes "waiting for"
 */
export async function waitFor<T>(
  what: string,
  find: () => Promise<T | undefined | false>,
): Promise<T> {
  const start = performance.now();
  for (let waited = 0; waited < PATIENCE_MS; waited = performance.now() - start) {
    const found = await find();
    if (found) return found;
    const pause = Math.min(POLL_MS.first + waited / 4, POLL_MS.max);
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
  throw new ApiError('KeyspanDeadlineExceeded', `Gave up waiting for ${what}.`);
}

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
