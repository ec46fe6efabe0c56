import { describe, expect, test } from 'vitest';
import {
  readTemplate,
  resolve,
  patternToString,
} from '../../../src/auth/policies/policy-variables.js';
import { matchesPattern } from '../../../src/auth/policies/wildcard.js';

const context = new Map([
  ['aws:username', ['alice']],
  ['aws:principaltag/team', ['post']],
  ['kms:encryptioncontext:file', ['a*']],
  ['aws:tagkeys', ['a']],
  ['aws:principaltag/twice', ['a', 'b']],
]);

const plain = { wildcards: false, variables: true };
function resolved(text: string, reading = plain): string | undefined {
  const template = readTemplate(text, reading);
  if (!template) throw new Error(`${text} cannot be read`);
  const pattern = resolve(template, context);
  return pattern && patternToString(pattern);
}

describe('a policy variable', () => {
  test.each<[string, string | undefined]>([
    ['home/${aws:username}/x', 'home/alice/x'],
    ['${aws:UserName}${AWS:USERNAME}', 'alicealice'],
    ['${aws:PrincipalTag/Team}', 'post'],
    ["${aws:PrincipalTag/team, 'company-wide'}", 'post'],
    ["${aws:PrincipalTag/none, 'company-wide'}", 'company-wide'],
    ["${aws:PrincipalTag/none,''}!", '!'],
    ['${aws:PrincipalTag/none}', undefined],
    ['before ${aws:PrincipalTag/none} behind', undefined],
    // a multivalued key cannot be a variable, even when it has only one value
    ['${aws:TagKeys}', undefined],
    ["${aws:TagKeys, 'x'}", undefined],
    ["${aws:CalledVia, 'x'}", 'x'],
    ['${aws:PrincipalTag/twice}', undefined],
    ['${*}${?}${$}', '*?$'],
    ['$ {x} } ${$}{aws:username}', '$ {x} } ${aws:username}'],
    ['no variable', 'no variable'],
  ])('%s: %j', (text, expected) => expect(resolved(text)).toBe(expected));

  test('is treated as literal text in a version 2008-10-17 policy', () => {
    expect(resolved('${aws:username}', { ...plain, variables: false })).toBe('${aws:username}');
    const pattern = readTemplate('${*}', { wildcards: true, variables: false });
    expect(pattern?.fixed && matchesPattern(pattern.fixed, '${anything}')).toBe(true);
  });

  test.each(['${', '${}', '${aws:username', "${a, 'b}", '${a ${b}}', '${a}${', '${a*}'])(
    '%s is refused',
    (text) => expect(readTemplate(text, plain)).toBeUndefined(),
  );

  test('does not introduce wildcards into a pattern through its value', () => {
    const template = readTemplate('${kms:EncryptionContext:file}/*', {
      wildcards: true,
      variables: true,
    });
    const pattern = template && resolve(template, context);
    if (!pattern) throw new Error('unresolved');
    expect([matchesPattern(pattern, 'a*/x'), matchesPattern(pattern, 'ab/x')]).toEqual([
      true,
      false,
    ]);
    const literal = readTemplate('a${*}', { wildcards: true, variables: true })?.fixed;
    expect(literal && [matchesPattern(literal, 'a*'), matchesPattern(literal, 'ab')]).toEqual([
      true,
      false,
    ]);
  });
});
