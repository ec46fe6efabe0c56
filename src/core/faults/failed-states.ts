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

interface Descriptions {
  readonly Clusters?: readonly { readonly Hsms?: readonly { readonly State?: string }[] }[];
  readonly CustomKeyStores?: readonly { readonly ConnectionState?: string }[];
}

/** Whether an answer has the state in which an operation fails, and not only one on the way. */
export function showsFailedState(operation: string, answer: Descriptions): boolean {
  const { Clusters = [], CustomKeyStores = [] } = answer;
  const states = [
    ...Clusters.flatMap(({ Hsms = [] }) => Hsms.map(({ State }) => State)),
    ...CustomKeyStores.map(({ ConnectionState }) => ConnectionState),
  ];
  const failed = findFailedState(operation);
  return failed !== undefined && states.includes(failed);
}

/** AWS's `StateMessage` for such an HSM. */
export const FAILED_CREATION = 'HSM creation failed. Please delete this HSM and try again.';
