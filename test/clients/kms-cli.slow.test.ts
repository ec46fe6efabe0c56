// @module-tag aws-cli
// @module-tag debian-aws-cli
// @module-tag long
import * as sdk from '@aws-sdk/client-kms';
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { awsCli } from '../support/aws/aws-cli.js';
import { cliExamples, fieldsShown, type CliExample } from '../support/manual/cli-examples.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { awsEnvironment, kmsClient } from '../support/kms/kms-client.js';

/** The examples in the AWS CLI manual use two accounts, whose keys have the same ids. */
const ACCOUNTS = ['111122223333', '123456789012'] as const;
const KEY = '1234abcd-12ab-34cd-56ef-1234567890ab';
const OTHER = '0987dcba-09fe-87dc-65ba-ab0987654321';
/** In the examples for these actions, the manual's key is an RSA key. */
const RSA_KEYS = {
  sign: '1234abcd-12ab-34cd-56ef-1234567890ac',
  decrypt: '1234abcd-12ab-34cd-56ef-1234567890ad',
};
const RSA_KEY_BY_EXAMPLE: Readonly<Record<string, string>> = {
  sign: RSA_KEYS.sign,
  verify: RSA_KEYS.sign,
  'get-public-key': RSA_KEYS.decrypt,
  'encrypt 2': RSA_KEYS.decrypt,
  'decrypt 2': RSA_KEYS.decrypt,
};
/** These examples encrypt and decrypt the same file, so they run together. */
const RSA_PAIR = ['encrypt 2', 'decrypt 2'];

const TEXT = 'hello world\n';

const rsaKeySeeds = (account: string): object[] => [
  { id: RSA_KEYS.sign, account, keySpec: 'RSA_2048', keyUsage: 'SIGN_VERIFY' },
  { id: RSA_KEYS.decrypt, account, keySpec: 'RSA_2048', keyUsage: 'ENCRYPT_DECRYPT' },
];

/** Builds the seed data that the examples expect to find in an account. */
function buildSeed(account: string): unknown {
  const arn = (name: string): string => `arn:aws:iam::${account}:${name}`;
  const grant = (grantee: string, operations: string[]): object => ({
    grantee: arn(grantee),
    operations,
    retiring: arn('user/ExampleAdmin'),
    encryptionContextSubset: { Department: 'IT' },
  });
  const trust = {
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal: { AWS: account }, Action: 'sts:AssumeRole' }],
  };
  // an account cannot have two user names that differ only in case
  const example = account === ACCOUNTS[0] ? 'ExampleUser' : 'exampleUser';
  const users = ['ExampleAdmin', example, 'test-user'];
  const roles = ['ExampleRole', 'adminRole'];
  return {
    accounts: {
      [account]: {
        users: users.map((name) => ({ name })),
        roles: roles.map((name) => ({ name, trust })),
      },
    },
    keys: [
      {
        id: KEY,
        account,
        aliases: ['alias/ExampleAlias', 'alias/oregon-test-key', 'alias/project121-test'],
        tags: { Dept: 'IT', Purpose: 'Test' },
        grants: [grant(`user/${example}`, ['Encrypt'])],
      },
      {
        id: OTHER,
        account,
        aliases: ['alias/test-key'],
        grants: [grant('role/ExampleRole', ['Decrypt'])],
      },
      ...(account === ACCOUNTS[0] ? rsaKeySeeds(account) : []),
    ],
  };
}

interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** An account with a working folder, and a bash shell that has Debian's AWS CLI. */
interface Workspace {
  readonly daemon: DaemonFixture;
  readonly client: sdk.KMSClient;
  readonly folder: string;
  readonly bash: (script: string, cwd?: string) => Promise<Outcome>;
}

async function createWorkspace(account: string): Promise<Workspace> {
  const daemon = DaemonFixture.prepare();
  const folder = join(daemon.home.root, 'desk');
  mkdirSync(folder, { recursive: true });
  const seed = join(folder, 'seed.json');
  writeFileSync(seed, JSON.stringify(buildSeed(account)));
  await daemon.up({ hsms: 1, port: 0, account, region: 'us-west-2', seed });
  const told = await awsEnvironment(daemon);
  const PATH = `${await awsCli()}:${process.env['PATH']}`;
  const env = { ...told, PATH, HOME: folder, LC_ALL: 'C.UTF-8' };
  const bash = (script: string, cwd = folder): Promise<Outcome> =>
    new Promise((resolve) => {
      const args = ['-c', `set -eo pipefail\n${script}`];
      execFile('bash', args, { cwd, env }, (error, stdout, stderr) => {
        resolve({ code: error ? Number(error.code) : 0, stdout, stderr });
      });
    });
  const client = await kmsClient(daemon);
  return { daemon, client, folder, bash };
}

