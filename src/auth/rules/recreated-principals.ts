// The rule that a recreated user or role does not inherit its predecessor's access.
import { shortenArn } from '../../core/arn.js';
import { evaluate, type AccessRequest, type Policies } from '../policies/evaluate.js';
import { principalArn, type Identities } from '../policies/identities.js';
import type { PolicyDocument } from '../policies/policy-document.js';
import {
  findOrphanedId,
  findRenamed,
  isRecreated,
  isRenamed,
  resolvePolicy,
  resolvePrincipal,
  type PrincipalIds,
} from '../policies/principal-ids.js';
import type { Principal } from '../principal.js';
import { isEnforced, noteBreach, type RuledRequest } from './enforcement.js';

const rule = 'recreated-principal';

/** Whether principals match by their unique id, as on AWS, and not by their name. */
export const matchesById = (identities: Identities): boolean => isEnforced(identities, rule);

/** The resource policy that decides a caller's requests. */
export function selectPolicy(
  identities: Identities,
  bound: { readonly document: PolicyDocument; readonly principalIds?: PrincipalIds | undefined },
  caller: Principal,
): PolicyDocument {
  const { document, principalIds: ids } = bound;
  if (!ids) return document;
  const hasLostAccess = matchesById(identities) && isRecreated(identities, ids, caller);
  const isOutdated = hasLostAccess || isRenamed(identities, ids, caller);
  return isOutdated ? resolvePolicy(identities, ids, document) : document;
}

/** Whether policies that have allowed a request did so only by a deleted principal's name. */
export function reliesOnPredecessor(
  identities: Identities,
  ids: PrincipalIds | undefined,
  { request, policies }: { readonly request: AccessRequest; readonly policies: Policies },
): boolean {
  const { resource } = policies;
  if (!resource || !isRecreated(identities, ids, request.principal)) return false;
  // `selectPolicy` has already resolved the policy for a renamed user
  if (ids && isRenamed(identities, ids, request.principal)) return false;
  const document = resolvePolicy(identities, ids, resource.document);
  return !evaluate(request, { ...policies, resource: { ...resource, document } }).allowed;
}

/** @param place for example `key policy` */
export function noteRecreated(identities: Identities, request: RuledRequest, place: string): void {
  const { principal } = request.caller;
  const name = shortenArn(principalArn(principal, identities.of(principal)));
  noteBreach(request.call, { rule, subject: `the recreated ${name} relies on an older ${place}` });
}

/** Notes that a caller reads an ARN where AWS would show a unique id. */
export function noteOrphans(
  identities: Identities,
  { call }: RuledRequest,
  ids: PrincipalIds = [],
): void {
  if (matchesById(identities)) return;
  for (const [arn, id] of ids) {
    if (resolvePrincipal(identities, ids, arn) !== id) continue;
    const subject = `reading a policy that is bound to the deleted ${shortenArn(arn)}`;
    noteBreach(call, { rule: 'orphaned-policy', subject });
  }
}

/** Under enforcement, a deleted principal is shown by its unique id, as on AWS. */
export const showPrincipal = (
  identities: Identities,
  ids: PrincipalIds | undefined,
  arn: string,
): string => (matchesById(identities) ? findOrphanedId(identities, ids, arn) : undefined) ?? arn;

const JSON_STRING = /"(?:[^"\\]|\\.)*"/g;
const AWS_PRINCIPALS = new RegExp(
  String.raw`"AWS"\s*:\s*(?:${JSON_STRING.source}|\[(?:[\s,]|${JSON_STRING.source})*\])`,
  'g',
);

/** Updates the renamed and deleted principals in a policy's text. The rest stays as it is. */
export function showPolicy(
  identities: Identities,
  ids: PrincipalIds | undefined,
  text: string,
): string {
  if (!ids) return text;
  const show = (json: string): string => {
    const arn = JSON.parse(json) as string;
    const shown = findRenamed(identities, ids, arn) ?? showPrincipal(identities, ids, arn);
    return shown === arn ? json : JSON.stringify(shown);
  };
  return text.replaceAll(AWS_PRINCIPALS, (element) => element.replaceAll(JSON_STRING, show));
}
