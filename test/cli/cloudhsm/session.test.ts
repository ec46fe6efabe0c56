import { expect, test } from 'vitest';
import { cloudhsmCli } from '../../support/daemon/command.js';
import { useFakeInstallation } from '../../support/daemon/fake-installation.js';

/** These tests check the requests that cloudhsm-cli sends to a fake daemon. */
const installation = useFakeInstallation();

/** Runs cloudhsm-cli, and returns its exit code followed by its output. */
async function run(args: readonly string[], input = ''): Promise<unknown[]> {
  const home = installation.home.root;
  const { code, stdout } = await cloudhsmCli(args, { home, input: Buffer.from(input) });
  const list = stdout.toString().replaceAll(/^\}\n\{/gm, '},{');
  return [code, ...(JSON.parse(`[${list}]`) as unknown[])];
}

const password = 'password-1';

test.each([
  [['--password', password], '', {}],
  [[], `${password}\n${password}\n`, {}],
  [['--password', password, '--cluster-id', 'cluster-b'], '', { cluster: 'cluster-b' }],
])('cluster activate %j', async (options, input, more) => {
  const outcome = await run(['cluster', 'activate', ...options], input);
  expect(outcome).toEqual([0, { error_code: 0, data: 'Cluster activation successful' }]);
  expect(installation.calls).toEqual([
    { action: 'ClusterActivate', params: { password, ...more } },
  ]);
});

test('an expired login is reported once, and later commands run without it', async () => {
  const alice = { username: 'alice', role: 'crypto-user' };
  installation.admin = (action, params) => {
    if (action === 'UserLogin') return { ...alice, session: 'token' };
    if (action === 'UserLogout') return {};
    const ended = { error: { code: 'HsmNotLoggedIn', message: 'ended' } };
    return 'session' in params ? ended : { users: [] };
  };
  const login = `login --username alice --role crypto-user --password ${password}`;
  const outcome = await run(['interactive'], `${login}\nuser list\nuser list\n${login}\n`);
  expect(outcome).toEqual([
    0,
    { error_code: 0, data: alice },
    { error_code: 1, data: 'You are not logged in, or the login has ended' },
    { error_code: 0, data: { users: [] } },
    { error_code: 0, data: alice },
  ]);
  // remaining logins are logged out on exit
  expect(installation.calls).toEqual([
    { action: 'UserLogin', params: { ...alice, password } },
    { action: 'UserList', params: { session: 'token' } },
    // after a failure, it looks for other clusters that may have been meant
    { action: 'Status', params: {} },
    { action: 'UserList', params: {} },
    { action: 'UserLogin', params: { ...alice, password } },
    { action: 'UserLogout', params: { session: 'token' } },
  ]);
});

test('a login from the environment is logged out after its command, even after an error', async () => {
  installation.admin = (action) => {
    if (action === 'UserLogin') return { username: 'alice', role: 'admin', session: 'token' };
    return action === 'UserLogout' ? {} : { error: { code: 'HsmBusy', message: 'busy' } };
  };
  const home = installation.home.root;
  const env = { CLOUDHSM_ROLE: 'admin', CLOUDHSM_PIN: `alice:${password}` };
  const { code, stdout } = await cloudhsmCli(['user', 'list'], { home, env });
  expect([code, JSON.parse(stdout.toString())]).toEqual([1, { error_code: 1, data: 'busy' }]);
  expect(installation.calls.map(({ action }) => action)).toEqual([
    'UserLogin',
    'UserList',
    'Status',
    'UserLogout',
  ]);
});
