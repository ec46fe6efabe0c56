// The rules about a template that was not filled in, whose statements never apply.
import { isRegion } from '../../core/arn.js';
import { describeUnknownKey } from '../policies/condition-keys.js';
import type { Identities } from '../policies/identities.js';
import type { PolicyDocument } from '../policies/policy-document.js';
import { listVariables, removeVariables } from '../policies/policy-variables.js';
import { applyRule, noteBreach, type RuledRequest } from '../enforcement.js';

/** Whether an ARN has a placeholder before its last part. */
const hasEarlyPlaceholder = (arn: string): boolean =>
  /^(?:[^:]*:){0,4}[^:]*\$\{/.test(removeVariables(arn));

/** @throws the error of `refuse`, if the rule is enforced */
export function checkPlaceholders(
  identities: Identities,
  request: RuledRequest,
  { statements }: PolicyDocument,
  refuse: (reason: string) => Error,
): void {
  for (const { effect, resources } of statements) {
    for (const arn of resources.texts.filter(hasEarlyPlaceholder)) {
      const subject = `a policy's ${effect} has the resource ${arn}, with a placeholder`;
      applyRule(identities, request, { rule: 'template-placeholder', subject }, refuse);
    }
  }
}

/** Notes the placeholders that AWS may accept, but that match nothing. */
export function noteUnknownVariables({ call }: RuledRequest, { statements }: PolicyDocument): void {
  for (const { resources, conditions } of statements) {
    const arns = resources.texts.filter((arn) => !hasEarlyPlaceholder(arn));
    const findUnknown = (text: string): string | undefined =>
      /\$\{[^}]*\}?/.exec(removeVariables(text))?.[0];
    // the rest of a condition's value may be a secret, and findings are public
    const inValues = conditions.flatMap(({ name, values }) =>
      values
        .flatMap((value) => findUnknown(value) ?? [])
        .map((found) => `${found.endsWith('}') ? found : '${'} in a value of ${name}`),
    );
    const inNames = [...arns, ...conditions.map(({ name }) => name)].filter(findUnknown);
    for (const text of [...inNames, ...inValues]) {
      const subject = `a policy has ${text}, whose placeholder is no policy variable`;
      noteBreach(call, { rule: 'unknown-variable', subject });
    }
    const texts = [...resources.texts, ...conditions.flatMap(({ values }) => values)];
    for (const name of texts.flatMap(listVariables)) {
      const absence = describeUnknownKey(name);
      if (absence === undefined) continue;
      const subject = `a policy has the variable \${${name}}, but ${absence}`;
      noteBreach(call, { rule: 'unknown-condition-key', subject });
    }
    for (const arn of arns.filter(isImpossible)) {
      const subject = `a policy has the resource ${arn}, which no ARN can match`;
      noteBreach(call, { rule: 'impossible-resource', subject });
    }
  }
}

/** Finds placeholders such as ACCOUNT_ID and {{region}}, and two ARNs in one string. */
function isImpossible(arn: string): boolean {
  const [, , , region = '', account = ''] = removeVariables(arn).split(':');
  const hasRegion = isRegion(region) || /^(?:[a-z0-9-]*[*?][a-z0-9*?-]*)?$/.test(region);
  const hasAccount = /^(?:\d{12}|\d*[*?][\d*?]*|[a-z-]*)$/.test(account);
  return !hasRegion || !hasAccount || arn.includes(' arn:');
}
