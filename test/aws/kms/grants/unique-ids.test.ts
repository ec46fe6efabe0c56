// Grants for principals that IAM knows by their unique id.
import { expect, onTestFinished, test } from 'vitest';
import { ACCOUNT, PrincipalsFixture, trusting } from '../../../support/aws/principals-fixture.js';
import { KmsFixture, makeCaller } from '../../../support/kms/kms-fixture.js';

const ROOT = makeCaller(`arn:aws:iam::${ACCOUNT}:root`);
const ROLE = `arn:aws:iam::${ACCOUNT}:role/team/worker`;
const SESSION = `arn:aws:sts::${ACCOUNT}:assumed-role/worker/one`;

async function openScene() {
  const iam = await PrincipalsFixture.open();
  onTestFinished(() => iam[Symbol.asyncDispose]());
  const { directory } = iam;
  const identities = {
    of: directory.of.bind(directory),
    findArnById: directory.findArnById.bind(directory),
    enforcement: { enforce: true },
  };
  const at = await KmsFixture.open(undefined, undefined, { identities });
  onTestFinished(() => at[Symbol.asyncDispose]());
  const KeyId = (await at.call('CreateKey', {}, ROOT)).KeyMetadata.KeyId;
  const terms = (name: string) => ({
    KeyId,
    GranteePrincipal: name,
    RetiringPrincipal: name,
    Operations: ['Decrypt'],
    Name: 'named',
  });
  return {
    at,
    KeyId,
    terms,
    grant: async (name: string) => (await at.call('CreateGrant', terms(name), ROOT)).GrantId,
    /** @returns the role's unique id */
    createRole: async (): Promise<string> => {
      const role = {
        RoleName: 'worker',
        Path: '/team/',
        AssumeRolePolicyDocument: trusting(ROOT.principal.arn),
      };
      await iam.call('CreateRole', role);
      return directory.role(ACCOUNT, 'worker')?.id ?? '';
    },
    deleteRole: () => iam.call('DeleteRole', { RoleName: 'worker' }),
  };
}

test.each([
  ['', ROLE],
  [':one', SESSION],
])('the unique id with the suffix "%s" stands for %s', async (suffix, arn) => {
  const { at, KeyId, grant, createRole } = await openScene();
  const id = (await createRole()) + suffix;
  const GrantId = await grant(id);
  expect(await grant(arn)).toBe(GrantId);
  const listed = { Grants: [{ GrantId, GranteePrincipal: arn, RetiringPrincipal: arn }] };
  expect(await at.call('ListGrants', { KeyId, GranteePrincipal: id }, ROOT)).toMatchObject(listed);
  expect(await at.call('ListRetirableGrants', { RetiringPrincipal: id }, ROOT)).toMatchObject(
    listed,
  );
});

test.each([
  ['ARN', 'InvalidArnException'],
  ['id', 'NotFoundException'],
])('no request can name a deleted role by its %s', async (form, retirableError) => {
  const { at, KeyId, terms, createRole, deleteRole } = await openScene();
  const id = await createRole();
  await deleteRole();
  const name = form === 'id' ? id : ROLE;
  const refusals = [
    await at.refused('CreateGrant', terms(name), ROOT),
    await at.refused('ListGrants', { KeyId, GranteePrincipal: name }, ROOT),
    await at.refused('ListRetirableGrants', { RetiringPrincipal: name }, ROOT),
  ];
  const codes = refusals.map((refusal) => refusal.split(':')[0]);
  expect(codes).toEqual(['InvalidArnException', 'InvalidArnException', retirableError]);
});

test('a recreated role gets one new grant under the same name, and the old one stays', async () => {
  const { at, KeyId, grant, createRole, deleteRole } = await openScene();
  const formerId = await createRole();
  const former = await grant(ROLE);
  await deleteRole();
  await createRole();
  const ids = await Promise.all([grant(ROLE), grant(ROLE), grant(ROLE)]);
  expect(new Set([former, ...ids]).size).toBe(2);
  const { Grants } = await at.call('ListGrants', { KeyId }, ROOT);
  expect(Grants.map((entry) => entry.GranteePrincipal).sort()).toEqual([formerId, ROLE]);

  await at.call('RevokeGrant', { KeyId, GrantId: former }, ROOT);
  expect(await grant(ROLE)).toBe(ids[0]);
  await at.call('RevokeGrant', { KeyId, GrantId: ids[0] }, ROOT);
  expect(await grant(ROLE)).toBe(ids[0]);
});
