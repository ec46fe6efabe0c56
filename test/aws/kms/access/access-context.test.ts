import { describe, expect, test } from 'vitest';
import {
  AccessContext,
  type AccessDetails,
} from '../../../../src/aws/kms/access/access-context.js';
import type { KmsContext } from '../../../../src/aws/kms/requests/request.js';
import { ALICE } from '../../../support/kms/kms-fixture.js';

const kms = {
  clock: { simulated: () => 0 },
  identities: { of: () => ({ policies: [], tags: new Map([['Team', 'post']]) }) },
} as unknown as KmsContext;

const createContext = (
  details: AccessDetails,
  action = 'kms:CreateGrant',
  caller = ALICE,
): AccessContext => new AccessContext({ kms, caller, action, key: undefined, details });

describe('the condition values of a request', () => {
  test('action-specific keys take precedence, regardless of case', () => {
    let asked = 0;
    const context = createContext({
      keys: () => {
        asked += 1;
        return [
          ['kms:GrantOperations', ['Encrypt', 'Decrypt']],
          ['kms:CallerAccount', ['x']],
        ];
      },
    });
    expect(asked).toBe(0);
    expect(context.get('kms:grantoperations')).toEqual(['Encrypt', 'Decrypt']);
    expect(context.get('kms:calleraccount')).toEqual(['x']);
    expect(context.get('kms:keyspec')).toBeUndefined();
    expect(asked).toBe(1);
  });

  test('tags whose keys differ in case do not hide each other', () => {
    const context = createContext({
      requestTags: [
        { key: 'team', value: 'a' },
        { key: 'Team', value: 'b' },
      ],
    });
    expect(context.get('aws:requesttag/team')).toEqual(['a', 'b']);
    expect(context.get('aws:tagkeys')).toEqual(['team', 'Team']);
    expect(context.get('aws:principaltag/team')).toEqual(['post']);
    expect(createContext({}).get('aws:tagkeys')).toBeUndefined();
    expect(createContext({}).get('kms:encryptioncontextkeys')).toBeUndefined();
  });

  test('a grant is for an AWS resource if a service creates it', () => {
    const via = { ...ALICE, origin: { viaService: 'ec2.eu-central-1.amazonaws.com' } };
    const getValue = (action: string, caller = ALICE): unknown =>
      createContext({}, action, caller).get('kms:grantisforawsresource');
    expect(getValue('kms:CreateGrant')).toEqual(['false']);
    expect(getValue('kms:RevokeGrant', via)).toEqual(['true']);
    expect(getValue('kms:Encrypt', via)).toBeUndefined();
  });
});
