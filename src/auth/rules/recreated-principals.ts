// The rule that a recreated user or role does not inherit its predecessor's access.
import { shortenArn } from '../../core/arn.js';
import type { AwsBreach } from '../../protocol/rules/aws-rules.js';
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
import { isEnforced, noteBreach, noteRefusal, type RuledRequest } from '../enforcement.js';

const rule = 'recreated-principal';

/** Whether principals match by their unique id, as on AWS, and not by their name. */
export const matchesById = (identities: Identities): boolean => isEnforced(identities, rule);

/** A resource policy as it was saved. */
export interface BoundPolicy {
  readonly document: PolicyDocument;
  readonly principalIds?: PrincipalIds | undefined;
}

/** The resource policy that decides a caller's requests. */
export function selectPolicy(
  identities: Identities,
  bound: BoundPolicy,
  caller: Principal,
): PolicyDocument {
  const { document, principalIds: ids } = bound;
  if (!ids) return document;
  const hasLostAccess = matchesById(identities) && isRecreated(identities, ids, caller);
  const isOutdated = hasLostAccess || isRenamed(identities, ids, caller);
  return isOutdated ? resolvePolicy(identities, ids, document) : document;
}

/** Whether policies allow a request by a deleted principal's name, but not by its unique id. */
export function reliesOnPredecessor(
  identities: Identities,
  { document, principalIds: ids }: BoundPolicy,
  { request, policies }: { readonly request: AccessRequest; readonly policies: Policies },
): boolean {
  const { resource } = policies;
  if (!resource || !ids || !isRecreated(identities, ids, request.principal)) return false;
  // `selectPolicy` resolves the policy for a renamed user, whatever is enforced
  if (isRenamed(identities, ids, request.principal)) return false;
  const isAllowedBy = (version: PolicyDocument): boolean =>
    evaluate(request, { ...policies, resource: { ...resource, document: version } }).allowed;
  return isAllowedBy(document) && !isAllowedBy(resolvePolicy(identities, ids, document));
}

/**
 * Records a request that only a predecessor's access allows. If `matchesById`, the caller of this
 * function must deny the request.
 * @param place for example `key policy`
 */
export function noteRecreated(identities: Identities, request: RuledRequest, place: string): void {
  const { principal } = request.caller;
  const name = shortenArn(principalArn(principal, identities.of(principal)));
  const note = matchesById(identities) ? noteRefusal : noteBreach;
  note(request.call, { rule, subject: `the recreated ${name} relies on an older ${place}` });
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

/** If the rule is enforced, a deleted principal is shown by its unique id, as on AWS. */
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

export const describeDeleted = (arn: string): AwsBreach => ({
  rule: 'deleted-principal',
  subject: `a key policy names the deleted ${shortenArn(arn)}`,
});

/**
 * Notes that a new key policy has an id that `showPolicy` has put into the old one. The policy's
 * parser refuses such a principal.
 */
export function noteShownIds(
  identities: Identities,
  { call }: RuledRequest,
  ids: PrincipalIds | undefined,
  text: string,
): void {
  for (const [arn, id] of ids ?? []) {
    if (showPrincipal(identities, ids, arn) !== id) continue;
    const isNamed = text.match(AWS_PRINCIPALS)?.some((element) => element.includes(`"${id}"`));
    if (isNamed) return noteRefusal(call, describeDeleted(arn));
  }
}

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
