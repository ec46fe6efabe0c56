import { describe, expect, test } from 'vitest';
import type { KmsCaller } from '../../../../src/aws/kms/requests/request.js';
import {
  ACCOUNT,
  ALICE,
  allow,
  makeCaller,
  KmsFixture,
  OTHER_ACCOUNT,
  OTHER_ROOT,
  makePolicy,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const iam = (name: string, account = ACCOUNT): string => `arn:aws:iam::${account}:${name}`;
const alice = ALICE.principal.arn;
const bob = iam('user/bob');
const decrypt = { GranteePrincipal: alice, Operations: ['Decrypt'] };

test('a Limit of 1000 gets a page of 100 grants or aliases', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  for (let count = 0; count <= 100; count += 1) {
    await at.call('CreateGrant', { KeyId, ...decrypt, RetiringPrincipal: bob });
    const target = await at.createKey();
    await at.call('CreateAlias', { AliasName: `alias/${count}`, TargetKeyId: target.KeyId });
  }
  const Limit = 1000;
  const pages = [
    await at.call('ListGrants', { KeyId, Limit }),
    await at.call('ListRetirableGrants', { RetiringPrincipal: bob, Limit }),
    await at.call('ListAliases', { Limit }),
  ];
  for (const page of pages) {
    expect('Grants' in page ? page.Grants : page.Aliases).toHaveLength(100);
    expect(page.Truncated).toBe(true);
  }
});

describe('ListGrants', () => {
  test('finds a grant to a service by its name', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const service = 'dynamodb.us-east-1.amazonaws.com';
    const principals = { GranteePrincipal: service, RetiringPrincipal: service };
    await at.call('CreateGrant', { KeyId, ...decrypt });
    await at.call('CreateGrant', { KeyId, ...decrypt, ...principals });
    const { Grants } = await at.call('ListGrants', { KeyId, GranteePrincipal: service });
    expect(Grants).toMatchObject([principals]);
  });

  test('returns the terms of each grant, and no token', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const grant = {
      Name: 'backup',
      GranteePrincipal: iam('role/a/Backup'),
      RetiringPrincipal: bob,
      Operations: ['DescribeKey', 'Decrypt'],
    };
    const SourceArn = 'arn:aws:rds:eu-central-1:111122223333:db:a';
    const EncryptionContextSubset = { Department: 'IT' };
    const Constraints = { EncryptionContextSubset, SourceArn };
    const { GrantId } = await at.call('CreateGrant', { KeyId, ...grant, Constraints });
    expect(await at.call('ListGrants', { KeyId })).toEqual({
      Grants: [
        {
          KeyId: Arn,
          GrantId,
          ...grant,
          CreationDate: 1_800_000_000.123,
          IssuingAccount: iam('root'),
          Operations: ['Decrypt', 'DescribeKey'],
          Constraints,
        },
      ],
      Truncated: false,
    });
  });

  test('omits absent fields, and shows services in their own fields', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const { GrantId } = await at.call('CreateGrant', { KeyId, ...decrypt });
    const [grant] = (await at.call('ListGrants', { KeyId, GrantId })).Grants;
    expect(grant).toEqual({
      KeyId: Arn,
      GrantId,
      Name: '',
      CreationDate: 1_800_000_000.123,
      GranteePrincipal: alice,
      IssuingAccount: iam('root'),
      Operations: ['Decrypt'],
    });
    const services = {
      GranteeServicePrincipal: 'dynamodb.amazonaws.com',
      RetiringServicePrincipal: 'dynamodb.eu-central-1.amazonaws.com',
      Constraints: { SourceArn: 'arn:aws:rds:eu-central-1:111122223333:db:a' },
    };
    const made = await at.call('CreateGrant', { KeyId, Operations: ['Decrypt'], ...services });
    const found = await at.call('ListGrants', { KeyId, GrantId: made.GrantId });
    expect(found.Grants).toMatchObject([
      {
        ...services,
        RetiringPrincipal: 'dynamodb.eu-central-1.amazonaws.com',
      },
    ]);
  });

  test('returns pages with stable markers, also for one grantee', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const made: Record<string, string[]> = { [alice]: [], [bob]: [] };
    const make = async (GranteePrincipal: string): Promise<void> => {
      const grant = { KeyId, GranteePrincipal, Operations: ['Decrypt'] };
      made[GranteePrincipal]?.push((await at.call('CreateGrant', grant)).GrantId);
    };
    for (let n = 0; n < 6; n += 1) {
      await make(alice);
      await make(bob);
    }
    const listIds = async (GranteePrincipal?: string): Promise<string[]> => {
      const found: string[] = [];
      let Marker: string | undefined;
      do {
        const page = await at.call('ListGrants', { KeyId, Limit: 2, GranteePrincipal, Marker });
        expect(page.Truncated).toBe(page.NextMarker !== undefined);
        found.push(...page.Grants.map(({ GrantId }) => GrantId));
        Marker = page.NextMarker;
        // revoke the last grant of the page before reading the next page
        const last = page.Grants.at(-1)?.GrantId;
        if (Marker !== undefined) await at.call('RevokeGrant', { KeyId, GrantId: last });
      } while (Marker !== undefined);
      return found;
    };
    expect(await listIds(alice)).toEqual(made[alice]?.toSorted());
    const left = (await at.call('ListGrants', { KeyId, Limit: 100 })).Grants;
    expect(left).toHaveLength(10);
    expect(await listIds()).toEqual(left.map(({ GrantId }) => GrantId).toSorted());
  });

  test.each<[object, RegExp]>([
    [{ GrantId: 'mine' }, /^InvalidGrantIdException: Invalid grant ID 'mine'$/],
    [{ GranteePrincipal: 'alice' }, /^InvalidArnException: ARN does not refer to a valid/],
    [
      { GranteeServicePrincipal: 's3.amazonaws.com', GranteePrincipal: alice },
      /^ValidationException: You can specify either/,
    ],
    [{ Marker: 'x' }, /^InvalidMarkerException/],
    [{ Limit: 1001 }, /^ValidationException: .* Value '1001' at 'limit'/],
    [{ KeyId: 'alias/a' }, /^InvalidArnException/],
  ])('refuses %j', async (params, refusal) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    expect(await at.refused('ListGrants', { KeyId, ...params })).toMatch(refusal);
  });

  test('needs permission, also from another account, and works in every state', async () => {
    await using at = await KmsFixture.open();
    const forOther = allow(OTHER_ROOT.principal.arn, 'kms:ListGrants');
    const { Arn } = await at.createKey({ Policy: makePolicy(allow(ROOT.principal.arn), forOther) });
    const { GrantId } = await at.call('CreateGrant', { KeyId: Arn, ...decrypt });
    await at.call('DisableKey', { KeyId: Arn });
    const { Grants } = await at.call('ListGrants', { KeyId: Arn }, OTHER_ROOT);
    expect(Grants.map((grant) => grant.GrantId)).toEqual([GrantId]);
    expect(await at.refused('ListGrants', { KeyId: Arn }, ALICE)).toMatch(
      /^AccessDeniedException: .*kms:ListGrants/,
    );
  });
});

