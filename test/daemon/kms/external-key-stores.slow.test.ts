import {
  ConnectCustomKeyStoreCommand,
  CreateCustomKeyStoreCommand,
  CreateKeyCommand,
  DecryptCommand,
  DescribeCustomKeyStoresCommand,
  EncryptCommand,
  ReEncryptCommand,
  ScheduleKeyDeletionCommand,
  type CreateCustomKeyStoreRequest,
  type CustomKeyStoresListEntry,
  type KMSClient,
} from '@aws-sdk/client-kms';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { readConfig } from '../../../src/daemon/config.js';
import { openExternalKeyStores } from '../../../src/daemon/kms/external-key-stores.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { cloudhsmCli, keyspan, type Outcome } from '../../support/daemon/command.js';
import { DaemonFixture, eventually } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { needsOneMachine, NO_SNAPSHOTS } from '../../support/machines/follower.js';
import { kmsClient } from '../../support/kms/kms-client.js';
import { silentLog } from '../../support/silent-log.js';
import { SoftwareVault, SoftwareVaults } from '../../support/kms/software-vault.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const Plaintext = Buffer.from('a plaintext');

/** One installation whose HSMs hold the key `orders`, and another whose KMS uses that key. */
let theirs: DaemonFixture;
let ours: DaemonFixture;
let credential: string;
let endpoint: string;
let kms: KMSClient;
let CustomKeyStoreId: string | undefined;
let KeyId: string | undefined;

const succeeded = async (running: Promise<Outcome>): Promise<string> => {
  const { code, stdout, stderr } = await running;
  expect({ code, stderr }).toMatchObject({ code: 0 });
  return stdout.toString();
};

beforeAll(async () => {
  theirs = await DaemonFixture.start({ hsms: 2, port: 0, xksPort: 0 });
  const home = theirs.home.root;
  const users = JSON.parse(await succeeded(keyspan(['credentials', '--json'], { home }))) as {
    cryptoUser: { username: string; password: string };
  };
  const { username, password } = users.cryptoUser;
  const env = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: `${username}:${password}` };
  const key = 'key generate-symmetric aes --label orders --key-length-bytes 32'.split(' ');
  const attributes = ['--attributes', 'encrypt=true', 'decrypt=true'];
  await succeeded(cloudhsmCli([...key, ...attributes], { home, env }));
  credential = join(home, 'xks.json');
  await succeeded(keyspan(['xks', 'credential', 'create', '-o', credential], { home }));
  endpoint = (await theirs.status()).endpoints.xks ?? expect.unreachable();

  ours = DaemonFixture.prepare();
  mkdirSync(ours.home.root, { recursive: true });
  // a busy test machine needs more than the 250 ms that AWS gives a proxy
  const settings = { keyStoreCa: theirs.home.customerCa, keyStoreTimeoutMs: 5_000 };
  writeFileSync(ours.home.config, JSON.stringify(settings));
  await ours.up({ hsms: 1, port: 0 });
  kms = await kmsClient(ours);
});
afterAll(async () => {
  kms?.destroy();
  await ours?.[Symbol.asyncDispose]();
  await theirs?.[Symbol.asyncDispose]();
});

const described = async (): Promise<CustomKeyStoresListEntry> => {
  const answer = await kms.send(new DescribeCustomKeyStoresCommand({ CustomKeyStoreId }));
  return answer.CustomKeyStores?.[0] ?? expect.unreachable();
};

const encrypt = async (): Promise<Uint8Array | undefined> =>
  (await kms.send(new EncryptCommand({ KeyId, Plaintext }))).CiphertextBlob;

const decrypted = async (CiphertextBlob: Uint8Array | undefined): Promise<string> => {
  const { Plaintext: plaintext } = await kms.send(new DecryptCommand({ CiphertextBlob }));
  return Buffer.from(plaintext ?? []).toString();
};

