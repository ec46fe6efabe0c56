// The rule about empty values in an encryption context, which KMS and S3 share.
import type { AwsBreach } from '../../protocol/rules/aws-rules.js';
import type { Identities } from '../policies/identities.js';
import { applyRule, noteBreach, type RuledRequest } from '../enforcement.js';

type Pairs = Iterable<readonly [name: string, value: string]>;

/** The message of AWS's ValidationException. */
export const INVALID_CONTEXT = 'Invalid EncryptionContext';

const describeEmptyValue = (name: string, place = 'an encryption context'): AwsBreach => ({
  rule: 'empty-context-value',
  subject: `${place} has an empty value for ${JSON.stringify(name)}`,
});

/**
 * Checks the context under which a request encrypts new data.
 * @throws the error of `refuse`, if the rule is enforced
 */
export function checkNewContext(
  identities: Identities | undefined,
  request: RuledRequest,
  context: Pairs,
  refuse: (reason: string) => Error,
): void {
  for (const [name, value] of context) {
    if (value === '') applyRule(identities, request, describeEmptyValue(name), refuse);
  }
}

/** The context of an existing ciphertext is never refused, because its data would be lost. */
export function noteStoredContext({ call }: RuledRequest, context: Pairs): void {
  for (const [name, value] of context) {
    if (value === '') noteBreach(call, describeEmptyValue(name));
  }
}

/** No source says whether AWS refuses such a grant. */
export function noteGrantContext({ call }: RuledRequest, context: Pairs): void {
  const reason = 'AWS may accept the grant, but refuses each request with such a context';
  for (const [name, value] of context) {
    if (value !== '') continue;
    const violation = describeEmptyValue(name, "a grant's constraint");
    noteBreach(call, { ...violation, reason, outcome: 'uncertain' });
  }
}
