// @module-tag long
import { createRequire } from 'node:module';
import {
  buildClient,
  KMS as EncryptionKms,
  getClient,
  KmsKeyringNode,
} from '@aws-crypto/client-node';
import { CloudHSMV2, DescribeClustersCommand } from '@aws-sdk/client-cloudhsm-v2';
import * as newest from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { allow, seedRole } from '../../support/aws/role-project.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { installPackage } from '../../support/programs/npm-tool.js';

const Plaintext = Buffer.from('hello');
const ENCRYPT = { KeyId: 'alias/app', Plaintext };
const misuse = (text: string) => ({ code: 'KeyspanUsage', message: expect.stringContaining(text) });

let keyspan: Keyspan;
let client: KeyspanClient;
beforeAll(async () => {
  keyspan = await startKeyspan({ hsms: 3, seed: seedRole(allow('kms:Encrypt')) });
  client = await keyspan.client();
});
afterEach(() => keyspan.clearFaults());
afterAll(() => keyspan?.stop());

const countKeys = async (): Promise<number> => (await client.kms.listKeys()).Keys.length;

describe.each(['newest', '3.600.0'])('the SDK in version %s', (version) => {
  let sdk = newest;
  const connect = (options = {}) => new sdk.KMS({ ...client.awsConfig, ...options });
  beforeAll(async () => {
    if (version === 'newest') return;
    const project = await installPackage(`@aws-sdk/client-kms@${version}`);
    sdk = createRequire(`${project}/`)('@aws-sdk/client-kms');
  });

  test('keeps its dates, paginators, error classes and request ids', async () => {
    const kms = connect();
    const { KeyMetadata, $metadata } = await kms.createKey({});
    expect(KeyMetadata?.CreationDate).toBeInstanceOf(Date);
    const sizes = [];
    for await (const page of sdk.paginateListKeys({ client: kms, pageSize: 1 }, {})) {
      sizes.push(page.Keys?.length);
    }
    expect(sizes).toEqual(Array.from({ length: await countKeys() }, () => 1));
    const error = await kms.describeKey({ KeyId: 'alias/none' }).catch((caught) => caught);
    expect(error).toBeInstanceOf(sdk.NotFoundException);

    const readLog = async () =>
      String((await quickKeyspan(['audit', 'tail', '--json'], { home: keyspan.home })).stdout);
    await expect.poll(readLog).toContain(`"${error.$metadata.requestId}"`);
    expect(await readLog()).toContain(`"${$metadata.requestId}"`);
  });

  test("acts as the connection's role", async () => {
    const role = await keyspan.client((await keyspan.as('role/app')).aws.credentials);
    const kms = new sdk.KMS(role.awsConfig);
    const { CiphertextBlob } = await kms.encrypt(ENCRYPT);
    await expect(kms.decrypt({ CiphertextBlob })).rejects.toMatchObject({
      name: 'AccessDeniedException',
    });
  });

  test('refuses another caller, region, endpoint or transport, and changes nothing', async () => {
    const { credentials, endpoint } = (await keyspan.as('role/app')).aws;
    const before = await countKeys();
    const refusals = [
      [connect({ credentials }), 'the caller'],
      [connect({ credentials: async () => credentials }), 'the caller'],
      [new sdk.KMS({ credentials, ...client.awsConfig }), 'the caller'],
      [connect({ profile: 'app' }), 'profile'],
      [connect({ region: 'eu-west-1' }), '/v1/eu-west-1'],
      [connect({ region: async () => 'eu-west-1' }), '/v1/eu-west-1'],
      [connect({ endpoint: 'http://127.0.0.1:1' }), 'The endpoint'],
      [connect({ endpoint, requestHandler: { requestTimeout: 1_000 } }), 'requestHandler'],
    ] as const;
    for (const [kms, text] of refusals) {
      await expect(kms.createKey({})).rejects.toMatchObject(misuse(text));
    }
    expect(await countKeys()).toBe(before);
  });

  test("accepts the installation's endpoint under each of its names", async () => {
    const { endpoint: own } = keyspan.aws;
    for (const endpoint of [own, own.replace('127.0.0.1', 'localhost')]) {
      expect(await connect({ endpoint }).encrypt(ENCRYPT)).toHaveProperty('CiphertextBlob');
    }
  });

  test.each([
    ['its response is lost', { drop: true }],
    ['it reports an error for its success', { error: 'KMSInternalException' }],
  ])('a change takes effect once if %s', async (_, fault) => {
    const before = await countKeys();
    await keyspan.fault({ action: 'kms:CreateKey', when: 'after', times: 2, ...fault });
    await connect().createKey({});
    expect(await keyspan.faults()).toMatchObject([{ fired: 2 }]);
    expect(await countKeys()).toBe(before + 1);
  });

  test('one command that is sent twice makes two changes', async () => {
    const [kms, command, before] = [connect(), new sdk.CreateKeyCommand({}), await countKeys()];
    await kms.send(command);
    await kms.send(command);
    expect(await countKeys()).toBe(before + 2);
  });

  test("the application's settings decide whether an error is retried", async () => {
    await keyspan.fault({ action: 'kms:Encrypt', error: 'ThrottlingException', times: 2 });
    await expect(connect({ maxAttempts: 1 }).encrypt(ENCRYPT)).rejects.toMatchObject({
      name: 'ThrottlingException',
    });
    expect((await connect().encrypt(ENCRYPT)).$metadata.attempts).toBe(2);
  });

  test('a signal cancels a command before it is sent, and while it waits', async () => {
    const before = await countKeys();
    const early = connect().createKey({}, { abortSignal: AbortSignal.abort() });
    await expect(early).rejects.toMatchObject({ name: 'AbortError' });
    expect(await countKeys()).toBe(before);

    await keyspan.fault({ action: 'kms:Encrypt', delay: 60_000 });
    const controller = new AbortController();
    const waiting = connect().encrypt(ENCRYPT, { abortSignal: controller.signal });
    await expect.poll(() => keyspan.faults()).toMatchObject([{ fired: 1 }]);
    controller.abort(new Error('the user has left'));
    await expect(waiting).rejects.toMatchObject({ name: 'AbortError' });
  });

  test('destroy leaves the client open, and a closed client fails', async () => {
    const own = await keyspan.client();
    new sdk.KMS(own.awsConfig).destroy();
    const kms = new sdk.KMS({ ...own.awsConfig, endpoint: keyspan.aws.endpoint });
    await kms.encrypt(ENCRYPT);
    await own.close();
    await expect(kms.encrypt(ENCRYPT)).rejects.toMatchObject({ code: 'KeyspanConnection' });
  });
});

