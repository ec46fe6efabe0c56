// Finds the conditions that a suggested statement must respect. Without them, following the advice
// would silently undo a restriction that the policy's author meant to have.
import type {
  DenialExplanation,
  ExplainedPart,
  ExplainedStatement,
  PolicyCondition,
} from '../../../protocol/aws/policy-explanation.js';
import { explainAbsence } from './denial-reasons.js';
import type { AccessRequest, Policies, PolicyType } from '../evaluate.js';
import { explain } from '../explain.js';

/** Conditions that say which resources or callers a statement is about. */
const SELECTOR =
  / (?:kms:ResourceAliases|\w+:ResourceTag\/.+|kms:CallerAccount|aws:PrincipalA\w+)$/i;

const isCondition = ({ part }: ExplainedPart): boolean => part.includes(' ');
const isRestriction = (part: ExplainedPart): boolean =>
  isCondition(part) && !SELECTOR.test(part.part);

const listAllows = (
  request: AccessRequest,
  policies: Policies,
  types: readonly PolicyType[],
): ExplainedStatement[] =>
  explain(request, policies)
    .policies.flatMap(({ type, statements }) => (types.includes(type) ? statements : []))
    .filter(({ effect, applies }) => effect === 'Allow' && !applies);

/**
 * Finds the statements that are meant for this very request, which does not meet their conditions.
 * @param gaps the types of policies that lack an Allow
 * @returns undefined if there are none
 */
export function findUnmetConditions(
  request: AccessRequest,
  policies: Policies,
  gaps: readonly PolicyType[],
): Pick<DenialExplanation, 'failsOnCondition' | 'failsOnUnknownKey'> | undefined {
  const meant = listAllows(request, policies, [...gaps, 'resource-based policy']).filter(
    ({ parts }) => parts.every((part) => part.matched || isRestriction(part)),
  );
  if (meant.length === 0) return undefined;
  const isHopeless = meant.every(({ parts }) =>
    parts.some((part) => !part.matched && explainAbsence(part) !== undefined),
  );
  return { failsOnCondition: true, ...(isHopeless && { failsOnUnknownKey: true }) };
}

/**
 * The restrictions of the nearest statement: one for the same service, whose restrictions the
 * request meets, but which names another action or another resource.
 */
export function findIntendedCondition(
  request: AccessRequest,
  policies: Policies,
  gap: PolicyType,
): PolicyCondition | undefined {
  const service = request.action.replace(/:.*/, ':');
  const isNear = (part: ExplainedPart): boolean =>
    part.part === 'Action'
      ? part.wanted.some((action) => action.toLowerCase().startsWith(service))
      : part.part === 'Resource' || SELECTOR.test(part.part);
  const nearest = listAllows(request, policies, [gap]).find(({ parts }) => {
    const unmet = parts.filter(({ matched }) => !matched);
    return unmet.length === 1 && unmet.every(isNear) && parts.some(isRestriction);
  });
  if (!nearest) return undefined;
  const condition: Record<string, PolicyCondition[string]> = {};
  for (const { part, wanted } of nearest.parts.filter(isRestriction)) {
    const [operator = ''] = part.split(' ');
    const key = part.slice(operator.length + 1);
    const value = wanted.length === 1 ? wanted.join() : wanted;
    condition[operator] = { ...condition[operator], [key]: value };
  }
  return condition;
}
