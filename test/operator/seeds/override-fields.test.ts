// What each kind of seed does with a value that a test has changed.
import { expect, test } from 'vitest';
import { NEW_BUCKET } from '../../../src/aws/s3/records/buckets.js';
import { policy, trusting } from '../../support/aws/principals-fixture.js';
import {
  ADMIN,
  arn,
  buildFirst,
  callKms,
  changeBucket,
  FOLLOWING,
  KeyId,
  type Row,
  type UserChange,
} from '../../support/aws/seed-rows.js';
import { SeededHome } from '../../support/aws/seeded-home.js';
import { inRegion, OTHER_ACCOUNT, ROOT } from '../../support/kms/kms-fixture.js';

const callIam =
  (action: Parameters<SeededHome['iam']['call']>[0], params: object): UserChange =>
  ({ iam }) =>
    iam.call(action, params);
const revokeGrants: UserChange = async ({ kms }) => {
  const { Grants } = await kms.call('ListGrants', { KeyId });
  for (const { GrantId } of Grants) await kms.call('RevokeGrant', { KeyId, GrantId });
};
const ALICE = { UserName: 'alice' };
const ALICES_KEY = { ...ALICE, AccessKeyId: 'AKIDALICE' };
const APP = { RoleName: 'app' };

type Undoing = Pick<Row, 'given'> & { readonly byUser: UserChange };

/** The rows of `FOLLOWING` whose change only adds an element, and so takes no value away. */
const ADDING = /\.(?:aliases|grants|accessKeys)\b|^buckets.0.tags$/;

/** A test takes a value away. Only an override puts it back. */
const UNDOING: Record<string, Undoing> = {
  ...Object.fromEntries(Object.entries(FOLLOWING).filter(([path]) => !ADDING.test(path))),
  'enabled: true': { byUser: callKms('DisableKey') },
  'an empty description': {
    given: { 'keys.0.description': '' },
    byUser: callKms('UpdateKeyDescription', { Description: 'own' }),
  },
  'a rotation that was disabled': { byUser: callKms('DisableKeyRotation') },
  'a removed tag': { byUser: callKms('UntagResource', { TagKeys: ['gone'] }) },
  'a deleted alias': { byUser: ({ kms }) => kms.call('DeleteAlias', { AliasName: 'alias/first' }) },
  'revoked grants': { byUser: revokeGrants },
  "a replica's state": {
    byUser: ({ kms }) => kms.call('DisableKey', { KeyId }, inRegion(ROOT, 'eu-west-1')),
  },
  "a bucket's removed tags": { byUser: changeBucket(() => ({ tags: [] })) },
  "a bucket's deleted policy": { byUser: changeBucket(() => ({ policy: undefined })) },
  "a bucket's public access": {
    byUser: changeBucket(() => ({ publicAccessBlock: NEW_BUCKET.publicAccessBlock })),
  },
  'versioning: false': {
    given: { 'buckets.0.versioning': false },
    byUser: changeBucket(() => ({ versioning: 'Enabled' })),
  },
  'a deleted access key': { byUser: callIam('DeleteAccessKey', ALICES_KEY) },
  'a deactivated access key': {
    byUser: callIam('UpdateAccessKey', { ...ALICES_KEY, Status: 'Inactive' }),
  },
};

/** Every seed puts these back. */
const UNDOING_OF_IAM: Record<string, Undoing> = {
  "a user's policy": { byUser: callIam('DeleteUserPolicy', { ...ALICE, PolicyName: 'own' }) },
  "a user's group": { byUser: callIam('RemoveUserFromGroup', { ...ALICE, GroupName: 'first' }) },
  "a group's attached policy": {
    byUser: callIam('DetachGroupPolicy', { GroupName: 'staff', PolicyArn: ADMIN }),
  },
  "a role's boundary": { byUser: callIam('DeleteRolePermissionsBoundary', APP) },
  "a role's trust": {
    byUser: callIam('UpdateAssumeRolePolicy', { ...APP, PolicyDocument: trusting(OTHER_ACCOUNT) }),
  },
  'a managed policy': {
    byUser: callIam('CreatePolicyVersion', {
      PolicyArn: arn('policy/first/managed'),
      PolicyDocument: policy('kms:Verify'),
      SetAsDefault: true,
    }),
  },
};

test.each(Object.entries({ ...UNDOING, ...UNDOING_OF_IAM }))(
  "an override undoes a test's change each time: %s",
  async (name, row) => {
    const first = buildFirst(row.given);
    await using home = await SeededHome.open(first);
    const seeded = await home.describe();
    for (const mode of [undefined, 'layer'] as const) {
      await row.byUser(home);
      const changed = await home.describe();
      expect(changed).not.toEqual(seeded);
      await home.apply(first, mode);
      expect(await home.describe()).toEqual(name in UNDOING ? changed : seeded);
      await home.apply(first, 'override');
      expect(await home.describe()).toEqual(seeded);
    }
    const revision = await home.revision();
    expect(await home.apply(first, 'override')).toBe(await home.apply(first));
    expect(await home.revision()).toBe(revision);
  },
);
