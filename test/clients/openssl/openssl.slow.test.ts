// The engine and the provider on one HSM, with the `openssl` on the PATH.
// @module-tag archive
// @module-tag archive-sample
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { failNextCall } from '../../support/faults/call-fault.js';
import {
  ENGINE,
  KINDS,
  OpenSslScene,
  PROVIDER,
  sign,
} from '../../support/programs/openssl-scene.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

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

test('an engine that cannot start does not leave an RSA key to software', () => {
  const wrongPin = { CLOUDHSM_PIN: 'nobody:password' };
  const request = `openssl req ${ENGINE} -newkey rsa:2048 -nodes -subj /CN=a -keyout -`;
  for (const [line, variables] of [
    [`openssl genrsa ${ENGINE} 2048`, wrongPin],
    [request, { CLOUDHSM_CONFIG_FILENAME: 'data' }],
  ] as const) {
    const { status, output } = scene.run(line, variables);
    expect(output).not.toContain('PRIVATE KEY');
    expect([status, output]).toEqual([1, expect.stringContaining('the engine could not start')]);
  }
});

test('the engine generates one RSA pair in the cluster, even if its session is lost after the call', async () => {
  const countKeys = (): number =>
    JSON.parse(scene.succeed('cloudhsm-cli key list')).data.total_key_count;
  const before = countKeys();
  const fault = { call: 'C_GenerateKeyPair', code: 'SESSION_HANDLE_INVALID', when: 'after' };
  await failNextCall(scene.daemon, fault);
  scene.succeed(`openssl genrsa ${ENGINE} -out once.key 2048`);
  expect(countKeys()).toBe(before + 2);
  scene.expectSignature(PROVIDER, 'once.key');
});

test('the provider decrypts with OAEP, and the check calls that uncertain', async () => {
  const oaep = '-inkey rsa.key -pkeyopt rsa_padding_mode:oaep';
  scene.succeed(`openssl pkeyutl -encrypt ${oaep} -in data -out secret`);
  await startCheck(scene.daemon.home);
  expect(scene.succeed(`openssl pkeyutl ${PROVIDER} -decrypt ${oaep} -in secret`)).toBe(
    scene.read('data'),
  );
  expect(await readCheck(scene.daemon.home)).toMatchObject({
    findings: [],
    notes: [{ rule: 'openssl-oaep', outcome: 'uncertain' }],
  });
});
