import { LIMITS } from '../../core/limits.js';
import { action, returns } from '../action.js';
import { flag, int, object, optional, orElse, text } from '../schema.js';

/** The operator's actions behind `keyspan console` and `keyspan load`. */
export const CONSOLE_ACTIONS = {
  /** without an address or a port, a console that is open stays where it is */
  ConsoleOpen: action(
    object({
      bind: optional(text({ max: 64 })),
      port: optional(int({ min: 0, max: 65_535 })),
      withTicket: optional(flag),
    }),
    returns<ConsoleLinks>(),
  ),
  /** stops listening, and invalidates the secret */
  ConsoleClose: action(object({}), returns()),
  /** replaces any load that is running */
  LoadStart: action(
    object({
      /** requests per second */
      rate: orElse(int({ min: 1, max: LIMITS.load_rate_max_per_s }), 30),
      seconds: orElse(int({ min: 1, max: LIMITS.load_duration_max_s }), 600),
      /** encrypts with this key; without it, the requests are GenerateRandom */
      key: optional(text({ max: 2_048 })),
    }),
    returns<LoadStatus>(),
    { console: 'button' },
  ),
  LoadStop: action(
    object({}),
    // without `load` if none was running
    returns<{ readonly load?: LoadStatus | undefined }>(),
    { console: 'button' },
  ),
};

export interface ConsoleLinks {
  /** has the secret in its fragment */
  readonly url: string;
  /** only with `withTicket`: signs in one tab, and may be passed on a command line */
  readonly ticketUrl?: string;
}

export interface LoadStatus {
  readonly action: 'Encrypt' | 'GenerateRandom';
  readonly key?: string | undefined;
  /** the cluster that serves it */
  readonly cluster?: string | undefined;
  readonly rate: number;
  readonly seconds: number;
  readonly succeeded: number;
  readonly failed: number;
}
