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
  WATCH_CALL_IDS: watch.WATCH_CALL_IDS,
  WATCH_WAIT_MS: LIMITS.watch_wait_ms,
  WATCH_HIDDEN_MAX: LIMITS.watch_hidden_objects_max,
  WATCHED_ATTRIBUTES: watch.WATCHED_ATTRIBUTES.join(', '),
  ...Object.fromEntries(
    Object.entries({ WATCH, MESSAGE, RECORD, LOSES, DIRECTORY }).flatMap(([prefix, constants]) =>
      Object.entries(constants).map(([name, value]) => [`${prefix}_${name}`, value]),
    ),
  ),
};

/** Parameters of a C function, by position. */
interface Handles {
  readonly used: readonly number[];
  readonly created?: readonly number[];
}

/** The functions of 3.x that have object handles. `RELAYED_CALLS` describes those of 2.40. */
const NEWER_CALLS: { readonly [N in P11CallName]?: Handles } = {
  C_MessageEncryptInit: { used: [2] },
  C_MessageDecryptInit: { used: [2] },
  C_MessageSignInit: { used: [2] },
  C_MessageVerifyInit: { used: [2] },
  C_VerifySignatureInit: { used: [2] },
  C_EncapsulateKey: { used: [2], created: [7] },
  C_DecapsulateKey: { used: [2], created: [7] },
  C_WrapKeyAuthenticated: { used: [2, 3] },
  C_UnwrapKeyAuthenticated: { used: [2], created: [9] },
};

function findHandles(name: P11CallName): Handles {
  const { request, requestFields, reply } = callNamed(name);
  const { objects = [], effect } = RELAYED_CALLS[name] ?? {};
  // a token has as many letters as it has parameters
  const findParameter = (at: number): number =>
    requestFields.slice(0, at).reduce((sum, { token }) => sum + token.length, 0);
  const created = effect === 'create' ? reply.fields.map((_, i) => request.length + i) : [];
  return { used: objects.map(findParameter), created };
}

const toBits = (positions: readonly number[]): number =>
  positions.reduce((bits, at) => bits | (1 << at), 0);

function formatCall(name: P11CallName): string {
  const { used, created = [] } = NEWER_CALLS[name] ?? findHandles(name);
  const isAlwaysSent = MANAGEMENT.has(name) || watch.SESSION_CHANGES.has(name);
  return `  [${P11_CALLS[name].id}] = {${toBits(used)}, ${toBits(created)}, ${isAlwaysSent}},`;
}

export const watchTable = (): string[] => [
  'const struct watched_format WATCH_CALLS[WATCH_CALL_IDS] = {',
  ...(Object.keys(P11_CALLS) as P11CallName[]).map(formatCall),
  '};\n',
];
