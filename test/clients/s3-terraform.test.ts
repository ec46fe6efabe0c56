import { readFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/installed-programs.js';
import { awsEnvironment } from '../support/kms-client.js';
import { OfflineShell } from '../support/offline-shell.js';
import { blocksByHeading } from '../support/recipes.js';
import { S3Scene, textOf, withKms } from '../support/s3-scene.js';
import { startProvider } from '../support/terraform-provider.js';

let prefix: string;
beforeAll(() => {
  prefix = condaPackages('terraform', 'terraform-provider-aws=6');
}, INSTALL_TIMEOUT_MS);

/** What most modules add to a private bucket. */
const COMPANIONS = `
resource "aws_s3_bucket_public_access_block" "letters" {
  bucket              = aws_s3_bucket.letters.id
  block_public_policy = true
}
resource "aws_s3_bucket_policy" "letters" {
  bucket = aws_s3_bucket.letters.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Deny"
      Principal = "*"
      Action    = "s3:PutObject"
      Resource  = "\${aws_s3_bucket.letters.arn}/*"
      Condition = { StringEquals = { "s3:x-amz-server-side-encryption" = "AES256" } }
    }]
  })
}
resource "aws_s3_object" "letter" {
  bucket  = aws_s3_bucket_server_side_encryption_configuration.letters.bucket
  key     = "letter"
  content = "dear bob"
}`;

test("Terraform applies the manual's example", { timeout: 900_000 }, async () => {
  await using scene = await S3Scene.open({}, { buckets: [{ name: 'state' }] });
  const { s3, url, daemon } = scene;
  const shell = await OfflineShell.open({ prefix, home: daemon.home.root });
  const [printed = ''] = blocksByHeading('docs/s3.md', 'hcl').get('Terraform') ?? [];
  shell.write('main.tf', printed.replace('http://127.0.0.1:4599', url) + COMPANIONS);
  const [key, variables] = [await scene.key(), await awsEnvironment(daemon)];
  const env = {
    ...variables,
    ...(await startProvider(shell, prefix, 'eval "$(npx keyspan env)"')),
  };

  await shell.run(`terraform init -backend-config=kms_key_id=${key}`, env);
  await shell.run('terraform apply -auto-approve', env);
  await shell.run('terraform plan -detailed-exitcode', env);

  const state = s3.getObject({ Bucket: 'state', Key: 'terraform.tfstate' });
  expect(await state).toMatchObject(withKms(key));
  expect(await textOf(state)).toContain('aws_s3_bucket_server_side_encryption_configuration');
  expect(scene.files().filter((file) => readFileSync(file).includes('aws_s3_bucket'))).toEqual([]);
  const letter = await s3.headObject({ Bucket: 'letters', Key: 'letter' });
  expect(letter).toMatchObject({ ServerSideEncryption: 'aws:kms', BucketKeyEnabled: true });
  const { TagSet } = await s3.getBucketTagging({ Bucket: 'letters' });
  expect(TagSet).toEqual([{ Key: 'team', Value: 'post' }]);
  expect(scene.audit().map(({ eventName }) => eventName)).toContain('ListTagsForResource');

  await shell.run('terraform destroy -auto-approve -refresh=false', env);
  expect((await s3.listBuckets()).Buckets?.map(({ Name }) => Name)).toEqual(['state']);
});
