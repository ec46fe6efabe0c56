import * as sdk from '@aws-sdk/client-kms';
import { AwsSmithyRpcV2CborProtocol } from '@aws-sdk/core/protocols';
import { Decoder, Encoder } from 'cbor-x';
import { createPublicKey, publicEncrypt, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import { forwardHttp } from '../../../src/machines/forwarding/forward-http.js';
import { awsRequest, wire } from '../../support/aws/aws-request.js';
import { signedHeaders, type SigningOptions } from '../../support/aws/sigv4-signer.js';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { kmsClient } from '../../support/kms/kms-client.js';
import { needsOneMachine } from '../../support/machines/follower.js';

const [encoder, decoder] = [new Encoder({ useRecords: false }), new Decoder({ useRecords: false })];
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

const TARGETS = {
  cloudhsm: 'BaldrApiService',
  cloudtrail: 'CloudTrail_20131101',
  kms: 'TrentService',
  logs: 'Logs_20140328',
};

let daemon: DaemonFixture;
let url: string;
let kms: sdk.KMSClient;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0, faults: true });
  url = (await daemon.status()).endpoints.aws ?? '';
  kms = await kmsClient(daemon, { protocol: AwsSmithyRpcV2CborProtocol });
});
afterAll(() => daemon?.[Symbol.asyncDispose]());

interface Changes extends SigningOptions {
  readonly url?: string;
  readonly method?: string;
  readonly path?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: object;
}

/** Checks that the response is in the protocol, and decodes it with another library than ours. */
async function ask(name: `${keyof typeof TARGETS}:${string}`, changes: Changes = {}) {
  const [service, action] = name.split(':') as [keyof typeof TARGETS, string];
  const { method = 'POST', body: given = {}, url: base = url } = changes;
  const path = changes.path ?? `/service/${TARGETS[service]}/operation/${action}`;
  const body = given instanceof Uint8Array ? given : encoder.encode(given);
  const usual = { 'smithy-protocol': 'rpc-v2-cbor', 'content-type': 'application/cbor' };
  const request = { method, path, body, headers: { ...usual, host: 'a', ...changes.headers } };
  const signed = await signedHeaders(request, { service, ...changes });
  const { status, headers, bytes } = await wire(base + path, { ...request, headers: signed });
  expect(headers['smithy-protocol']).toBe('rpc-v2-cbor');
  expect(headers['x-amzn-requestid']).toBeDefined();
  expect(headers['content-type']).toBe(bytes.length > 0 ? 'application/cbor' : undefined);
  const item = (bytes.length > 0 ? decoder.decode(bytes) : undefined) as Record<string, unknown>;
  return { status, item };
}

const createKey = async (input: sdk.CreateKeyCommandInput = {}): Promise<string> =>
  (await kms.send(new sdk.CreateKeyCommand(input))).KeyMetadata?.KeyId ?? '';

describe("AWS's SDK for JavaScript, set to CBOR,", () => {
  test('encrypts, decrypts and gets typed errors', async () => {
    const use = { KeyId: await createKey(), EncryptionContext: { für: 'é', CreationDate: '1' } };
    const Plaintext = randomBytes(4_096);
    const { CiphertextBlob } = await kms.send(new sdk.EncryptCommand({ ...use, Plaintext }));
    const opened = await kms.send(new sdk.DecryptCommand({ ...use, CiphertextBlob }));
    expect(Buffer.from(opened.Plaintext ?? [])).toEqual(Plaintext);
    await kms.send(new sdk.DisableKeyCommand({ KeyId: use.KeyId }));
    const refused = kms.send(new sdk.DecryptCommand({ ...use, CiphertextBlob }));
    await expect(refused).rejects.toBeInstanceOf(sdk.DisabledException);
    await expect(refused).rejects.toThrow('is disabled');
    expect(await daemon.auditLog()).toContain('"errorCode":"DisabledException"');
  });

  test('sends and receives blobs and times in a change', async () => {
    const KeyId = await createKey({ Origin: 'EXTERNAL' });
    const wrapping = {
      WrappingAlgorithm: 'RSAES_OAEP_SHA_1',
      WrappingKeySpec: 'RSA_2048',
    } as const;
    const { PublicKey = [], ImportToken } = await kms.send(
      new sdk.GetParametersForImportCommand({ KeyId, ...wrapping }),
    );
    const key = createPublicKey({ key: Buffer.from(PublicKey), format: 'der', type: 'spki' });
    const EncryptedKeyMaterial = publicEncrypt(key, randomBytes(32));
    const ValidTo = new Date(Math.floor(Date.now() / 1_000) * 1_000 + 86_400_000);
    await kms.send(
      new sdk.ImportKeyMaterialCommand({ KeyId, ImportToken, EncryptedKeyMaterial, ValidTo }),
    );
    const { item } = await ask('kms:DescribeKey', { body: { KeyId } });
    expect(item).toMatchObject({ KeyMetadata: { Enabled: true, ValidTo } });
  });
});

