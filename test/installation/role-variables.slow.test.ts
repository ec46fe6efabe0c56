import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { removeHome } from '../../src/home/home-contents.js';
import { query, type QueryParams } from '../support/aws/query-client.js';
import { useCommands } from '../support/daemon/everyday.js';

const { daemon, settings, json } = useCommands();
const TRUST = JSON.stringify({
  Version: '2012-10-17',
  Statement: { Effect: 'Allow', Principal: { AWS: '123456789012' }, Action: 'sts:AssumeRole' },
});

const callIam = async (action: string, params: QueryParams) =>
  await query((await daemon.status()).endpoints.aws, 'iam', action, params);

/** Connects with the files that the variables name. */
const readIdentity = (env: { KEYSPAN_CERTIFICATE: string; KEYSPAN_PRIVATE_KEY: string }) => ({
  certificate: readFileSync(env.KEYSPAN_CERTIFICATE, 'utf8'),
  privateKey: readFileSync(env.KEYSPAN_PRIVATE_KEY, 'utf8'),
});
const connect = (env: Parameters<typeof readIdentity>[0]) => daemon.client(readIdentity(env));

const DENIED = { code: 'AccessDeniedException' };
const UNKNOWN = { code: 'UnrecognizedClientException' };

test.each([
  ['Role', { AssumeRolePolicyDocument: TRUST }],
  ['User', {}],
])('the certificate of a deleted %s does not pass for its namesake', async (kind, more) => {
  const name = { [`${kind}Name`]: 'app' };
  const readVariables = () => json(`env --as ${kind.toLowerCase()}/app`);
  await callIam(`Create${kind}`, { ...name, ...more });
  const old = readIdentity(await readVariables());
  await using open = await daemon.client(old);
  await expect(open.call('ListKeys', {})).rejects.toMatchObject(DENIED);
  await callIam(`Delete${kind}`, name);
  await callIam(`Create${kind}`, { ...name, ...more });
  await expect(open.call('ListKeys', {})).rejects.toMatchObject(UNKNOWN);
  await expect(daemon.client(old)).rejects.toMatchObject(UNKNOWN);
  await using fresh = await connect(await readVariables());
  await expect(fresh.call('ListKeys', {})).rejects.toMatchObject(DENIED);
});

test('files that are damaged or missing are issued again', async () => {
  await callIam('CreateUser', { UserName: 'careless' });
  const env = await json('env --as careless');
  const damages = [
    () => writeFileSync(env.KEYSPAN_CERTIFICATE, ''),
    () => rmSync(env.KEYSPAN_PRIVATE_KEY),
  ];
  for (const damage of damages) {
    damage();
    await using client = await connect(await json('env --as careless'));
    await expect(client.call('ListKeys', {})).rejects.toThrow('user/careless');
  }
});

test('the certificate works after a restart, and is removed with the home', async () => {
  await callIam('CreateUser', { UserName: 'lasting' });
  const env = await json('env --as lasting');
  await daemon.down();
  await daemon.up(settings);
  {
    await using client = await connect(env);
    await expect(client.call('ListKeys', {})).rejects.toThrow('user/lasting');
  }
  await daemon.down();
  removeHome(daemon.home);
  expect(existsSync(daemon.home.secrets)).toBe(false);
});
