import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { cloudhsmCommand, cloudhsmLines } from '../../support/cluster/cloudhsm-lines.js';
import { useRecordedRequests } from '../../support/cluster/recorded-requests.js';
import { cloudhsmCli } from '../../support/daemon/command.js';

let account: CloudHsmAccount;
let home: string;
let admin: string;
beforeAll(async () => {
  account = await CloudHsmAccount.open({ cluster: true, hsms: 1 });
  home = account.daemon.home.root;
  admin = (await callOperator(account.daemon.home, 'Credentials')).admin?.password ?? '';
});
afterAll(() => account?.[Symbol.asyncDispose]());
const requests = useRecordedRequests();

test('cluster activate prompts for the password of the admin', async () => {
  const { ClusterId: id = '' } = await account.create();
  await account.createHsm(id);
  await account.initialize(id);
  const input = Buffer.from('password-1\npassword-1\n');
  const { code, stdout } = await cloudhsmCli(['cluster', 'activate', '--cluster-id', id], {
    home,
    input,
  });
  const activated = { error_code: 0, data: 'Cluster activation successful' };
  expect([code, JSON.parse(stdout.toString())]).toEqual([0, activated]);
  const login = `login --username admin --role admin --password password-1 --cluster-id ${id}`;
  expect(await cloudhsmLines([login], { home })).toMatchObject([{ error_code: 0 }]);
});

test('an expired login is reported once, and later commands run without it', async () => {
  // the daemon ends the first login before it is used
  requests.after('UserLogin', async ({ session }) => {
    await callOperator(account.daemon.home, 'UserLogout', { session });
  });
  const login = `login --username admin --role admin --password ${admin}`;
  const loggedIn = { error_code: 0, data: { username: 'admin', role: 'admin' } };
  expect(await cloudhsmLines([login, 'user list', 'user list', login], { home })).toEqual([
    loggedIn,
    {
      error_code: 1,
      data: expect.stringMatching(/^You are not logged in, or the login has ended/),
    },
    { error_code: 0, data: { users: expect.any(Array) } },
    loggedIn,
  ]);
  // remaining logins are logged out on exit
  expect(requests.actions()).toEqual([
    'UserLogin',
    'UserList',
    'UserList',
    'UserLogin',
    'UserLogout',
  ]);
});

test('a login from the environment is logged out after its command, even after an error', async () => {
  const env = { CLOUDHSM_ROLE: 'admin', CLOUDHSM_PIN: `admin:${admin}` };
  const words = 'user delete --username nobody --role admin'.split(' ');
  expect(await cloudhsmCommand(words, { home, env })).toMatchObject({ error_code: 1 });
  expect(requests.actions()).toEqual(['UserLogin', 'UserDelete', 'UserLogout']);
});
