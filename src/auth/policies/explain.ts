import type { ExplainedPart, ExplainedStatement } from '../../protocol/aws/policy-explanation.js';
import { describeFlaw } from './condition-flaws.js';
import { holds } from './condition.js';
import {
  decide,
  getDocuments,
  POLICY_TYPES,
  toPolicySubject,
  type AccessRequest,
  type Decision,
  type PolicyMatches,
  type Policies,
  type PolicyType,
} from './evaluate.js';
import type { ConditionContext } from './policy-variables.js';
import {
  matchesElement,
  MATCH_LEVELS,
  matchLevel,
  type PrincipalMatchLevel,
  type Statement,
  type PolicySubject,
} from './statement.js';

export interface ExplainedPolicy {
  readonly type: PolicyType;
  readonly group?: string;
  readonly statements: readonly ExplainedStatement[];
}

export interface Explanation {
  readonly policies: readonly ExplainedPolicy[];
  readonly decision: Decision;
}

/** An explained statement, and how specifically its principals match the caller. */
interface EvaluatedStatement {
  readonly type: PolicyType;
  readonly effect: Statement['effect'];
  readonly naming: PrincipalMatchLevel;
  readonly explained: ExplainedStatement;
}

/**
 * Makes the same decision as `evaluate`, and also reports for every statement whether it applies
 * and which of its parts match. Pure.
 */
export function explain(request: AccessRequest, policies: Policies): Explanation {
  const subject = toPolicySubject(request.principal, policies);
  const context = request.context();
  const documents = POLICY_TYPES.flatMap((type) =>
    getDocuments(policies, type).map(({ statements, group }) => ({
      type,
      group,
      evaluated: statements.map((statement, at) => {
        const explained = explainStatement(statement, at + 1, { request, subject, context });
        const naming = matchLevel(statement, subject);
        return { type, effect: statement.effect, naming, explained };
      }),
    })),
  );
  const findings = summarizeMatches(documents.flatMap(({ evaluated }) => evaluated));
  return {
    policies: documents.map(({ type, group, evaluated }) => ({
      type,
      ...(group !== undefined && { group }),
      statements: evaluated.map(({ explained }) => explained),
    })),
    decision: decide(request.principal, policies, findings),
  };
}

function summarizeMatches(evaluated: readonly EvaluatedStatement[]): PolicyMatches {
  const applying = evaluated.filter(({ explained }) => explained.applies);
  const allowing = applying.filter(({ effect }) => effect === 'Allow');
  return {
    denying: () => applying.find(({ effect }) => effect === 'Deny')?.type,
    naming: () =>
      MATCH_LEVELS.findLast((naming) =>
        allowing.some((one) => one.type === 'resource-based policy' && one.naming === naming),
      ) ?? 'none',
    allows: (type) => allowing.some((one) => one.type === type),
  };
}

function explainStatement(
  statement: Statement,
  number: number,
  inputs: {
    readonly request: AccessRequest;
    readonly subject: PolicySubject;
    readonly context: ConditionContext;
  },
): ExplainedStatement {
  const { request, subject, context } = inputs;
  const { principals, actions, resources, conditions, sid = null, effect } = statement;
  const naming = matchLevel(statement, subject);
  const element = (name: string, negated: boolean): string => (negated ? `Not${name}` : name);
  const parts: ExplainedPart[] = [];
  if (principals) {
    parts.push({
      part: element('Principal', principals.negated),
      matched: naming !== 'none',
      wanted: principals.texts,
      given: [...new Set([...subject.names, subject.principal.root])],
    });
  }
  parts.push({
    part: element('Action', actions.negated),
    matched: matchesElement(actions, request.action.toLowerCase(), () => context),
    wanted: actions.texts,
    given: [request.action],
  });
  parts.push({
    part: element('Resource', resources.negated),
    matched: matchesElement(resources, request.resource, () => context),
    wanted: resources.texts,
    given: [request.resource],
  });
  for (const condition of conditions) {
    const flaw = describeFlaw(condition);
    parts.push({
      part: `${condition.operator} ${condition.name}`,
      matched: holds(condition, context, effect),
      wanted: condition.values,
      given: context.get(condition.key) ?? null,
      ...(flaw !== undefined && { flaw }),
    });
  }
  const applies = parts.every(({ matched }) => matched);
  return { number, sid, effect, applies, delegates: applies && naming === 'account', parts };
}