const workspaces = new Map<string, Workspace>();
beforeAll(async () => {
  await Promise.all(
    ACCOUNTS.map(async (account) => {
      workspaces.set(account, await createWorkspace(account));
    }),
  );
});
afterAll(async () => {
  for (const { client } of workspaces.values()) client.destroy();
  await Promise.all([...workspaces.values()].map(({ daemon }) => daemon[Symbol.asyncDispose]()));
});
const getWorkspace = (account: string = ACCOUNTS[0]): Workspace =>
  workspaces.get(account) as Workspace;
/** Returns the workspace of the account that an example refers to. */
const workspaceFor = ({ script }: CliExample): Workspace =>
  getWorkspace(ACCOUNTS.find((account) => script.includes(account)));

/** Newer versions of the CLI have this example, whose public key is not even valid base64. */
const BROKEN = 'derive-shared-secret 1';
const examples = cliExamples('kms').filter(({ name }) => name !== BROKEN);
const named = (name: string): CliExample => {
  const found = examples.find((example) => example.name === name);
  if (!found) throw new Error(`the manual has no example ${name}`);
  return found;
};

/** Examples that use custom key stores, which the account does not have. */
const KEY_STORE_EXAMPLES = [
  'connect-custom-key-store 1',
  'create-key 7',
  'create-key 8',
  'delete-custom-key-store 1',
  'describe-custom-key-stores 1',
  'describe-custom-key-stores 2',
  'describe-custom-key-stores 3',
  'disconnect-custom-key-store 1',
  'update-custom-key-store 1',
  'update-custom-key-store 2',
  'update-custom-key-store 3',
  'update-custom-key-store 5',
];

/** Examples that cannot run in a shell as written, each with the reason and a fix. */
const SCRIPT_FIXES: Readonly<Record<string, (script: string) => string>> = {
  // the example has a shell prompt before the command
  'disconnect-custom-key-store 1': (script) => script.replace(/^\$ /, ''),
  // the example omits `aws kms`
  'delete-custom-key-store 1': (script) => `aws kms ${script}`,
  // AWS's own pattern for cluster ids does not allow the digit 1
  'create-custom-key-store 1': (script) => script.replace('cluster-1a', 'cluster-2a'),
  'update-custom-key-store 3': (script) => script.replace('cluster-1a', 'cluster-2a'),
  // newer versions of the CLI also print the policy's name
  'put-key-policy 2': (script) => `${script} --query Policy`,
  // the first line accidentally assigns an array
  'sign 1': (script) => script.replace(/^msg=.*$/m, ''),
  // a backslash is followed by spaces, so the command ends there instead of continuing
  're-encrypt 1': (script) => script.replace(/\\ +$/m, '\\'),
};

const PATTERN = /\(ValidationException\).*'xksProxyAuthenticationCredential\.accessKeyId'/;

/**
 * Examples that refer to something that the account does not have, and the error that each one
 * fails with.
 */
const EXPECTED_FAILURES: Readonly<Record<string, RegExp>> = {
  ...Object.fromEntries(
    KEY_STORE_EXAMPLES.map((name) => [name, /\(CustomKeyStoreNotFoundException\)/]),
  ),
  'create-custom-key-store 1': /\(CloudHsmClusterNotFoundException\)/,
  // these need a key with imported material
  'delete-imported-key-material 1': /\(UnsupportedOperationException\).* origin is AWS_KMS/,
  'get-parameters-for-import 1': /\(UnsupportedOperationException\).* origin is AWS_KMS/,
  // so does this one, and its expiry date is in the past
  'import-key-material 1': /\((?:UnsupportedOperationException|ValidationException)\)/,
  // this needs a multi-Region key in another region
  'describe-key 3': /\(NotFoundException\).*Invalid arn ap-northeast-1/,
  // these use access key ids that AWS's own pattern rejects: it allows neither 0 nor 1
  'create-custom-key-store 2': PATTERN,
  'create-custom-key-store 3': PATTERN,
  'update-custom-key-store 4': PATTERN,
  // KMS assigns grant ids, so the examples' ids do not exist
  'retire-grant 1': /\(AccessDeniedException\)/,
  'revoke-grant 1': /\((?:NotFoundException|InvalidGrantIdException)\)/,
};

