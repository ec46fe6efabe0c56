import { expect, test } from 'vitest';
import type { DenialExplanation } from '../../../../src/protocol/aws/policy-explanation.js';
import { ALICE, KmsFixture } from '../../../support/kms/kms-fixture.js';

const VALUE = 'marked-value';
const toContext = (pairs: Record<string, string>) => new Map(Object.entries(pairs));
const subset = (pairs: Record<string, string>) => ({
  Constraints: { EncryptionContextSubset: toContext(pairs) },
});
const OWN_TENANT = subset({ tenant: VALUE });

interface Scene {
  /** each is to Alice and for Encrypt, unless it says otherwise */
  readonly grants: readonly object[];
  readonly context?: Record<string, string>;
  readonly action?: string;
  readonly isRevoked?: boolean;
}

async function deny({ grants, context = {}, action = 'Encrypt', isRevoked }: Scene) {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  const terms = { KeyId, GranteePrincipal: ALICE.principal.arn, Operations: ['Encrypt'] };
  for (const grant of grants) {
    const { GrantId } = await at.call('CreateGrant', { ...terms, ...grant });
    if (isRevoked) await at.call('RevokeGrant', { KeyId, GrantId });
  }
  const request = { ...terms, Plaintext: Buffer.from('a'), EncryptionContext: toContext(context) };
  expect(await at.refused(action, request, ALICE)).toMatch(/^AccessDenied.*because no identity/);
  const record = (await at.auditLines()).findLast((line) => line['errorCode']);
  const data = record?.['additionalEventData'] as { denial: DenialExplanation };
  return data.denial;
}

test.for<[string, Scene]>([
  [
    'fails on EncryptionContextSubset "tenant": the request has another value.',
    { grants: [OWN_TENANT], context: { Tenant: `other ${VALUE}` } },
  ],
  [
    'fails on EncryptionContextSubset "tenant": the request has no value.',
    { grants: [OWN_TENANT] },
  ],
  [
    'fails on EncryptionContextEquals: the request also has "purpose".',
    {
      grants: [{ Constraints: { EncryptionContextEquals: toContext({ tenant: VALUE }) } }],
      context: { tenant: VALUE, purpose: VALUE },
    },
  ],
  [
    'fails on SourceArn: the request has no value.',
    { grants: [{ Constraints: { SourceArn: `arn:aws:rds:us-east-1:111122223333:db:${VALUE}` } }] },
  ],
  [
    '"near" fails on EncryptionContextSubset "purpose": the request has no value.',
    {
      grants: [
        { Name: 'for-reading', Operations: ['Decrypt'], ...OWN_TENANT },
        { Name: 'far', ...subset({ tenant: 'b', purpose: VALUE }) },
        { Name: 'near', ...subset({ tenant: VALUE, purpose: VALUE }) },
      ],
      context: { tenant: VALUE },
    },
  ],
  [
    'has constraints, and does not list the operation Encrypt.',
    { grants: [{ Operations: ['Decrypt'], ...OWN_TENANT }], context: { tenant: VALUE } },
  ],
  [
    'fails on its terms: the new grant has more operations or weaker constraints.',
    { grants: [{ Operations: ['Encrypt', 'CreateGrant'], ...OWN_TENANT }], action: 'CreateGrant' },
  ],
])('no statement is suggested in place of a grant that %s', async ([words, scene]) => {
  const denial = await deny(scene);
  expect(denial).toMatchObject({ fixes: [], failsOnCondition: true, failsOnGrant: true });
  expect(denial.reason).toMatch(/ Grant [\da-f]{64} /);
  expect(denial.reason).toContain(words);
  expect(denial.reason).not.toContain(VALUE);
});

test.for<[string, Scene]>([
  ['was revoked', { grants: [OWN_TENANT], isRevoked: true }],
  [
    'is for someone else',
    { grants: [{ ...OWN_TENANT, GranteePrincipal: `${ALICE.principal.arn}2` }] },
  ],
  ['has no constraints', { grants: [{ Operations: ['Decrypt'] }] }],
  ['has nothing to do with the action', { grants: [OWN_TENANT], action: 'DisableKey' }],
])('a statement is still suggested if the grant %s', async ([, scene]) => {
  const { reason, fixes } = await deny(scene);
  expect(reason).not.toContain('Grant');
  expect(fixes).toHaveLength(1);
});
