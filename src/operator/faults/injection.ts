import {
  DroppedResponse,
  InjectedError,
  type ApplicationAction,
} from '../../core/faults/application-faults.js';
import { pause } from '../../core/deadline.js';
import type { FaultRule } from '../../core/faults/fault-rules.js';

/** What happens to one call. */
export interface Injection {
  /** `fault 3`, or `the drill` */
  readonly origin: string;
  readonly when: FaultRule['when'];
  /** `disturb` does something to an HSM, and lets the call go on */
  readonly action:
    | ApplicationAction
    | { readonly do: 'disturb'; readonly what: string; readonly run: () => Promise<void> };
}

export function describeEffect({ action, when }: Injection): string {
  switch (action.do) {
    case 'delay':
      return `a delay of ${action.ms} ms ${when} the call`;
    case 'error':
      return `${action.code} ${when} the call`;
    case 'drop':
      return `no response ${when} the call`;
    case 'disturb':
      return action.what;
  }
}

/** Runs a call with its fault. A fault after the call strikes even if the call has failed. */
export async function inject<T>(injection: Injection, work: () => T | Promise<T>): Promise<T> {
  if (injection.when === 'before') {
    await strike(injection);
    return await work();
  }
  try {
    return await work();
  } finally {
    await strike(injection);
  }
}

async function strike(injection: Injection): Promise<void> {
  const { action } = injection;
  if (action.do === 'error') throw new InjectedError(action.code, injection);
  if (action.do === 'drop') throw new DroppedResponse();
  await (action.do === 'delay' ? pause(action.ms) : action.run());
}