/**
 * Fields that the manual shows only because its output is for another kind of key, or comes from an
 * older CLI. This CLI removes `Truncated` when it merges pages.
 */
const NOT_SHOWN = ['SigningAlgorithms', 'MacAlgorithms', 'Truncated'];

function script({ name, script: text }: CliExample): string {
  const mended = SCRIPT_FIXES[name]?.(text) ?? text;
  const rsaKey = RSA_KEY_BY_EXAMPLE[name] ?? RSA_KEY_BY_EXAMPLE[name.split(' ')[0] ?? ''];
  return rsaKey === undefined ? mended : mended.replace(KEY, rsaKey).replace(OTHER, rsaKey);
}

/** Prepares the keys for examples that need more than the seed data. */
const BEFORE: Readonly<Record<string, (at: Workspace) => Promise<unknown>>> = {
  'cancel-key-deletion 1': ({ client }) =>
    client.send(new sdk.ScheduleKeyDeletionCommand({ KeyId: KEY })),
  'enable-key 1': ({ client }) => client.send(new sdk.DisableKeyCommand({ KeyId: KEY })),
  'list-key-rotations 1': ({ client }) =>
    client.send(new sdk.RotateKeyOnDemandCommand({ KeyId: KEY })),
  'get-key-rotation-status 1': ({ client }) =>
    client.send(new sdk.EnableKeyRotationCommand({ KeyId: KEY })),
};

async function run(example: CliExample, folder = workspaceFor(example).folder): Promise<Outcome> {
  const at = workspaceFor(example);
  // another example's failure may have emptied this file
  writeFileSync(join(folder, 'ExamplePlaintextFile'), TEXT);
  for (const [file, text] of example.files) writeFileSync(join(folder, file), text);
  await BEFORE[example.name]?.(at);
  return await at.bash(script(example), folder);
}

/** Writes the files that the examples read but do not create themselves. */
function writeInputFiles(folder: string, ciphertext: Uint8Array): void {
  writeFileSync(join(folder, 'ExampleEncryptedFile'), ciphertext);
  const names = ['UnsignedMessage', 'EncodedMessage', 'ExampleSignature', 'customerCA.crt'];
  for (const name of [...names, 'EncryptedKeyMaterial.bin', 'ImportToken.bin']) {
    writeFileSync(join(folder, name), 'of no importance');
  }
}