describe('KMS of one installation', () => {
  // the store is created from the credential file of the other installation's XKS proxy
  beforeAll(async () => {
    const made = JSON.parse(readFileSync(credential, 'utf8')) as Pick<
      CreateCustomKeyStoreRequest,
      'XksProxyUriPath' | 'XksProxyAuthenticationCredential'
    >;
    const wanted: CreateCustomKeyStoreRequest = {
      ...made,
      CustomKeyStoreName: 'theirs',
      CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
      XksProxyConnectivity: 'PUBLIC_ENDPOINT',
      XksProxyUriEndpoint: endpoint,
    };
    ({ CustomKeyStoreId } = await kms.send(new CreateCustomKeyStoreCommand(wanted)));
    await kms.send(new ConnectCustomKeyStoreCommand({ CustomKeyStoreId }));
    await eventually(async () => {
      const { ConnectionState, ConnectionErrorCode } = await described();
      expect(ConnectionErrorCode).toBeUndefined();
      return ConnectionState === 'CONNECTED' ? true : undefined;
    }, 'the store is connected');
    const key = {
      Origin: 'EXTERNAL_KEY_STORE',
      CustomKeyStoreId,
      XksKeyId: 'orders',
    } as const;
    ({ KeyId } = (await kms.send(new CreateKeyCommand(key))).KeyMetadata ?? {});
  });

  test("encrypts with a key on the other installation's HSMs, even when one of them is killed", async () => {
    const blob = await encrypt();
    expect(await decrypted(blob)).toBe('a plaintext');
    const [first] = await theirs.allActive();
    process.kill(first?.pid ?? expect.unreachable(), 'SIGKILL');
    expect(await decrypted(blob)).toBe('a plaintext');
    const own = (await kms.send(new CreateKeyCommand({}))).KeyMetadata?.KeyId;
    const move = { CiphertextBlob: blob, DestinationKeyId: own };
    const moved = await kms.send(new ReEncryptCommand(move));
    expect(await decrypted(moved.CiphertextBlob)).toBe('a plaintext');
  });

  test('re-encrypts to an RSA key any data that the RSA key can encrypt', async () => {
    const wanted = { KeySpec: 'RSA_2048', KeyUsage: 'ENCRYPT_DECRYPT' } as const;
    const { KeyMetadata } = await kms.send(new CreateKeyCommand(wanted));
    const rsa = { DestinationKeyId: KeyMetadata?.KeyId };
    const DestinationEncryptionAlgorithm = 'RSAES_OAEP_SHA_256';
    const move = async (length: number): Promise<Uint8Array | undefined> => {
      const whole = new EncryptCommand({ KeyId, Plaintext: Buffer.alloc(length) });
      const { CiphertextBlob } = await kms.send(whole);
      const params = { CiphertextBlob, ...rsa, DestinationEncryptionAlgorithm } as const;
      return (await kms.send(new ReEncryptCommand(params))).CiphertextBlob;
    };
    expect(await move(190)).toHaveLength(256);
    await expect(move(191)).rejects.toThrow('cannot encrypt data larger than 190 bytes');
  });

  test('gets a deleted key back when a snapshot is restored', async () => {
    needsOneMachine(NO_SNAPSHOTS);
    const blob = await encrypt();
    const { id } = await callOperator(ours.home, 'SnapshotTake');
    await kms.send(new ScheduleKeyDeletionCommand({ KeyId, PendingWindowInDays: 7 }));
    await callOperator(ours.home, 'ClockAdvance', { byMs: 691_200_000 });
    await expect(decrypted(blob)).rejects.toThrow('does not exist');
    await callOperator(ours.home, 'SnapshotRestore', { id });
    expect(await decrypted(blob)).toBe('a plaintext');
  });

  test('key create finds a store in another region by its name, and asks for its key', async () => {
    const run = (...args: string[]): Promise<Outcome> =>
      quickKeyspan(args, { home: ours.home.root });
    const call = async (action: string, params: object): Promise<object> =>
      JSON.parse(
        await succeeded(run('call', action, JSON.stringify(params), '--region', 'eu-west-1')),
      );
    const store = await call('CreateCustomKeyStore', {
      ...JSON.parse(readFileSync(credential, 'utf8')),
      CustomKeyStoreName: 'abroad',
      CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
      XksProxyConnectivity: 'PUBLIC_ENDPOINT',
      XksProxyUriEndpoint: endpoint,
    });
    await call('ConnectCustomKeyStore', store);
    const create = ['key', 'create', '--key-store', 'abroad', '--json'];
    expect((await run(...create)).stderr).toContain('Name its key with --xks-key ID.');
    const key = await eventually(async () => {
      const { code, stdout } = await run(...create, '--xks-key', 'orders');
      return code === 0 ? (JSON.parse(stdout.toString()) as object) : undefined;
    }, 'the store is connected');
    expect(key).toMatchObject({ region: 'eu-west-1', origin: 'EXTERNAL_KEY_STORE' });
  });

  test('reconnects after a restart', async () => {
    const blob = await encrypt();
    await ours.down();
    await ours.up({ hsms: 1, port: 0 });
    kms.destroy();
    kms = await kmsClient(ours);
    expect(await described()).toMatchObject({ ConnectionState: 'CONNECTED' });
    expect(await decrypted(blob)).toBe('a plaintext');
  });
});

test('the XKS proxy follows every clause of the specification', async () => {
  await theirs.allActive();
  const args = ['--credential', credential, '--key', 'orders', '--ca', theirs.home.customerCa];
  const load = ['--rate', '5', '--seconds', '1', '--json'];
  const { stdout } = await keyspan(['xks', 'check', endpoint, ...args, ...load]);
  const { clauses } = JSON.parse(stdout.toString()) as { clauses: { passed: boolean }[] };
  expect(clauses.filter(({ passed }) => !passed)).toEqual([]);
  expect(clauses.length).toBeGreaterThan(25);
});

describe('a setting', () => {
  const opened = async (settings: object): Promise<void> => {
    const root = temporaryDirectory();
    writeFileSync(join(root, 'keyspan.yaml'), JSON.stringify(settings));
    writeFileSync(join(root, 'wrong.pem'), 'no PEM');
    const config = await readConfig(['--home', root]);
    await using store = new MemoryStore();
    const vaults = new SoftwareVaults(new SoftwareVault());
    const { ca: ownCa } = theirs.pems();
    openExternalKeyStores(config, { store, vaults, ownCa, log: silentLog() })[Symbol.dispose]();
  };

  test.each([
    [{ keyStoreAddresses: ['localhost'] }, 'keyStoreAddresses.0 must be an address or a block'],
    [{ keyStoreTimeoutMs: 0 }, 'keyStoreTimeoutMs must be a whole number from 1'],
    [{ keyStoreCa: 'absent.pem' }, 'keyStoreCa'],
    [{ keyStoreCa: 'wrong.pem' }, 'it holds no certificate in PEM, DER or base64'],
    [{ keyStoreCertificate: 'wrong.pem' }, 'keyStorePrivateKey are only valid together'],
  ])('%j prevents the start', async (settings, message) => {
    await expect(opened(settings)).rejects.toMatchObject({ code: 'KeyspanConfig' });
    await expect(opened(settings)).rejects.toThrow(message);
  });

  test('that is valid does not prevent the start', async () => {
    await opened({ keyStoreAddresses: ['127.0.0.1'], keyStoreCa: theirs.home.customerCa });
  });
});
