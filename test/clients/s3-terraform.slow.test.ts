// @module-tag long
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { awsEnvironment } from '../support/kms/kms-client.js';
import { OfflineShell } from '../support/programs/offline-shell.js';
import { blocksByHeading } from '../support/manual/recipes.js';
import { S3Scene, textOf, withKms } from '../support/aws/s3-scene.js';
import { startProvider } from '../support/programs/terraform-provider.js';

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
resource "aws_s3_bucket_lifecycle_configuration" "letters" {
  bucket = aws_s3_bucket.letters.id
  rule {
    id     = "uploads"
    status = "Enabled"
    filter {}
    abort_incomplete_multipart_upload { days_after_initiation = 7 }
  }
  rule {
    id     = "archive"
    status = "Enabled"
    filter {
      and {
        prefix = "old/"
        tags   = { read = "yes" }
      }
    }
    transition {
      days          = 30
      storage_class = "GLACIER"
    }
    expiration { days = 365 }
    noncurrent_version_expiration { noncurrent_days = 7 }
  }
}
resource "aws_s3_bucket_logging" "letters" {
  bucket        = aws_s3_bucket.letters.id
  target_bucket = "state"
  target_prefix = "log/"
  target_object_key_format {
    partitioned_prefix { partition_date_source = "EventTime" }
  }
}
resource "aws_s3_bucket_cors_configuration" "letters" {
  bucket = aws_s3_bucket.letters.id
  cors_rule {
    allowed_methods = ["GET", "PUT"]
    allowed_origins = ["https://example.com"]
    max_age_seconds = 60
  }
}
resource "aws_s3_bucket_ownership_controls" "letters" {
  bucket = aws_s3_bucket.letters.id
  rule { object_ownership = "BucketOwnerPreferred" }
}
resource "aws_s3_bucket_acl" "letters" {
  bucket = aws_s3_bucket_ownership_controls.letters.bucket
  acl    = "private"
}
resource "aws_s3_object" "letter" {
  bucket  = aws_s3_bucket_server_side_encryption_configuration.letters.bucket
  key     = "letter"
  content = "dear bob"
}`;

const PAGE = 'docs/guides/kms.md';
const HEADING = 'Manage buckets with Terraform';

test(
  "Terraform applies the manual's example with Keyspan as its proxy",
  { timeout: 900_000 },
  async () => {
    await using scene = await S3Scene.open({}, { buckets: [{ name: 'state' }] });
    const { s3, daemon } = scene;
    const shell = await OfflineShell.open({ prefix, home: daemon.home.root });
    const printed = readFileSync(packageFile('examples/tools/bucket.tf'), 'utf8');
    mkdirSync(join(shell.folder, 'letters'));
    shell.write('letters/main.tf', printed + COMPANIONS);
    // the recipe starts in a folder that has the user's own configuration and state
    const ownState = '{"version": 4, "serial": 1, "lineage": "own"}';
    shell.write('main.tf', 'resource "aws_kms_key" "own" {}');
    shell.write('terraform.tfstate', ownState);
    const [key, variables] = [await scene.key(), await awsEnvironment(daemon)];
    const [recipe = ''] = blocksByHeading(PAGE, 'bash').get(HEADING) ?? [];
    // the provider would inherit the recipe's variable if Terraform started it
    const setup = `eval "$(keyspan env)"; export ${/HTTP_PROXY=\S+/.exec(recipe)?.[0]}`;
    const env = { ...variables, ...(await startProvider(shell, prefix, setup)) };

    await shell.run(recipe, {
      ...env,
      TF_CLI_ARGS_init: `-backend-config=kms_key_id=${key}`,
      TF_CLI_ARGS_apply: '-auto-approve',
    });
    await shell.run('terraform -chdir=letters plan -detailed-exitcode', env);
    expect(await shell.run('cat terraform.tfstate')).toBe(ownState);

    const state = s3.getObject({ Bucket: 'state', Key: 'terraform.tfstate' });
    expect(await state).toMatchObject(withKms(key));
    expect(await textOf(state)).toContain('aws_s3_bucket_server_side_encryption_configuration');
    expect(scene.files().filter((file) => readFileSync(file).includes('aws_s3_bucket'))).toEqual(
      [],
    );
    const letter = await s3.headObject({ Bucket: 'letters', Key: 'letter' });
    expect(letter).toMatchObject({ ServerSideEncryption: 'aws:kms', BucketKeyEnabled: true });
    const { TagSet } = await s3.getBucketTagging({ Bucket: 'letters' });
    expect(TagSet).toEqual([{ Key: 'team', Value: 'post' }]);
    expect((await scene.audit()).map(({ eventName }) => eventName)).toContain(
      'ListTagsForResource',
    );

    await shell.run('terraform -chdir=letters destroy -auto-approve -refresh=false', env);
    expect((await s3.listBuckets()).Buckets?.map(({ Name }) => Name)).toEqual(['state']);
  },
);

test('Terraform manages a bucket over TLS without a proxy', { timeout: 900_000 }, async () => {
  await using scene = await S3Scene.open({ s3RequireTls: true });
  const shell = await OfflineShell.open({ prefix, home: scene.daemon.home.root });
  const [provider = ''] =
    blocksByHeading('docs/reference/s3.md', 'hcl').get('Terraform without a proxy') ?? [];
  const bucket = 'bucket = "letters"\ntags = { team = "post" }';
  shell.write('main.tf', `${provider}\nresource "aws_s3_bucket" "letters" {\n${bucket}\n}`);
  const env = await startProvider(shell, prefix, 'eval "$(keyspan env --tls)"');

  await shell.run('terraform init && terraform apply -auto-approve', env);
  await shell.run('terraform plan -detailed-exitcode', env);
  const { TagSet } = await scene.s3.getBucketTagging({ Bucket: 'letters' });
  expect(TagSet).toEqual([{ Key: 'team', Value: 'post' }]);

  await shell.run('terraform destroy -auto-approve -refresh=false', env);
  expect((await scene.s3.listBuckets()).Buckets).toEqual([]);
});
