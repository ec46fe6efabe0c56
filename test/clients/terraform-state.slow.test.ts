// The manual's recipes for Terraform, in a project that has a state and a backend of its own.
// @module-tag long
import { once } from 'node:events';
import { cpSync, mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { S3Scene } from '../support/aws/s3-scene.js';
import { loadRecipes } from '../support/manual/recipes.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { OfflineShell } from '../support/programs/offline-shell.js';
import { startProvider } from '../support/programs/terraform-provider.js';

const PATIENT = { timeout: 900_000 };
const APPLY = loadRecipes('docs/guides/aws-endpoint.md')('Use Terraform');
const ASK = loadRecipes('docs/guides/service-keys.md')('Ask about a key from Terraform');

let prefix: string;
beforeAll(() => {
  prefix = condaPackages('terraform', 'terraform-provider-aws=6');
}, INSTALL_TIMEOUT_MS);

const ALARMS = `
  module "names" { source = "../names" }
  data "aws_caller_identity" "own" {}
  resource "aws_kms_key" "alarms" {}
  resource "aws_kms_key_policy" "alarms" {
    key_id = aws_kms_key.alarms.id
    policy = jsonencode({
      Version = "2012-10-17"
      Statement = [{
        Effect    = "Allow"
        Principal = {
          AWS     = data.aws_caller_identity.own.account_id
          Service = "cloudwatch.amazonaws.com"
        }
        Action    = "kms:*"
        Resource  = "*"
      }]
    })
  }
  resource "aws_kms_alias" "alarms" {
    name          = module.names.alias
    target_key_id = aws_kms_key.alarms.id
  }
  resource "aws_sns_topic" "alarms" { kms_master_key_id = aws_kms_key.alarms.id }`;

const STATE = JSON.stringify({
  version: 4,
  serial: 1,
  lineage: 'own',
  resources: [
    {
      mode: 'managed',
      type: 'aws_kms_key',
      name: 'alarms',
      provider: 'provider["registry.terraform.io/hashicorp/aws"]',
      instances: [{ attributes: { id: '1234abcd-12ab-34cd-56ef-1234567890ab' } }],
    },
  ],
});

const LIST_FILES = `find app names states -path app/.terraform/keyspan -prune \\
  -o -type f -exec sha256sum {} + | sort`;

/** Stands for both the user's backend and the user's AWS account. */
async function startOwnServer(): Promise<{ url: string; requests: string[] }> {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    requests.push(`${request.method} ${request.url}`);
    response.writeHead(request.url === '/state' ? 200 : 403).end(STATE);
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

async function createProject(scene: S3Scene, backend: string, resources: string) {
  const shell = await OfflineShell.open({ prefix, home: scene.daemon.home.root });
  const { url, requests } = await startOwnServer();
  for (const folder of ['app', 'names', 'states']) mkdirSync(join(shell.folder, folder));
  cpSync(packageFile('examples/tools/terraform.sh'), join(shell.folder, 'app/terraform.sh'));
  shell.write('names/main.tf', 'output "alias" { value = "alias/alarms" }');
  shell.write(backend === '' ? 'app/terraform.tfstate' : 'states/own', STATE);
  shell.write(
    'app/main.tf',
    `terraform {
      ${backend.replace('URL', url).replace('HOST', new URL(url).host).replace('TOP', shell.folder)}
    }
    provider "aws" {
      region = "eu-west-1"
      allowed_account_ids = ["111122223333"]
      endpoints {
        kms = "${url}"
        sts = "${url}"
      }
    }
    ${resources}`,
  );
  return { shell, requests };
}

test.for([
  ['a local state', '', {}],
  ['a remote backend', 'backend "http" { address = "URL/state" }', {}],
  [
    'a backend and variables that name it',
    'backend "local" { path = "TOP/states/own" }',
    { TF_DATA_DIR: '../states/data', TF_CLI_ARGS_apply: '-state=../states/own' },
  ],
] as const)('asking about a key does not touch %s', PATIENT, async ([, backend, variables]) => {
  await using scene = await S3Scene.open();
  const { shell, requests } = await createProject(scene, backend, ALARMS);
  const env = { ...variables, ...(await startProvider(shell, prefix, 'eval "$(keyspan env)"')) };
  await shell.run('cd app; terraform init', env);
  const before = await shell.run(LIST_FILES);
  requests.length = 0;

  const { stdout } = await shell.start(`cd app\n${ASK}`, env).ended;
  expect(await shell.run(LIST_FILES)).toBe(before);
  expect(requests).toEqual([]);
  expect(stdout).toMatch(/^WORKS\.$/m);
  expect(await shell.run('ls -A')).not.toContain('.keyspan-');
});

test('the script sets the proxy for a bucket, and keeps its own state', PATIENT, async () => {
  await using scene = await S3Scene.open();
  const bucket = 'resource "aws_s3_bucket" "letters" {\nbucket = "letters"\ntags = { a = "b" }\n}';
  const { shell, requests } = await createProject(scene, 'cloud { hostname = "HOST" }', bucket);
  const before = await shell.run(LIST_FILES);

  await shell.run(`cd app\n${APPLY} -auto-approve`);
  expect(await shell.run('cd app; bash terraform.sh state list')).toBe('aws_s3_bucket.letters\n');
  const { TagSet } = await scene.s3.getBucketTagging({ Bucket: 'letters' });
  expect(TagSet).toEqual([{ Key: 'a', Value: 'b' }]);
  expect(await shell.run(LIST_FILES)).toBe(before);
  expect(requests).toEqual([]);
});

test.for(['apply saved', 'plan -out=saved', 'apply -state ../states/own'])(
  'the script refuses `%s`, which may lead to the real state',
  PATIENT,
  async (words) => {
    await using scene = await S3Scene.open();
    const backend = 'backend "local" { path = "TOP/states/own" }';
    const { shell } = await createProject(scene, backend, 'resource "terraform_data" "new" {}');
    await shell.run(`cd app; terraform init
      terraform plan -refresh=false -target terraform_data.new -out=saved`);
    const before = await shell.run(LIST_FILES);

    const { stdout } = await shell.start(`cd app; bash terraform.sh ${words}`).ended;
    expect(await shell.run(LIST_FILES)).toBe(before);
    expect(stdout).toContain('takes no saved plan');
  },
);
