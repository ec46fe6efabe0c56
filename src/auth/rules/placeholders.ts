// The rules about a template that was not filled in, whose statements never apply.
import type { Identities } from '../policies/identities.js';
import type { PolicyDocument } from '../policies/policy-document.js';
import { removeVariables } from '../policies/policy-variables.js';
import { applyRule, noteBreach, type RuledRequest } from './enforcement.js';

const BEFORE_LAST_PART = /^(?:[^:]*:){0,4}[^:]*\$\{/;

/** @throws the error of `refuse`, if the rule is enforced */
export function checkPlaceholders(
  identities: Identities,
  request: RuledRequest,
  { statements }: PolicyDocument,
  refuse: (reason: string) => Error,
): void {
  for (const arn of statements.flatMap(({ resources }) => resources.texts)) {
    if (!BEFORE_LAST_PART.test(removeVariables(arn))) continue;
    const subject = `a policy has the resource ${arn}, with a placeholder`;
    applyRule(identities, request, { rule: 'template-placeholder', subject }, refuse);
  }
}

/** Notes the placeholders that AWS takes for variables without a value. */
export function noteUnknownVariables({ call }: RuledRequest, { statements }: PolicyDocument): void {
  for (const { resources, conditions } of statements) {
    const names = resources.texts.filter((arn) => !BEFORE_LAST_PART.test(removeVariables(arn)));
    for (const text of [...names, ...conditions.flatMap(({ values }) => values)]) {
      if (!removeVariables(text).includes('${')) continue;
      const subject = `a policy has ${text}, whose placeholder is no policy variable`;
      noteBreach(call, { rule: 'unknown-variable', subject });
    }
  }
}
