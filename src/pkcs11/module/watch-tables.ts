// The generated constants and tables of the module in SoftHSM2's place.
import { UNSCALED_LIMITS as LIMITS } from '../../core/limits.js';
import { callNamed, MANAGEMENT, P11_CALLS, type P11CallName } from '../../protocol/p11/calls.js';
import { RELAYED_CALLS } from '../../protocol/p11/relayed-calls.js';
import * as watch from '../../protocol/p11/watch.js';

const { WATCH, MESSAGE, RECORD, LOSES, DIRECTORY } = watch;

export const WATCH_CONSTANTS: Readonly<Record<string, string | number>> = {
  WATCH_VERSION: watch.WATCH_VERSION,
  WATCH_SECRET_CHARS: watch.WATCH_SECRET_CHARS,
  WATCH_SECRET_FILE: JSON.stringify(watch.WATCH_SECRET_FILE),
  WATCH_ASKED_WORDS: watch.WATCH_ASKED_WORDS,
  WATCH_WAIT_MS: LIMITS.watch_wait_ms,
  WATCH_HIDDEN_MAX: LIMITS.watch_hidden_objects_max,
  WATCHED_ATTRIBUTES: watch.WATCHED_ATTRIBUTES.join(', '),
  ...Object.fromEntries(
    Object.entries({ WATCH, MESSAGE, RECORD, LOSES, DIRECTORY }).flatMap(([prefix, constants]) =>
      Object.entries(constants).map(([name, value]) => [`${prefix}_${name}`, value]),
    ),
  ),
};

function formatCall(name: P11CallName): string {
  const { id, requestFields } = callNamed(name);
  // a token has as many letters as it has parameters
  const findParameter = (at: number): number =>
    requestFields.slice(0, at).reduce((sum, { token }) => sum + token.length, 0);
  const positions = RELAYED_CALLS[name]?.objects ?? [];
  const objects = positions.reduce((bits, at) => bits | (1 << findParameter(at)), 0);
  return `  [${id}] = {${objects}, ${MANAGEMENT.has(name) || watch.SESSION_CHANGES.has(name)}},`;
}

export const watchTable = (): string[] => [
  'const struct watched_format WATCH_CALLS[] = {',
  ...(Object.keys(P11_CALLS) as P11CallName[]).map(formatCall),
  '};\n',
];
