/** The state in which each slow operation can end, although its request has succeeded. */
const FAILED_STATES: ReadonlyMap<string, string> = new Map([
  ['cloudhsm:CreateHsm', 'DEGRADED'],
  ['kms:ConnectCustomKeyStore', 'FAILED'],
]);

export const findFailedState = (action: string): string | undefined => FAILED_STATES.get(action);

/** @returns undefined unless a fault's error is the state in which this operation can fail */
export function findInjectedState(
  operation: string,
  action: { readonly do: string; readonly code?: string },
): string | undefined {
  const state = findFailedState(operation);
  return action.code === state ? state : undefined;
}

/** AWS's `StateMessage` for such an HSM. */
export const FAILED_CREATION = 'HSM creation failed. Please delete this HSM and try again.';
