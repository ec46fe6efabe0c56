import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ACCOUNT, PrincipalsFixture, trusting } from '../../support/aws/principals-fixture.js';

let fixture: PrincipalsFixture;
beforeEach(async () => {
  fixture = await PrincipalsFixture.open();
});
afterEach(() => fixture[Symbol.asyncDispose]());

const user = { UserName: 'alice' };
const createRole = { AssumeRolePolicyDocument: trusting(ACCOUNT) };

describe("invalid parameters are refused with IAM's messages", () => {
  const constraint = (at: string, what: string): string =>
    `ValidationException: 1 validation error detected: Value at '${at}' failed to satisfy ` +
    `constraint: Member must ${what}`;
  const invalid = (name: string): string =>
    `ValidationException: The specified value for ${name} is invalid. It must contain only ` +
    'alphanumeric characters and/or the following: +=,.@_-';
  const Tags = (Key: string, Value = 'b'): object => ({ Tags: [{ Key, Value }] });
  test.each([
    ['CreateRole', { RoleName: 'a b' }, invalid('roleName')],
    ['CreateRole', { RoleName: 'a/b'.repeat(30) }, invalid('roleName')],
    ['GetUser', { UserName: 'a/b' }, invalid('userName')],
    [
      'CreateRole',
      { RoleName: 'x'.repeat(65) },
      constraint('roleName', 'have length less than or equal to 64'),
    ],
    ['GetRole', { RoleName: undefined }, constraint('roleName', 'not be null')],
    [
      'CreateRole',
      { Description: 'reads – and writes' },
      constraint(
        'description',
        'satisfy regular expression pattern: ' +
          '[\\u0009\\u000A\\u000D\\u0020-\\u007E\\u00A1-\\u00FF]*',
      ),
    ],
    [
      'UpdateRole',
      { MaxSessionDuration: 60 },
      constraint('maxSessionDuration', 'have value greater than or equal to 3600'),
    ],
    [
      'CreateUser',
      { Path: 'team' },
      'ValidationException: The specified value for path is invalid. It must begin and end ' +
        'with / and contain only alphanumeric characters and/or / characters.',
    ],
    [
      'TagUser',
      Tags('a', 'b*'),
      constraint(
        'tags.1.member.value',
        'satisfy regular expression pattern: [\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]*',
      ),
    ],
    [
      'TagUser',
      Tags('aws:x'),
      'InvalidInput: aws: prefixed tag key names are not allowed for external use.',
    ],
    [
      'CreateRole',
      Tags('AWS:x'),
      'InvalidInput: aws: prefixed tag key names are not allowed for external use.',
    ],
    [
      'AttachUserPolicy',
      { PolicyArn: 'AWSKeyManagementServicePowerUser' },
      'InvalidInput: ARN AWSKeyManagementServicePowerUser is not valid.',
    ],
  ])('%s %j', async (action, params, refusal) => {
    await fixture.call('CreateUser', user);
    await fixture.call('CreateRole', { ...createRole, RoleName: 'other' });
    const common = { ...user, ...createRole, RoleName: 'other' };
    expect(await fixture.refused(action, { ...common, ...params })).toBe(refusal);
  });
});
