// Measures Encrypt with a key in a CloudHSM key store against a key in KMS's own cluster of the
// same size.
import * as hsm from '@aws-sdk/client-cloudhsm-v2';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { callOperator } from '../../dist/installation/operator-client.js';
import { findHome } from '../../dist/home/find-home.js';
import { waitFor } from './deadlines.mjs';
import { middle } from './figures.mjs';
import { ADMIN, ceremony } from './ceremony.mjs';

const ROUNDS = 5;
const LOAD = { inflight: 64, milliseconds: 2_000 };
const PASSWORD = 'kmsPswd1';

/**
 * Creates and connects a key store backed by a cluster of three HSMs.
 * @returns its id
 */
export async function createKeyStore({ home, folder, account, client }) {
  const { ClusterId, anchor } = await ceremony({ client: account, home, folder });
  account.destroy();
  const { session } = await callOperator(home, 'UserLogin', { cluster: ClusterId, ...ADMIN });
  const user = { username: 'kmsuser', role: 'crypto-user', password: PASSWORD };
  await callOperator(home, 'UserCreate', { session, ...user });
  await callOperator(home, 'UserLogout', { session });
  const wanted = {
    CustomKeyStoreName: 'bench',
    CloudHsmClusterId: ClusterId,
    TrustAnchorCertificate: anchor,
    KeyStorePassword: PASSWORD,
  };
  const { CustomKeyStoreId } = (await client.call('CreateCustomKeyStore', wanted)).result;
  await client.call('ConnectCustomKeyStore', { CustomKeyStoreId });
  return await waitFor('the key store to connect', async () => {
    const { result } = await client.call('DescribeCustomKeyStores', { CustomKeyStoreId });
    const [{ ConnectionState, ConnectionErrorCode }] = result.CustomKeyStores;
    if (ConnectionState === 'FAILED') throw new Error(ConnectionErrorCode);
    return ConnectionState === 'CONNECTED' && CustomKeyStoreId;
  });
}

/** @param context `root`; `cli(home, …words)`; `connect(home)`; `rate(client, key, load)` */
export async function keyStores({ root, cli, connect, rate }) {
  const at = join(root, 'key-stores');
  mkdirSync(at);
  try {
    cli(at, 'up', '--detach');
    const endpoint = JSON.parse(cli(at, 'status', '--json')).endpoints.aws;
    const client = await connect(at);
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    const account = new hsm.CloudHSMV2Client({ endpoint, region: 'us-east-1', credentials });
    const store = await createKeyStore({ home: findHome(at), folder: root, account, client });
    const createKey = async (params) =>
      (await client.call('CreateKey', params)).result.KeyMetadata.KeyId;
    const ours = await createKey({});
    const theirs = await createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: store });
    for (const key of [ours, theirs]) await rate(client, key, LOAD);
    const rounds = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      const reference = await rate(client, ours, LOAD);
      const value = await rate(client, theirs, LOAD);
      rounds.push({ value, reference, ratio: value / reference });
    }
    await client[Symbol.asyncDispose]();
    return middle('key-stores', 'operations/s', rounds);
  } finally {
    cli(at, 'down', '--delete', '--yes');
  }
}
