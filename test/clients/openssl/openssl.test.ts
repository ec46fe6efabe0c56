// The engine and the provider on one HSM, with the `openssl` on the PATH.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { referenceIn } from '../../support/cluster/reference-file.js';
import {
  ENGINE,
  KINDS,
  OpenSslScene,
  PROVIDER,
  sign,
} from '../../support/programs/openssl-scene.js';

let scene: OpenSslScene;

beforeAll(async () => {
  scene = await OpenSslScene.start({ hsms: 1, faults: true });
});
afterAll(() => scene?.[Symbol.asyncDispose]());

test("both answer the checks of AWS's guide", () => {
  expect(scene.succeed('openssl engine -t cloudhsm')).toMatch(
    /CloudHSM OpenSSL Engine\s+\[ available/,
  );
  const folder = `${scene.env['KEYSPAN_CLOUDHSM_PREFIX']}/lib`;
  expect(
    scene.succeed(`openssl list -providers -provider-path ${folder} -provider cloudhsm`),
  ).toMatch(/name: AWS CloudHSM OpenSSL Provider\s+version: 5.*\s+status: active/);
});

describe.each([ENGINE, PROVIDER])('with %s', (how) => {
  test('keys in the cluster sign', () => {
    scene.expectSignature(how, 'ec.key');
    scene.expectSignature(how, 'rsa.key');
  });

  test('a wrong PIN is named as the cause', () => {
    const variables = { CLOUDHSM_PIN: 'nobody:password' };
    scene.expectFailure(sign(how, 'ec.key'), 'incorrect user name or password', variables);
  });
});

test('without either, OpenSSL refuses to sign with a reference', () => {
  for (const kind of KINDS)
    scene.expectFailure(`openssl req -new -subj /CN=a -key ${kind}.key`, 'error');
});

test('only the provider decrypts', () => {
  scene.succeed('openssl pkeyutl -encrypt -inkey rsa.key -in data -out secret');
  const decrypt = (how: string): string =>
    `openssl pkeyutl ${how} -decrypt -inkey rsa.key -in secret`;
  expect(scene.succeed(decrypt(PROVIDER))).toBe(scene.read('data'));
  scene.expectFailure(decrypt(ENGINE), 'the engine only signs');
});

test('the engine generates RSA keys in the cluster', () => {
  scene.succeed(`openssl genrsa ${ENGINE} -out generated.key 2048`);
  expect(referenceIn(scene.read('generated.key'))).toMatch(/^0x/);
  scene.expectSignature(PROVIDER, 'generated.key');
});
