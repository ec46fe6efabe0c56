import { afterAll, beforeAll, expect, test } from 'vitest';
import { readOrganization } from '../../src/auth/organization.js';
import {
  ACCOUNT,
  allow,
  OTHER_ACCOUNT,
  outcome,
  policy,
  S3Scene,
} from '../support/aws/s3-scene.js';

const ID = 'o-a1b2c3d4e5';

let scene: S3Scene;
beforeAll(async () => {
  scene = await S3Scene.open();
});
afterAll(() => scene?.[Symbol.asyncDispose]());

/** Seeds the organizations of the two accounts. */
function join(own: string, other: string) {
  const accounts = { [ACCOUNT]: { organization: own }, [OTHER_ACCOUNT]: { organization: other } };
  return scene.operate('Seed', { path: scene.daemon.writeSeed({ accounts }) });
}

test.each([
  [ID, `${ID}/r-0000/`],
  [`${ID}/r-ab12/ou-ab12-11111111`, `${ID}/r-ab12/ou-ab12-11111111/`],
  ['o-short', undefined],
  [`${ID}/ou-ab12-11111111/`, undefined],
])('%s has the path %s', (text, path) => {
  expect(readOrganization(text)?.path).toBe(path);
});

test('a seed with a malformed organization is refused', async () => {
  await expect(join('ours', 'none')).rejects.toThrow('must be an id such as o-');
});

test.each([
  ['aws:PrincipalOrgID', ID],
  ['aws:ResourceOrgID', '${aws:PrincipalOrgID}'],
])('a perimeter on %s admits an account while it is a member', async (key, value) => {
  const statements = (Action: string, Resource: string) => [
    allow(Action, { Principal: { AWS: OTHER_ACCOUNT }, Resource }),
    {
      ...allow(Action, { Principal: '*', Resource }),
      Effect: 'Deny',
      Condition: { StringNotEquals: { [key]: value } },
    },
  ];
  const [KeyId, Bucket] = [
    await scene.key(...statements('kms:Encrypt', '*')),
    await scene.bucket(),
  ];
  const Policy = policy(...statements('s3:ListBucket', `arn:aws:s3:::${Bucket}`));
  await scene.s3.putBucketPolicy({ Bucket, Policy });
  const [kms, s3] = [scene.kmsAs('stranger'), scene.as('stranger')];
  const tryAs = async (organization: string): Promise<boolean[]> => {
    await join(ID, organization);
    const requests = [
      kms.encrypt({ KeyId, Plaintext: Buffer.of(1) }),
      s3.listObjectsV2({ Bucket }),
    ];
    const outcomes = await Promise.all(requests.map(outcome));
    return outcomes.map((one) => one.includes('AccessDenied'));
  };
  expect(await tryAs('o-0000000000')).toEqual([true, true]);
  expect(await tryAs(`${ID}/r-0000/ou-0000-11111111/`)).toEqual([false, false]);
  expect(await tryAs('none')).toEqual([true, true]);
});
