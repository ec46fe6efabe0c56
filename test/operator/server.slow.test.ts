import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { LIMITS } from '../../src/core/limits.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

let daemon: DaemonFixture;
beforeAll(async () => {
  daemon = await DaemonFixture.start({ ephemeral: true, hsms: 1 });
});
afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
});

const parseErrorCode = (body: string): string =>
  (JSON.parse(body) as { error: { code: string } }).error.code;

test("only the daemon's user can open the socket", () => {
  const { operatorSocket } = daemon.home;
  expect(statSync(operatorSocket).mode & 0o777).toBe(0o600);
  expect(statSync(dirname(operatorSocket)).mode & 0o777).toBe(0o700);
});

test.each([
  ['/v1/Dance', 'POST'],
  ['/v1/constructor', 'POST'],
  ['/v1/Status/x', 'POST'],
  ['/', 'POST'],
  ['/v1/Status', 'GET'],
  ['/v1/Status', 'DELETE'],
])('the path %s with method %s is not an action', async (path, method) => {
  const { status, body } = await daemon.operatorRequest(path, '{}', method);
  expect([status, parseErrorCode(body)]).toEqual([404, 'UnknownOperationException']);
});

test.each([
  ['{', 'SerializationException'],
  ['null', 'ValidationException'],
  ['[]', 'ValidationException'],
  ['{"more":1}', 'ValidationException'],
])('a Status request with the body %s is refused', async (text, code) => {
  const { status, body } = await daemon.operatorRequest('/v1/Status', text);
  expect([status, parseErrorCode(body)]).toEqual([400, code]);
});

test('an empty body is treated as no parameters', async () => {
  const { status, body } = await daemon.operatorRequest('/v1/Status', '');
  expect([status, JSON.parse(body)]).toMatchObject([200, { state: 'READY', pid: daemon.pid }]);
});

test('a body over the size limit is refused, and the next request is served', async () => {
  const large = Buffer.alloc(4 * LIMITS.operator_body_max_bytes, ' ');
  const { status, body } = await daemon.operatorRequest('/v1/Status', large);
  expect([status, parseErrorCode(body)]).toEqual([400, 'SerializationException']);
  expect((await daemon.status()).pid).toBe(daemon.pid);
});

test('refusals state the reason', async () => {
  const calls = [
    callOperator(daemon.home, 'HsmKill', { id: 'hsm-aaaaaaaaaaa' }),
    callOperator(daemon.home, 'HsmCrash', { id: 'hsm-aaaaaaaaaaa' }),
    callOperator(daemon.home, 'IssueCertificate', { principal: 'arn:aws:s3:::bucket' }),
    callOperator(daemon.home, 'IssueCertificate', { principal: 'arn:aws:iam::1:root', days: 0 }),
  ];
  const reasons = (await Promise.allSettled(calls)).map((call) => {
    const { code } = (call as PromiseRejectedResult).reason as { code: string };
    return code;
  });
  expect(reasons).toEqual([
    'KeyspanUsage',
    'KeyspanUsage',
    'ValidationException',
    'ValidationException',
  ]);
});

test('an issued certificate authenticates only its principal', async () => {
  const principal = 'arn:aws:iam::123456789012:user/alice';
  const { certificate, privateKey, serverCa } = await callOperator(
    daemon.home,
    'IssueCertificate',
    {
      principal,
    },
  );
  expect(serverCa).toBe(daemon.pems().ca);
  await using client = await daemon.client({ certificate, privateKey, ca: serverCa });
  // an IAM user cannot create keys without a policy, and the error message names the principal
  await expect(client.kms.createKey()).rejects.toThrow(principal);
});

test('Credentials returns the credentials of the HSM users', async () => {
  const { admin, cryptoUser } = await callOperator(daemon.home, 'Credentials');
  expect(admin?.username).toBe('admin');
  expect(cryptoUser?.username).toBe('crypto_user');
  expect(admin?.password).toMatch(/^[A-Za-z0-9]{20}$/);
  expect(cryptoUser?.password).not.toBe(admin?.password);
});