describe('the examples of the AWS CLI’s manual', () => {
  let refusals: Promise<ReadonlyMap<string, Outcome>>;
  beforeAll(async () => {
    for (const { folder, client } of workspaces.values()) {
      const Plaintext = Buffer.from(TEXT);
      const made = await client.send(new sdk.EncryptCommand({ KeyId: KEY, Plaintext }));
      writeInputFiles(folder, made.CiphertextBlob ?? Plaintext);
    }
    refusals = runFailingExamples();
  });

  /**
   * Runs the examples that are expected to fail. They change nothing, so they run alongside the
   * others in a separate folder.
   */
  async function runFailingExamples(): Promise<ReadonlyMap<string, Outcome>> {
    const folder = join(getWorkspace().folder, 'refusals');
    mkdirSync(folder);
    const ends = new Map<string, Outcome>();
    for (const name of Object.keys(EXPECTED_FAILURES)) {
      // a failed example empties its output file
      writeInputFiles(folder, Buffer.from(TEXT));
      ends.set(name, await run(named(name), folder));
    }
    return ends;
  }

  test('are found, and include every example that this file lists', () => {
    expect(examples.length).toBeGreaterThan(60);
    const listed = [...Object.keys(SCRIPT_FIXES), ...Object.keys(EXPECTED_FAILURES)];
    expect(listed.filter((name) => !examples.some((one) => one.name === name))).toEqual([]);
  });

  const runnable = examples.filter(
    ({ name }) => !RSA_PAIR.includes(name) && !EXPECTED_FAILURES[name],
  );
  test.each(runnable)('$name', async (example) => {
    // every example starts with the key enabled
    const { client, folder } = workspaceFor(example);
    const { KeyMetadata } = await client.send(new sdk.DescribeKeyCommand({ KeyId: KEY }));
    if (KeyMetadata?.KeyState === 'PendingDeletion') {
      await client.send(new sdk.CancelKeyDeletionCommand({ KeyId: KEY }));
    }
    await client.send(new sdk.EnableKeyCommand({ KeyId: KEY }));
    const { code, stdout, stderr } = await run(example);
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    if (example.output === undefined) expect(stdout).toBe('');
    else {
      expect(() => JSON.parse(stdout) as unknown).not.toThrow();
      const answered = fieldsShown(stdout);
      const shown = [...fieldsShown(example.output)].filter((name) => !NOT_SHOWN.includes(name));
      expect(shown.filter((name) => !answered.has(name))).toEqual([]);
    }
    if (example.name === 'decrypt 1') {
      const text = readFileSync(join(folder, 'ExamplePlaintextFile'), 'utf8');
      expect(text).toBe(TEXT);
    }
    if (example.name === 'generate-random 1') {
      expect(readFileSync(join(folder, 'ExampleRandom'))).toHaveLength(32);
    }
  });

  test('for an RSA key decrypt what they encrypted', async () => {
    const folder = join(getWorkspace().folder, 'rsa');
    mkdirSync(folder);
    for (const name of RSA_PAIR) {
      expect(await run(named(name), folder)).toEqual({ code: 0, stdout: '', stderr: '' });
    }
    expect(readFileSync(join(folder, 'ExampleEncryptedFile'))).toHaveLength(256);
    expect(readFileSync(join(folder, 'ExamplePlaintextFile'), 'utf8')).toBe(TEXT);
  });

  test.each(Object.entries(EXPECTED_FAILURES))(
    '%s fails because it refers to something that does not exist here',
    async (name, end) => {
      const { code, stderr } = (await refusals).get(name) ?? {};
      expect([code, stderr]).toEqual([254, expect.stringMatching(end)]);
    },
  );

  test.each(['retire-grant 1', 'revoke-grant 1'])(
    '%s works with an existing grant id',
    async (name) => {
      const { client, bash } = workspaceFor(named(name));
      const { GrantId = '' } = await client.send(
        new sdk.CreateGrantCommand({
          KeyId: KEY,
          GranteePrincipal: `arn:aws:iam::${ACCOUNTS[0]}:user/ExampleUser`,
          Operations: ['Encrypt'],
        }),
      );
      const { stdout, code } = await bash(script(named(name)).replace(/[0-9a-f]{64}/, GrantId));
      expect([code, stdout]).toEqual([0, '']);
      const { Grants } = await client.send(new sdk.ListGrantsCommand({ KeyId: KEY }));
      expect(Grants?.map((grant) => grant.GrantId)).not.toContain(GrantId);
    },
  );
});

/** The commands that every introduction to KMS starts with. */
const TUTORIAL = `
KEY_ID=$(aws kms create-key --description 'my first key' --query KeyMetadata.KeyId --output text)
aws kms create-alias --alias-name alias/tutorial --target-key-id $KEY_ID
echo 'This is my secret' > secret.txt
aws kms encrypt --key-id alias/tutorial --plaintext fileb://secret.txt \\
  --output text --query CiphertextBlob | base64 --decode > secret.enc
! grep -q secret secret.enc
aws kms decrypt --ciphertext-blob fileb://secret.enc \\
  --output text --query Plaintext | base64 --decode
NEW=$(aws kms create-key --query KeyMetadata.Arn --output text)
aws kms re-encrypt --ciphertext-blob fileb://secret.enc --destination-key-id $NEW \\
  --output text --query CiphertextBlob | base64 --decode > secret.new
aws kms decrypt --key-id $NEW --ciphertext-blob fileb://secret.new \\
  --output text --query Plaintext | base64 --decode
aws kms enable-key-rotation --key-id $KEY_ID
aws kms get-key-rotation-status --key-id $KEY_ID --query KeyRotationEnabled
aws kms schedule-key-deletion --key-id $KEY_ID --pending-window-in-days 7 \\
  --query KeyState --output text
aws kms decrypt --ciphertext-blob fileb://secret.enc 2>&1 | tail -n 1 || true
aws kms cancel-key-deletion --key-id $KEY_ID --query KeyId --output text | sed 's|.*/||'
aws kms describe-key --key-id $KEY_ID --query KeyMetadata.KeyState --output text
aws kms enable-key --key-id $KEY_ID
aws kms decrypt --ciphertext-blob fileb://secret.enc \\
  --output text --query Plaintext | base64 --decode
`;