test.each([
  ['cloudhsm:DescribeClusters', {}],
  ['kms:ListAliases', {}],
  [
    'cloudtrail:LookupEvents',
    { LookupAttributes: [{ AttributeKey: 'EventName', AttributeValue: 'CreateAlias' }] },
  ],
  ['logs:DescribeLogGroups', {}],
] as const)('%s has the result of JSON, with tagged times', async (name, body) => {
  const [service, action] = name.split(':') as [keyof typeof TARGETS, string];
  const alias = { AliasName: `alias/${action}`, TargetKeyId: await createKey() };
  await kms.send(new sdk.CreateAliasCommand(alias));
  expect(await daemon.auditLog()).toContain(alias.AliasName);
  const { text } = await awsRequest(url, {
    service,
    target: `${TARGETS[service]}.${action}`,
    body,
  });
  const expected: unknown = JSON.parse(text, (field, value: unknown) => {
    if (field === 'storedBytes') return expect.any(Number) as unknown;
    // cbor-x reads integers of 64 bits as BigInt
    if (field === 'creationTime') return BigInt(value as number);
    const isTime = /^[A-Z].*(?:Date|Time|Timestamp)$/.test(field);
    return isTime ? new Date(Math.round(Number(value) * 1_000)) : value;
  });
  expect(await ask(name, { body })).toStrictEqual({ status: 200, item: expected });
});

test('only an action without a result has no body', async () => {
  const body = { KeyId: await createKey() };
  expect(await ask('kms:EnableKey', { body })).toEqual({ status: 200, item: undefined });
});

test.each<[string, Changes]>([
  ['no body', { body: hex('') }],
  ['a map of indefinite length', { body: hex('bf ff') }],
  ['a 16-bit float as the Limit', { body: hex('a1 654c696d6974 f93c00') }],
  ['a name in chunks, and undefined', { body: hex('a1 7f 624c69 636d6974 ff f7') }],
  [
    "the service's namespace",
    { path: '/service/com.amazonaws.kms.TrentService/operation/ListKeys' },
  ],
  ['an endpoint with a path', { path: '/aws/kms/service/TrentService/operation/ListKeys' }],
])('accepts %s', async (_, changes) => {
  expect(await ask('kms:ListKeys', changes)).toMatchObject({ status: 200, item: { Keys: {} } });
});

const OPERATIONS = '/service/TrentService/operation';
const [UNKNOWN, UNREADABLE] = ['UnknownOperationException', 'SerializationException'];

