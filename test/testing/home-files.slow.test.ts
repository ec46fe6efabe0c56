// The library writes into the installation's home, and none of that may outlive the installation.
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { KeyspanClient } from '../../src/client/client.js';
import { findHome } from '../../src/home/find-home.js';
import { Keyspan } from '../../src/testing/keyspan.js';
import { query } from '../support/aws/query-client.js';
import { keyspan } from '../support/daemon/command.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const UP = ['up', '--detach', '--hsms', '1', '--port', '0'];

/** Returns a new home's path, and a function that runs a command on it, which must succeed. */
function useHome() {
  const home = join(temporaryDirectory(), 'home');
  onTestFinished(() => keyspan(['down'], { home }));
  const run = async (...words: string[]): Promise<void> => {
    const { code, stderr } = await keyspan(words, { home });
    expect(code, stderr).toBe(0);
  };
  return { home, run };
}

/** Creates an account outside any test, so that its certificate stays. */
async function createAccount(home: string) {
  await using installation = await Keyspan.at(findHome(home));
  return await installation.account();
}

test("the private keys of a test's account go with the test, and its data stays", async () => {
  const { home, run } = useHome();
  await run(...UP);
  await using installation = await Keyspan.at(findHome(home));
  const own = await installation.beginTest('with an account');
  const account = await own.account();
  await own.seed({ accounts: { [account.id]: { users: [{ name: 'app' }] } } });
  const files = [account, await account.as('app')].map(({ env }) => env['KEYSPAN_PRIVATE_KEY']!);
  const { KeyId } = await (await own.client(account.aws.credentials)).kms.createKey();
  expect(files.map(existsSync)).toEqual([true, true]);
  await own.stop();
  expect(files.map(existsSync)).toEqual([false, false]);
  const client = await installation.client(account.aws.credentials);
  expect(await client.kms.describeKey({ KeyId })).toMatchObject({ KeyMetadata: { KeyId } });
});

test('the private key of a user goes with the user', async () => {
  const { home, run } = useHome();
  await run(...UP);
  await using installation = await Keyspan.at(findHome(home));
  const account = await installation.account();
  const users = [{ name: 'gone' }, { name: 'kept' }];
  await installation.seed({ accounts: { [account.id]: { users } } });
  const callers = [await account.as('gone'), await account.as('kept')];
  const { endpoint, credentials } = account.aws;
  await query(endpoint, 'iam', 'DeleteUser', { UserName: 'gone' }, credentials);
  expect(callers.map(({ env }) => existsSync(env['KEYSPAN_PRIVATE_KEY']!))).toEqual([false, true]);
});

test.each([
  ['an ephemeral', ['--ephemeral'], []],
  ['a deleted', [], ['--delete', '--yes']],
])("%s home leaves nothing of its tests' files, and starts again", async (_, up, down) => {
  const { home, run } = useHome();
  await run(...UP, ...up);
  await createAccount(home);
  const installation = await Keyspan.at(findHome(home));
  const account = await installation.account();
  await installation.seed({ accounts: { [account.id]: { users: [{ name: 'app' }] } } });
  await account.as('app');
  await installation.token({ ownModule: true });
  await installation.stop();

  await run('down', ...down);
  expect(existsSync(home)).toBe(false);
  await run(...UP, ...up);
});

test("a home in which 0.13.0 left an account's certificate starts, and is deleted whole", async () => {
  const [first, left] = [useHome(), useHome()];
  await first.run(...UP);
  const folder = dirname((await createAccount(first.home)).env['KEYSPAN_CERTIFICATE']);
  cpSync(folder, join(left.home, relative(first.home, folder)), { recursive: true });

  await left.run(...UP, '--ephemeral');
  await left.run('down');
  expect(existsSync(left.home)).toBe(false);
});

test("an account's certificate works after its test, and after a restart", async () => {
  const { home, run } = useHome();
  await run(...UP);
  const { id, env } = await createAccount(home);
  await run('down');
  await run(...UP);

  await using installation = await Keyspan.at(findHome(home));
  await using client = await KeyspanClient.connect({
    endpoints: installation.endpoints.websocket,
    ca: readFileSync(join(home, 'public/customerCA.crt'), 'utf8'),
    certificate: readFileSync(env['KEYSPAN_CERTIFICATE'], 'utf8'),
    privateKey: readFileSync(env['KEYSPAN_PRIVATE_KEY'], 'utf8'),
  });
  expect(await client.kms.createKey()).toMatchObject({ AWSAccountId: id });
});
