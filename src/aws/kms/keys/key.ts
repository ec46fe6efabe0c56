import { KeyspanError } from '../../../core/errors.js';
import type { ErrorDetail } from '../../../core/errors/detail.js';
import type { KeyState, KeyUsage, Origin } from '../../../protocol/aws/kms-fields.js';
import { requireAlgorithm, type SpecAndUsage } from '../formats/key-spec.js';
import type { ActionRules, KmsRequest, StateGroup } from '../requests/request.js';

const CREATING = { Creating: 'is creating.' } as const;
const UPDATING = { Updating: 'is updating.' } as const;
const DISABLED = { Disabled: 'is disabled.' } as const;
const IMPORT = { PendingImport: 'is pending import.' } as const;
const DELETION = {
  PendingDeletion: 'is pending deletion.',
  PendingReplicaDeletion: 'is pending replica deletion.',
} as const;
const NOT_PENDING = 'is not pending deletion.';

/**
 * AWS's table of key states. For each group of actions, it has the error message of each state that
 * rejects the group. States that are not listed allow it.
 */
const REFUSALS: Readonly<Record<StateGroup, Partial<Record<KeyState, string>>>> = {
  any: {},
  use: { ...CREATING, ...DISABLED, ...DELETION, ...IMPORT, Unavailable: 'is unavailable.' },
  switch: { ...CREATING, ...DELETION, ...IMPORT, ...UPDATING },
  attach: DELETION,
  delete: { ...DELETION, ...UPDATING },
  grant: { ...CREATING, ...DISABLED, ...DELETION, ...IMPORT },
  rotation: { ...CREATING, ...DISABLED, ...DELETION },
  'public-key': { ...CREATING, ...DELETION, ...IMPORT },
  import: { ...CREATING, ...DELETION },
  replicate: { ...CREATING, ...DISABLED, ...DELETION, ...IMPORT, ...UPDATING },
  move: { ...CREATING, ...DISABLED, ...DELETION, ...IMPORT },
  cancel: {
    Creating: NOT_PENDING,
    Enabled: NOT_PENDING,
    Disabled: NOT_PENDING,
    PendingImport: NOT_PENDING,
    Unavailable: NOT_PENDING,
    Updating: NOT_PENDING,
  },
};

interface KeyInState {
  readonly arn: string;
  readonly state: KeyState;
  /** shown instead of `state` */
  readonly transition?: KeyState | undefined;
}

/** @returns AWS's message, if the key's state does not allow such an action */
export function findStateRefusal(key: KeyInState, { states }: ActionRules): string | undefined {
  const refusal = REFUSALS[states][key.transition ?? key.state];
  return refusal && `${key.arn} ${refusal}`;
}

/** @throws DisabledException, KMSInvalidStateException */
export function requireState(key: KeyInState, rules: ActionRules): void {
  const refusal = findStateRefusal(key, rules);
  if (refusal === undefined) return;
  const { states } = rules;
  const state = key.transition ?? key.state;
  const isDisabled = state === 'Disabled' && states !== 'cancel';
  const code = isDisabled ? 'DisabledException' : 'KMSInvalidStateException';
  throw new KeyspanError(code, refusal, {
    detail: describeRefusal(key.arn, state, states),
  });
}

function describeRefusal(arn: string, state: KeyState, group: StateGroup): ErrorDetail | undefined {
  if (group === 'cancel' || state === 'PendingDeletion') return { kind: 'pending-deletion' };
  return state === 'Unavailable' ? { kind: 'unusable-key', scope: 'key', arn } : undefined;
}

/** @throws UnsupportedOperationException */
export function requireOrigin(
  { arn, origin }: { readonly arn: string; readonly origin: Origin },
  ...allowed: readonly Origin[]
): void {
  if (allowed.includes(origin)) return;
  const message = `${arn} origin is ${origin} which is not valid for this operation.`;
  throw new KeyspanError('UnsupportedOperationException', message);
}

/**
 * Checks usage, state and algorithm, in AWS's order.
 * @throws the errors of `requireState`; InvalidKeyUsageException
 */
export function requireUse(
  key: KeyInState & SpecAndUsage,
  { action, rules }: Pick<KmsRequest, 'action' | 'rules'>,
  usage: KeyUsage,
  algorithm: string,
): void {
  requireUsage(key, usage, action);
  requireState(key, rules);
  requireAlgorithm(key, algorithm);
}

/** @throws InvalidKeyUsageException */
export function requireUsage(
  key: { readonly arn: string; readonly usage: KeyUsage },
  usage: KeyUsage,
  action: string,
): void {
  if (key.usage === usage) return;
  const message = `${key.arn} key usage is ${key.usage} which is not valid for ${action}.`;
  throw new KeyspanError('InvalidKeyUsageException', message);
}
