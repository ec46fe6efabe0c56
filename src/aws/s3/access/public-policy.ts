// Which bucket policies Block Public Access refuses (S3 user guide, "The meaning of public").
import type { Condition } from '../../../auth/policies/condition.js';
import type { PolicyDocument } from '../../../auth/policies/policy-document.js';

/** A value without a wildcard or a policy variable. */
const FIXED = /^[^*?$]+$/;
/** A wildcard is harmless once the text before it has named an account, role or organization. */
const ARN = /^arn:[^:]*:[^:]*:[^:]*:\d{12}:|^[^*?$]+$/;

const isNarrowRange = (range: string): boolean =>
  Number(range.split('/')[1] ?? Infinity) >= (range.includes(':') ? 32 : 8);

/** The keys that can limit who is allowed, each with a test of the values that do. */
const LIMITING_KEYS = new Map<string, { readonly test: (value: string) => boolean }>([
  ['aws:principalaccount', FIXED],
  ['aws:principalarn', ARN],
  ['aws:principalorgid', FIXED],
  ['aws:principalorgpaths', /^o-\w+(?:\/|$)/],
  ['aws:sourceaccount', FIXED],
  ['aws:sourcearn', ARN],
  ['aws:sourceip', { test: isNarrowRange }],
  ['aws:sourceowner', FIXED],
  ['aws:sourcevpc', FIXED],
  ['aws:sourcevpce', FIXED],
  ['aws:userid', /^\w+(?::|$)/],
]);

function isLimiting({ key, operator, negated, ifExists, quantifier, values }: Condition): boolean {
  // each of these holds for a stranger, who lacks the key or has any other value
  if (negated || ifExists || quantifier === 'all' || operator === 'Null') return false;
  const limiting = LIMITING_KEYS.get(key);
  return limiting !== undefined && values.every((value) => limiting.test(value));
}

/** Whether a policy allows something to everyone. */
export const isPublic = ({ statements }: PolicyDocument): boolean =>
  statements.some(
    ({ effect, principals, conditions }) =>
      effect === 'Allow' && principals?.everyone === true && !conditions.some(isLimiting),
  );