test.each<[string, Changes, string]>([
  ['a wrong signature', { secretAccessKey: 'wrong' }, 'InvalidSignatureException'],
  ['an unknown access key', { accessKeyId: 'other' }, 'UnrecognizedClientException'],
  ["another service's signature", { service: 'cloudhsm' }, 'InvalidSignatureException'],
  ['a web page', { headers: { origin: 'https://example.com' } }, 'AccessDeniedException'],
  ['a missing field', {}, 'ValidationException'],
  ['X-Amz-Target', { headers: { 'x-amz-target': 'TrentService.ListKeys' } }, UNKNOWN],
  ['X-Amzn-Target', { headers: { 'x-amzn-target': 'TrentService.ListKeys' } }, UNKNOWN],
  ['an unknown action', { path: `${OPERATIONS}/Dance` }, UNKNOWN],
  ['another method', { method: 'PUT' }, UNKNOWN],
  ['an action with a namespace', { path: `${OPERATIONS}/com.amazonaws.kms.ListKeys` }, UNKNOWN],
  ['another content type', { headers: { 'content-type': 'application/json' } }, UNREADABLE],
  ['JSON', { body: Buffer.from('{}') }, UNREADABLE],
  ['null', { body: hex('f6') }, UNREADABLE],
  ['bytes in place of a map', { body: hex('40') }, UNREADABLE],
  ['a blob in base64', { body: { KeyId: 'a', Plaintext: 'AAAA' } }, UNREADABLE],
  ['bytes as a context', { body: { KeyId: 'a', EncryptionContext: hex('') } }, UNREADABLE],
  ['a string that is not UTF-8', { body: hex('a1 6161 61ff') }, UNREADABLE],
  ['a name that is not UTF-8', { body: hex('a1 61ff 00') }, UNREADABLE],
  ['a number as a name', { body: hex('a1 01 00') }, UNREADABLE],
])('refuses %s', async (_, changes, code) => {
  const { status, item } = await ask('kms:Encrypt', changes);
  expect([status, String(item['__type']).split('#').at(-1)]).toEqual([400, code]);
  expect(item['message']).toMatch(/\w/);
});

test('refuses a fraction in place of an integer', async () => {
  const { item } = await ask('kms:GenerateRandom', { body: { NumberOfBytes: 3.5 } });
  expect(item['__type']).toContain(UNREADABLE);
});

describe.each([
  ['kms:ListKeys', 'com.amazonaws.kms', 'KMSInternalException', 'message'],
  [
    'cloudhsm:DescribeClusters',
    'com.amazonaws.cloudhsmv2',
    'CloudHsmInternalFailureException',
    'Message',
  ],
] as const)('%s answers in CBOR', (action, namespace, internal, field) => {
  const failure = (status: number, code: string, name = 'message') => ({
    status,
    item: { __type: `${namespace}#${code}`, [name]: expect.stringMatching(/\w/) as unknown },
  });

  test.each([
    ['ThrottlingException', 400, 'message'],
    [internal, 500, field],
  ])('with an injected %s', async (code, status, name) => {
    needsOneMachine('the daemons start without --faults');
    const words = ['fault', 'add', '--action', action, '--error', code];
    expect(await keyspan(words, { home: daemon.home.root })).toMatchObject({ code: 0 });
    expect(await ask(action)).toEqual(failure(status, code, name));
  });

  test('when the body is too large', async () => {
    const body = Buffer.alloc(LIMITS.request_size_max_bytes + 1);
    expect(await ask(action, { body })).toEqual(failure(413, 'RequestEntityTooLargeException'));
  });

  test('on a follower without a leader', async () => {
    const lost = (): Promise<never> => Promise.reject(new KeyspanError('StoreUnavailable', 'Lost'));
    const machine = { lease: { isHeld: false }, leader: { open: lost } } as never;
    await using follower = createServer(
      (...both) => void forwardHttp({ machine, localUsers: 'trusted' }, ...both),
    );
    await once(follower.listen(0, '127.0.0.1'), 'listening');
    const there = `http://127.0.0.1:${(follower.address() as AddressInfo).port}`;
    expect(await ask(action, { url: there })).toEqual(failure(503, 'ServiceUnavailableException'));
  });
});

test("a follower serves KMS's requests itself, whatever their path", () => {
  const machine = { lease: { isHeld: true } } as never;
  for (const [path, ...rawHeaders] of [
    [`/aws${OPERATIONS}/Encrypt`, 'smithy-protocol', 'rpc-v2-cbor'],
    ['/aws', 'x-amz-target', 'TrentService.Encrypt'],
  ]) {
    const request = { method: 'POST', url: path, rawHeaders, headers: {} };
    expect(
      forwardHttp({ machine, localUsers: 'trusted' }, request as never, undefined as never),
    ).toBe(false);
  }
});
