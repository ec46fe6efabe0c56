import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

const PASSWORD = 'changeme-please';
const GENERATE = 'key generate-symmetric aes --label one --key-length-bytes 32';
const REFUSED = {
  error_code: 1,
  data:
    'Cannot perform the requested key operation as the key must be available on at least 2 HSMs. ' +
    'Either increase the number of HSMs in the cluster, or disable the key availability check.',
};

let account: CloudHsmAccount;
beforeAll(async () => {
  account = await CloudHsmAccount.open({ cluster: true, hsms: 1 });
});
afterAll(async () => {
  await account[Symbol.asyncDispose]();
});

/** Runs a cloudhsm-cli command as `user`, and returns its parsed output. */
async function runAs(
  line: string,
  user: { readonly role: string; readonly pin: string },
): Promise<unknown> {
  const env = { CLOUDHSM_ROLE: user.role, CLOUDHSM_PIN: user.pin };
  const words = ['cloudhsm-cli', ...line.split(' ')];
  const { stdout } = await quickKeyspan(words, { home: account.daemon.home.root, env });
  return JSON.parse(stdout.toString());
}

test("a customer's cluster with one HSM refuses new keys, unless the availability check is disabled", async () => {
  const { ClusterId: id } = await account.create();
  await account.createHsm(id);
  await account.initialize(id);
  await account.activate(id, PASSWORD);
  const on = `--cluster-id ${id}`;
  const user = `user create --username alice --role crypto-user --password ${PASSWORD} ${on}`;
  const admin = { role: 'admin', pin: `admin:${PASSWORD}` };
  expect(await runAs(user, admin)).toMatchObject({ error_code: 0 });
  const alice = { role: 'crypto-user', pin: `alice:${PASSWORD}` };
  const pair = 'key generate-asymmetric-pair ec --curve prime256v1 --public-label p';
  for (const line of [GENERATE, `${pair} --private-label q`]) {
    expect(await runAs(`${line} ${on}`, alice)).toEqual(REFUSED);
    for (const enough of ['--disable-key-availability-check', '--session']) {
      expect(await runAs(`${line} ${on} ${enough}`, alice)).toMatchObject({ error_code: 0 });
    }
  }
});

test('the cluster of `up --hsms 1` accepts new keys', async () => {
  const { cryptoUser } = await callOperator(account.daemon.home, 'Credentials');
  const pin = `${cryptoUser?.username}:${cryptoUser?.password}`;
  expect(await runAs(GENERATE, { role: 'crypto-user', pin })).toMatchObject({ error_code: 0 });
});
