import { expect, test } from 'vitest';
import { allow, S3Scene, USERS } from '../../support/aws/s3-scene.js';
import { keyspan } from '../../support/daemon/command.js';
import { needsOneMachine } from '../../support/machines/follower.js';

test('a seed of 0.3.0 with a policy that AWS would refuse still opens, with a finding', async () => {
  needsOneMachine("the finding is in the leader's record");
  const Statement = allow('s3:GetObjects', {
    Principal: { AWS: USERS.nobody },
    Resource: 'arn:aws:s3:::letters/*',
  });
  const buckets = [{ name: 'letters', policy: { Statement } }];
  await using scene = await S3Scene.open({}, { buckets });
  const { Policy } = await scene.s3.getBucketPolicy({ Bucket: 'letters' });
  await expect(scene.s3.putBucketPolicy({ Bucket: 'letters', Policy })).rejects.toThrow(
    'Policy has invalid action',
  );
  const { stdout, stderr } = await keyspan(['report'], { home: scene.daemon.home.root });
  expect(String(stdout) + stderr).toMatch(/\[seeded-policy\].*bucket letters.*s3:GetObjects/s);
});
