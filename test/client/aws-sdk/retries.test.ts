// AWS's SDK retries errors, and the client resends only after a lost connection.
import { KMS } from '@aws-sdk/client-kms';
import { AwsSmithyRpcV2CborProtocol } from '@aws-sdk/core/protocols';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { KeyspanError, type ErrorCode } from '../../../src/core/errors.js';
import { DroppedResponse } from '../../../src/core/faults/application-faults.js';
import { Idempotency } from '../../../src/websocket/idempotency.js';
import * as certificates from '../../support/cryptography/quick-certificates.js';
import { certify, InProcessEni } from '../../support/daemon/in-process-eni.js';
import { KmsFixture, ROOT } from '../../support/kms/kms-fixture.js';

const CA = certificates.certifyCa('Operator');
const CLUSTER = certificates.certify({ CN: 'HSM:test' }, { issuer: CA });
const RETRYABLE = [
  'ThrottlingException',
  'KMSInternalException',
  'KeyUnavailableException',
  'DependencyTimeoutException',
] as const;

/** called for each request that reaches the endpoint, with the function that performs it */
const arrive = vi.fn((_request: object, perform: () => Promise<object>) => perform());
let fixture: KmsFixture;
let client: KeyspanClient;

beforeEach(async () => {
  arrive.mockReset();
  // the SDK's delay before a retry is a random fraction of its back-off
  vi.spyOn(Math, 'random').mockReturnValue(0);
  fixture = await KmsFixture.open();
  const services = {
    kms: fixture.kms,
    idempotency: new Idempotency(() => 0),
    applicationFaults: { isArmed: true, perform: arrive },
    endpoints: () => endpoints,
  };
  const { address } = await InProcessEni.start(services, {
    cert: CLUSTER.pem,
    key: CLUSTER.key.export({ type: 'pkcs8', format: 'pem' }),
  });
  const endpoints = [`wss://${address.host}:${address.port}/v1/us-east-1`];
  const { cert: certificate, key: privateKey } = certify({ principal: ROOT.principal.arn });
  client = await KeyspanClient.connect({ endpoints, ca: CA.pem, certificate, privateKey });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await client.close();
  await fixture[Symbol.asyncDispose]();
});

const connect = (maxAttempts = 3): KMS => new KMS({ ...client.awsConfig, maxAttempts });
const countKeys = async (): Promise<number> => (await client.kms.listKeys()).Keys.length;

/** Fails the next requests, before or after KMS has performed them. */
function failNext(times: number, when: 'before' | 'after', error: Error): void {
  for (let count = 0; count < times; count += 1) {
    arrive.mockImplementationOnce(async (_request, perform) => {
      if (when === 'after') await perform();
      throw error;
    });
  }
}

describe.each(RETRYABLE)('%s', (code) => {
  test.each(['before', 'after'] as const)('%s a change is retried to one effect', async (when) => {
    failNext(2, when, new KeyspanError(code));
    const { KeyMetadata, $metadata } = await connect().createKey({});
    expect([$metadata.attempts, arrive.mock.calls.length]).toEqual([3, 3]);
    expect((await client.kms.listKeys()).Keys).toMatchObject([{ KeyId: KeyMetadata.KeyId }]);
  });

  test.each([1, 3])('reaches an application that allows %i attempts', async (attempts) => {
    failNext(attempts, 'before', new KeyspanError(code));
    await expect(connect(attempts).listKeys({})).rejects.toMatchObject({
      name: code,
      $metadata: { attempts },
    });
    expect(arrive).toHaveBeenCalledTimes(attempts);
  });
});

test('an SDK that speaks CBOR retries a change to one effect', async () => {
  failNext(2, 'after', new KeyspanError('KMSInternalException'));
  const kms = new KMS({ ...client.awsConfig, protocol: AwsSmithyRpcV2CborProtocol });
  const { KeyMetadata, $metadata } = await kms.createKey({});
  expect(KeyMetadata?.CreationDate).toBeInstanceOf(Date);
  expect([$metadata.attempts, await countKeys()]).toEqual([3, 1]);
});

test('a command fails after its requestTimeout', async () => {
  arrive.mockImplementationOnce(() => new Promise(() => undefined));
  await expect(connect().listKeys({}, { requestTimeout: 1 })).rejects.toMatchObject({
    code: 'KeyspanDeadlineExceeded',
  });
});

test.each<ErrorCode>(['AccessDeniedException', 'NotFoundException', 'KMSInvalidStateException'])(
  '%s is not retried',
  async (code) => {
    failNext(1, 'before', new KeyspanError(code));
    await expect(connect().listKeys({})).rejects.toMatchObject({ name: code });
    expect(arrive).toHaveBeenCalledOnce();
  },
);

test.each(['before', 'after'] as const)(
  'a connection that is lost %s a change costs no attempt, and the change has one effect',
  async (when) => {
    failNext(1, when, new DroppedResponse());
    expect((await connect(1).createKey({})).$metadata.attempts).toBe(1);
    expect(arrive).toHaveBeenCalledTimes(2);
    expect(await countKeys()).toBe(1);
  },
);

test("the client's resend and the SDK's retry of one change have one effect", async () => {
  failNext(1, 'after', new DroppedResponse());
  failNext(1, 'after', new KeyspanError('KMSInternalException'));
  expect((await connect().createKey({})).$metadata.attempts).toBe(2);
  expect(await countKeys()).toBe(1);
});

test('a retry performs a change that KMS itself has failed', async () => {
  vi.spyOn(fixture.kms, 'perform').mockRejectedValueOnce(new KeyspanError('KMSInternalException'));
  expect((await connect().createKey({})).$metadata.attempts).toBe(2);
  expect(await countKeys()).toBe(1);
});

test('equal commands are separate changes, also while both are retried', async () => {
  const kms = connect();
  failNext(2, 'after', new KeyspanError('KMSInternalException'));
  await Promise.all([kms.createKey({}), kms.createKey({})]);
  expect(await countKeys()).toBe(2);
});

test('a command that is aborted is not retried', async () => {
  const controller = new AbortController();
  arrive.mockImplementationOnce(async () => {
    controller.abort();
    throw new KeyspanError('KMSInternalException');
  });
  const creating = connect().createKey({}, { abortSignal: controller.signal });
  await expect(creating).rejects.toMatchObject({ name: 'AbortError' });
  expect(await countKeys()).toBe(0);
});