test("another service's request is refused", async () => {
  const refusal = misuse('only for KMS');
  const foreign = new newest.KMS(client.awsConfig).send(new DescribeClustersCommand({}));
  await expect(foreign).rejects.toMatchObject(refusal);
  await expect(new S3(client.awsConfig).listBuckets({})).rejects.toMatchObject(refusal);
  await expect(new CloudHSMV2(client.awsConfig).describeClusters({})).rejects.toMatchObject(
    refusal,
  );
});

test('the Encryption SDK works on top', async () => {
  const { Arn } = await client.kms.describeKey('alias/app');
  const clientProvider = getClient(EncryptionKms, client.awsConfig);
  const keyring = new KmsKeyringNode({ generatorKeyId: Arn, clientProvider });
  const { encrypt, decrypt } = buildClient();
  const { result } = await encrypt(keyring, Plaintext);
  expect((await decrypt(keyring, result)).plaintext).toEqual(Plaintext);
});

test("a test's reasons include the SDK's refused requests", async () => {
  await using own = await keyspan.beginTest('own');
  const kms = new newest.KMS((await own.client()).awsConfig);
  await expect(kms.describeKey({ KeyId: 'alias/missing' })).rejects.toThrow('alias/missing');
  expect(await own.refusals()).toContain('alias/missing');
});

test("connect follows the variables of a test's account, and no other AWS credentials", async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  const findAccount = async (env: Record<string, string>, options = {}) => {
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
    await using own = await KeyspanClient.connect(options);
    const [username = '', password = ''] = keyspan.env['CLOUDHSM_PIN']?.split(':') ?? [];
    await using _session = await own.session({ username, password });
    return (await own.kms.createKey()).AWSAccountId;
  };
  const [first, second] = [await keyspan.account(), await keyspan.account()];
  expect([await findAccount(first.env), await findAccount(second.env)]).toEqual([
    first.id,
    second.id,
  ]);
  expect(await findAccount(first.env, { credentials: second.aws.credentials })).toBe(second.id);
  expect((await (await keyspan.client()).kms.createKey()).AWSAccountId).toBe(keyspan.accountId);
  const { AWS_ACCESS_KEY_ID = '', AWS_SECRET_ACCESS_KEY = '' } = first.env;
  const onlyKey = { ...keyspan.env, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY };
  expect(await findAccount(onlyKey)).toBe(keyspan.accountId);
});