test('the commands of a typical first tutorial work', async () => {
  const { code, stdout, stderr } = await getWorkspace().bash(TUTORIAL);
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  const pending = `arn:aws:kms:us-west-2:${ACCOUNTS[0]}:key/`;
  expect(stdout.split('\n')).toEqual([
    'This is my secret',
    'This is my secret',
    'true',
    'PendingDeletion',
    expect.stringMatching(
      new RegExp(`\\(KMSInvalidStateException\\).*: ${pending}.* is pending deletion\\.$`),
    ) as string,
    expect.stringMatching(/^[0-9a-f-]{36}$/) as string,
    'Disabled',
    'This is my secret',
    '',
  ]);
});

/** The developer guide's "Importing key material", with its openssl commands, for a private key. */
const GUIDE = `
openssl genpkey -quiet -algorithm RSA -pkeyopt rsa_keygen_bits:2048 -out key.pem
openssl pkcs8 -topk8 -nocrypt -outform DER -in key.pem -out PlaintextKeyMaterial.bin
KEY_ID=$(aws kms create-key --origin EXTERNAL --key-spec RSA_2048 --key-usage SIGN_VERIFY \\
  --query KeyMetadata.KeyId --output text)
aws kms get-parameters-for-import --key-id $KEY_ID --wrapping-key-spec RSA_3072 \\
  --wrapping-algorithm RSA_AES_KEY_WRAP_SHA_256 --query '[PublicKey,ImportToken]' \\
  --output text > parameters.txt
cut -f 1 parameters.txt > PublicKey.b64
cut -f 2 parameters.txt > importtoken.b64
openssl enc -d -base64 -A -in PublicKey.b64 -out WrappingPublicKey.bin
openssl enc -d -base64 -A -in importtoken.b64 -out ImportToken.bin
openssl rand -out aes-key.bin 32
openssl enc -id-aes256-wrap-pad -K "$(od -An -v -tx1 < aes-key.bin | tr -d ' \\n')" -iv A65959A6 \\
  -in PlaintextKeyMaterial.bin -out key-material-wrapped.bin
openssl pkeyutl -encrypt -in aes-key.bin -out aes-key-wrapped.bin \\
  -inkey WrappingPublicKey.bin -keyform DER -pubin -pkeyopt rsa_padding_mode:oaep \\
  -pkeyopt rsa_oaep_md:sha256 -pkeyopt rsa_mgf1_md:sha256
cat aes-key-wrapped.bin key-material-wrapped.bin > EncryptedKeyMaterial.bin
aws kms import-key-material --key-id $KEY_ID \\
  --encrypted-key-material fileb://EncryptedKeyMaterial.bin \\
  --import-token fileb://ImportToken.bin \\
  --expiration-model KEY_MATERIAL_EXPIRES --valid-to "$(date -u -d '+1 day' +%Y-%m-%dT%H:%M:%SZ)" \\
  > imported.json
aws kms describe-key --key-id $KEY_ID --output text \\
  --query 'KeyMetadata.[KeyState,ExpirationModel]'
echo 'a release' > release.txt
aws kms sign --key-id $KEY_ID --message fileb://release.txt --output text --query Signature \\
  --signing-algorithm RSASSA_PKCS1_V1_5_SHA_256 | base64 --decode > release.sig
openssl pkey -in key.pem -pubout -out public.pem
openssl dgst -sha256 -verify public.pem -signature release.sig release.txt
`;

test('a private key is imported as the developer guide describes', async () => {
  const { code, stdout, stderr } = await getWorkspace().bash(GUIDE);
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  expect(stdout).toBe('Enabled\tKEY_MATERIAL_EXPIRES\nVerified OK\n');
}, 60_000);
