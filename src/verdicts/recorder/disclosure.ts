// What a record says about users' requests and policies. Records go to files that anyone may read,
// and to CI summaries. So they have names: of callers, resources, actions, statements and condition
// keys, and what a policy needs in order to name a key. They have none of the values that a request
// or a condition holds, such as an external id or those of an encryption context.
import type { ApiCallEvent } from '../../audit/api-call.js';
import { isRoleKeyId } from '../../auth/callers/role-keys.js';
import type { ObservedAuthorization } from '../../auth/policies/permission-observer.js';
import { LIMITS } from '../../core/limits.js';
import { findDeniedKey } from '../../protocol/audit-record.js';
import type {
  DenialExplanation,
  PolicyCondition,
  PolicyFix,
} from '../../protocol/aws/policy-explanation.js';
import { WITHHELD_VALUE, type Denial, type DenialRemedy } from '../../protocol/keyspan/denial.js';
import type { Permission, Use } from './permissions/permission-set.js';

/** What has allowed a permission. */
export type Source = Pick<Permission, 'source' | 'condition' | 'unmetCondition'>;

/** A request that is refused early may have a name of any length. */
export const shortenName = (name: string | undefined): string | undefined =>
  name?.slice(0, LIMITS.record_text_max_chars);

/** AWS's ids have 20 characters, and its secrets 40. The ids of Keyspan's roles are longer. */
const ACCESS_KEY_ID_MAX_CHARS = 32;

/** A client that has swapped the two sends its secret as the id. */
export const discloseAccessKeyId = (id: string): string =>
  id.length <= ACCESS_KEY_ID_MAX_CHARS || isRoleKeyId(id)
    ? id.slice(0, LIMITS.audit_text_max_chars)
    : `${id.slice(0, 4)}…`;

export const discloseReason = ({ reason, reasonWithoutValues }: DenialExplanation): string =>
  reasonWithoutValues ?? reason;

/** Without an explanation, it has what the caller was told. */
export function discloseDenial(
  event: ApiCallEvent,
): Pick<Denial, 'resource' | 'reason' | 'remedy'> {
  const denial = event.denial as DenialExplanation | undefined;
  return {
    resource: shortenName(findDeniedKey(event.action, denial) ?? event.resource),
    reason: shortenName(denial ? discloseReason(denial) : event.message) ?? '',
    remedy: denial && discloseRemedy(denial),
  };
}

const discloseRemedy = ({
  fixes,
  failsOnCondition,
  failsOnGrant,
  failsOnUnknownKey,
}: DenialExplanation): DenialRemedy => ({
  fixes: fixes.map(discloseFix),
  ...(failsOnCondition && { failsOnCondition }),
  ...(failsOnGrant && { failsOnGrant }),
  ...(failsOnUnknownKey && { failsOnUnknownKey }),
});

function discloseFix(fix: PolicyFix): PolicyFix {
  const { Condition } = fix.statement;
  if (!Condition) return fix;
  return { ...fix, statement: { ...fix.statement, Condition: withholdValues(Condition) } };
}

/** The condition keys whose values are names of keys. */
const ALIAS_KEYS = /^kms:(?:ResourceAliases|RequestAlias)$/i;

function withholdValues(condition: PolicyCondition): PolicyCondition {
  const withhold = (values: PolicyCondition[string]) =>
    Object.fromEntries(
      Object.entries(values).map(([key, value]) => [
        key,
        ALIAS_KEYS.test(key) ? value : WITHHELD_VALUE,
      ]),
    );
  return Object.fromEntries(
    Object.entries(condition).map(([operator, values]) => [operator, withhold(values)]),
  );
}

export function discloseUse(
  asked: ObservedAuthorization,
  { source, condition, unmetCondition }: Source,
  { holder, isNewKey }: { readonly holder: string; readonly isNewKey: boolean },
): Use {
  const { request, resourcePattern, keyTags, requestTags, isOptional, isUncertain } = asked;
  const context = request.context();
  const permission = {
    holder,
    action: request.action,
    resource: resourcePattern ?? request.resource,
    isPattern: resourcePattern !== undefined,
    isOptional,
    isUncertain: isUncertain || undefined,
    key: keyTags && {
      aliases: context.get('kms:resourcealiases') ?? [],
      requestAlias: context.get('kms:requestalias')?.[0],
      tags: keyTags,
      isNew: isNewKey,
    },
    requestTags,
    viaService: context.get('kms:viaservice')?.[0],
    source,
    condition,
    unmetCondition,
  };
  return { permission, contextKeys: context.get('kms:encryptioncontextkeys') };
}
