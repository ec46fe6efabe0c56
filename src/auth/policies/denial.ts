import type { DenyReason } from './evaluate.js';

/** A principal and the action that it was denied. */
export interface DeniedAction {
  readonly principal: { readonly arn: string };
  readonly action: string;
}

export interface Denial extends DeniedAction {
  readonly resource: string;
}

/** AWS's access denied message (IAM user guide, "Access denied errors"). */
export const formatDenial = (denial: Denial, reason: DenyReason): string =>
  formatRefusal(denial, `on resource: ${denial.resource}`, reason);

/**
 * Like `formatDenial`, for a resource that is not identified by its ARN, or not mentioned at all.
 */
export const formatRefusal = (denial: DeniedAction, on: string, reason: DenyReason): string =>
  [opening(denial), on, because(reason, denial.action)].filter((part) => part !== '').join(' ');

/** The message that does not reveal to other accounts whether a resource exists. */
export const formatUndisclosedDenial = (denial: DeniedAction, on = 'on this resource'): string =>
  `${opening(denial)} ${on} because the resource does not exist in this Region, no ` +
  'resource-based policies allow access, or a resource-based policy explicitly denies access';

const opening = ({ principal, action }: DeniedAction): string =>
  `User: ${principal.arn} is not authorized to perform: ${action}`;

function because({ kind, policy }: DenyReason, action: string): string {
  if (kind === 'implicit-deny') return `because no ${policy} allows the ${action} action`;
  return `with an explicit deny in ${policy === 'identity-based policy' ? 'an' : 'a'} ${policy}`;
}
