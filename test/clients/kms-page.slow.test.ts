import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { KMS_ACTIONS } from '../../src/protocol/aws/kms.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { RecipeFolder } from '../support/manual/recipes.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { anchorsIn } from '../support/tidy.js';

const PAGE = 'docs/guides/kms.md';
const page = readFileSync(packageFile(PAGE), 'utf8');
/** The section on S3 needs a newer AWS CLI, so s3.slow.test.ts runs it. */
const sections = (page.match(/^## .*/gm) ?? [])
  .filter((heading) => !heading.includes('S3'))
  .map((heading) => `${PAGE}#${anchorsIn(heading)[0]}`);

const SIGN_TOKEN = `
import { createPublicKey } from 'node:crypto';
import { GetPublicKeyCommand, KMSClient, SignCommand } from '@aws-sdk/client-kms';
import { jwtVerify } from 'jose';

const kms = new KMSClient(); // finds Keyspan through AWS_ENDPOINT_URL
const KeyId = 'alias/tokens';
const part = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
const content = part({ alg: 'PS256' }) + '.' + part({ sub: 'bob' });
const signing = { KeyId, Message: Buffer.from(content), SigningAlgorithm: 'RSASSA_PSS_SHA_256' };
const { Signature } = await kms.send(new SignCommand(signing));
const token = content + '.' + Buffer.from(Signature).toString('base64url');

const { PublicKey } = await kms.send(new GetPublicKeyCommand({ KeyId }));
const key = createPublicKey({ key: Buffer.from(PublicKey), format: 'der', type: 'spki' });
console.log((await jwtVerify(token, key)).payload.sub);
`;

describe('KMS from a shell', { tags: 'aws-cli' }, () => {
  let daemon: DaemonFixture;
  let folder: RecipeFolder;
  beforeAll(async () => {
    daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
    folder = new RecipeFolder(daemon.home.root);
    symlinkSync(join(await awsCli(), 'aws'), join(folder.path, 'aws'));
    folder.write('note.txt', 'dear bob\n');
  });
  afterAll(async () => {
    folder?.[Symbol.dispose]();
    await daemon?.[Symbol.asyncDispose]();
  });
  /** The tests' own `aws` always names the endpoint. */
  const run = (script: string): string => folder.run(`eval "$(keyspan env)"\n${script}`);

  test("the page's commands print what it shows, and AWS would refuse none", async () => {
    await expectWalkthrough(sections, (script) => Promise.resolve(folder.run(script)));
    expect(await callOperator(daemon.leader.home, 'LenienciesTake')).toMatchObject({ requests: 0 });
  });

  test('jose verifies a JSON Web Token that KMS has signed', () => {
    folder.write('token.mjs', SIGN_TOKEN);
    const output = run(`
      keyspan key create --spec RSA_2048 --usage sign --alias tokens > /dev/null
      node --no-warnings token.mjs`);
    expect(output).toBe('bob\n');
  });

  test('the AWS CLI imports material that OpenSSL has wrapped', () => {
    const output = run(String.raw`
      KEY=$(aws kms create-key --origin EXTERNAL --query KeyMetadata.KeyId --output text)
      aws kms get-parameters-for-import --key-id "$KEY" --wrapping-key-spec RSA_3072 \
        --wrapping-algorithm RSAES_OAEP_SHA_256 --query '[PublicKey,ImportToken]' \
        --output text > parameters.txt
      cut -f 1 parameters.txt | base64 --decode > wrapping-key.bin
      cut -f 2 parameters.txt | base64 --decode > token.bin
      openssl rand -out material.bin 32
      openssl pkeyutl -encrypt -in material.bin -out wrapped.bin -inkey wrapping-key.bin \
        -keyform DER -pubin -pkeyopt rsa_padding_mode:oaep -pkeyopt rsa_oaep_md:sha256
      aws kms import-key-material --key-id "$KEY" --encrypted-key-material fileb://wrapped.bin \
        --import-token fileb://token.bin --expiration-model KEY_MATERIAL_DOES_NOT_EXPIRE
      aws kms describe-key --key-id "$KEY" --query KeyMetadata.KeyState --output text`);
    expect(output).toMatch(/^Enabled\n$/m);
  });

  test("decrypt finds the key's region in the file", () => {
    const output = run(`
      keyspan key create --alias far --region eu-west-1 > /dev/null
      keyspan encrypt note.txt --key far --region eu-west-1 -o note.far
      keyspan decrypt note.far`);
    expect(output).toBe('dear bob\n');
  });
});

test('the page has the right number of actions', () => {
  expect(page).toContain(`all ${Object.keys(KMS_ACTIONS).length} actions of the KMS API`);
});
