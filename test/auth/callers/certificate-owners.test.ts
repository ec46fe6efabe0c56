import { afterEach, beforeEach, expect, test } from 'vitest';
import { hasLostOwner, markOwner } from '../../../src/auth/callers/certificate-owners.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { ACCOUNT, PrincipalsFixture, trusting } from '../../support/aws/principals-fixture.js';

let fixture: PrincipalsFixture;
beforeEach(async () => {
  fixture = await PrincipalsFixture.open();
});
afterEach(() => fixture[Symbol.asyncDispose]());

const USER = {
  create: () => fixture.call('CreateUser', { UserName: 'dave' }),
  delete: () => fixture.call('DeleteUser', { UserName: 'dave' }),
};
const ROLE = {
  create: () =>
    fixture.call('CreateRole', { RoleName: 'dave', AssumeRolePolicyDocument: trusting(ACCOUNT) }),
  delete: () => fixture.call('DeleteRole', { RoleName: 'dave' }),
};
const DAVE = `arn:aws:iam::${ACCOUNT}:user/dave`;

/** @returns whether the certificate works at the time of the call */
function issue(arn: string): () => boolean {
  const principal = parsePrincipal(arn);
  const mark = markOwner(fixture.directory, principal);
  return () => !hasLostOwner(fixture.directory, principal, mark);
}

test.each([
  [DAVE, USER],
  [`arn:aws:iam::${ACCOUNT}:user/team/Dave`, USER],
  [`arn:aws:iam::${ACCOUNT}:role/dave`, ROLE],
  [`arn:aws:sts::${ACCOUNT}:assumed-role/dave/session`, ROLE],
])(
  'whenever a certificate for %s is issued, it works until the next deletion',
  async (arn, iam) => {
    // the certificates of earlier releases have no mark
    let valid = [() => !hasLostOwner(fixture.directory, parsePrincipal(arn), undefined)];
    const ended: typeof valid = [];
    for (const change of ['create', 'delete', 'create', 'delete', 'create'] as const) {
      valid.push(issue(arn));
      expect(valid.every((works) => works())).toBe(true);
      await iam[change]();
      if (change === 'delete') {
        ended.push(...valid);
        valid = [];
      }
      expect(ended.some((works) => works())).toBe(false);
    }
  },
);

test("a deletion leaves other principals' certificates alone", async () => {
  await Promise.all([USER.create(), ROLE.create()]);
  const others = [
    `arn:aws:iam::${ACCOUNT}:role/dave`,
    `arn:aws:iam::${ACCOUNT}:user/never-created`,
    `arn:aws:iam::${ACCOUNT}:root`,
    'arn:aws:iam::999999999999:user/dave',
  ].map(issue);
  await USER.delete();
  expect(others.map((works) => works())).toEqual([true, true, true, true]);
});

test('a new name ends the certificates for the old one, but a new path does not', async () => {
  const early = issue(DAVE);
  await USER.create();
  const late = issue(DAVE);
  await fixture.call('UpdateUser', { UserName: 'dave', NewPath: '/team/' });
  expect([early(), late()]).toEqual([true, true]);
  await fixture.call('UpdateUser', { UserName: 'dave', NewUserName: 'david' });
  expect([early(), late()]).toEqual([false, false]);
});