describe('ListRetirableGrants', () => {
  const role = iam('role/a/Admin');
  const retirable = { ...decrypt, RetiringPrincipal: role };

  test('returns grants on all keys of a region, in pages', async () => {
    await using at = await KmsFixture.open();
    const forRoot = allow(ROOT.principal.arn);
    const Policy = makePolicy(forRoot, allow(OTHER_ROOT.principal.arn));
    const other = await at.createKey({ Policy }, OTHER_ROOT);
    const keys = [await at.createKey(), await at.createKey(), other];
    const elsewhere = makeCaller(ROOT.principal.arn, 'us-east-1');
    const far = await at.createKey({}, elsewhere);
    await at.call('CreateGrant', { KeyId: far.KeyId, ...retirable }, elsewhere);
    await at.call('CreateGrant', { KeyId: other.Arn, ...decrypt }, OTHER_ROOT);
    const list = async (caller: KmsCaller = ROOT): Promise<string[]> => {
      const found: string[] = [];
      let Marker: string | undefined;
      do {
        const request = { RetiringPrincipal: role, Limit: 1, Marker };
        const page = await at.call('ListRetirableGrants', request, caller);
        found.push(...page.Grants.map((grant) => `${grant.KeyId} ${grant.GrantId}`));
        Marker = page.NextMarker;
      } while (Marker !== undefined);
      return found;
    };
    expect(await list()).toEqual([]);
    const made: string[] = [];
    for (const { Arn } of keys) {
      const caller = Arn === other.Arn ? OTHER_ROOT : ROOT;
      const { GrantId } = await at.call('CreateGrant', { KeyId: Arn, ...retirable }, caller);
      made.push(`${Arn} ${GrantId}`);
    }
    expect((await list()).toSorted()).toEqual(made.toSorted());
    expect(await list(elsewhere)).toHaveLength(1);
    const [first = ''] = made;
    const [KeyId, GrantId] = first.split(' ');
    await at.call('RetireGrant', { KeyId, GrantId });
    expect(await list()).toHaveLength(2);
  });

  test.each<[object, RegExp]>([
    [{}, /^ValidationException: You must specify either RetiringPrincipal/],
    [
      { RetiringPrincipal: role, RetiringServicePrincipal: 's3.amazonaws.com' },
      /^ValidationException: You must specify either RetiringPrincipal/,
    ],
    [{ RetiringServicePrincipal: 's3.amazonaws.com' }, /^AccessDeniedException: The RetiringServ/],
    [{ RetiringPrincipal: 'Admin' }, /^InvalidArnException: ARN does not refer to a valid/],
    [{ RetiringPrincipal: iam('root', OTHER_ACCOUNT) }, /^InvalidArnException: .* not in your acc/],
    [{ RetiringPrincipal: role, Marker: 'x' }, /^InvalidMarkerException/],
  ])('refuses %j', async (params, refusal) => {
    await using at = await KmsFixture.open();
    expect(await at.refused('ListRetirableGrants', params)).toMatch(refusal);
  });

  test('is authorized by the account, with the principal as resource', async () => {
    await using at = await KmsFixture.open();
    expect(await at.refused('ListRetirableGrants', { RetiringPrincipal: bob }, ALICE)).toBe(
      `AccessDeniedException: User: ${alice} is not authorized to perform: ` +
        `kms:ListRetirableGrants on resource: ${bob} because no identity-based policy allows ` +
        'the kms:ListRetirableGrants action',
    );
  });
});
