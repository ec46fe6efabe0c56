// A request about grants may name a user, a role or a role's session by its unique id.
import type { Identities } from '../../../auth/policies/identities.js';
import { parsePrincipal } from '../../../auth/principal.js';
import { formatArn, lastPart } from '../../../core/arn.js';

const UNIQUE_ID = /^(?:AIDA[A-Z0-9]+|AROA[A-Z0-9]+(?::[\w+=,.@-]+)?)$/;

export const isUniqueId = (name: string): boolean => UNIQUE_ID.test(name);

/** Returns the ARN for the unique id of an existing principal, and any other name as it is. */
export function resolveUniqueId(identities: Identities, name: string): string {
  if (!isUniqueId(name)) return name;
  const [id = '', session] = name.split(':');
  const arn = identities.findArnById?.(id);
  if (arn === undefined || session === undefined) return arn ?? name;
  const { account } = parsePrincipal(arn);
  return formatArn('sts', '', account, `assumed-role/${lastPart(arn)}/${session}`);
}
