import { describe, expect, test } from 'vitest';
import { KeyspanError } from '../../../../src/core/errors.js';
import { eventually } from '../../../support/daemon/daemon-fixture.js';
import { ALICE, inRegion, KmsFixture, OTHER_ROOT, ROOT } from '../../../support/kms/kms-fixture.js';
import { SoftwareKeyStores } from '../../../support/kms/software-key-stores.js';
import { connectionEnd } from '../../../support/kms/key-store-scene.js';

const CLUSTER = {
  CustomKeyStoreName: 'ours',
  CloudHsmClusterId: 'cluster-abcdefg2345',
  KeyStorePassword: 'kmsPswd1',
  TrustAnchorCertificate: '-----BEGIN CERTIFICATE-----',
};
const PROXY = {
  CustomKeyStoreName: 'theirs',
  CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
  XksProxyConnectivity: 'PUBLIC_ENDPOINT',
  XksProxyUriEndpoint: 'https://xks.example.com',
  XksProxyUriPath: '/kms/xks/v1',
  XksProxyAuthenticationCredential: {
    AccessKeyId: 'ABCDEFGHIJKLMNOPQRST',
    RawSecretAccessKey: 'a'.repeat(43),
  },
};

/** KMS with key stores of both types, whose clusters and proxies are in memory. */
class Scene implements AsyncDisposable {
  readonly peers: SoftwareKeyStores;
  readonly at: KmsFixture;

  private constructor(peers: SoftwareKeyStores, at: KmsFixture) {
    this.peers = peers;
    this.at = at;
  }

  static async open(timeScale = 0): Promise<Scene> {
    const peers = new SoftwareKeyStores();
    const connectors = { AWS_CLOUDHSM: peers, EXTERNAL_KEY_STORE: peers };
    const keyStores = { connectors, timeScale };
    return new Scene(peers, await KmsFixture.open(undefined, undefined, { keyStores }));
  }

  async create(params: object = CLUSTER): Promise<string> {
    const { CustomKeyStoreId } = await this.at.call('CreateCustomKeyStore', params);
    return CustomKeyStoreId;
  }

  /** Returns the state and the error code once the state is no longer CONNECTING. */
  async settled(id: string): Promise<string> {
    return await connectionEnd(() => this.state(id));
  }

  async state(CustomKeyStoreId: string): Promise<string> {
    const { CustomKeyStores } = await this.at.call('DescribeCustomKeyStores', { CustomKeyStoreId });
    const [store] = CustomKeyStores ?? [];
    return [store?.ConnectionState, store?.ConnectionErrorCode].filter(Boolean).join(' ');
  }

  async connected(params: object = CLUSTER): Promise<string> {
    const id = await this.create(params);
    await this.at.call('ConnectCustomKeyStore', { CustomKeyStoreId: id });
    expect(await this.settled(id)).toBe('CONNECTED');
    return id;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.at[Symbol.asyncDispose]();
  }
}

describe('a custom key store', () => {
  test('is described without its secret', async () => {
    await using scene = await Scene.open();
    const { at } = scene;
    expect(await at.call('DescribeCustomKeyStores')).toEqual({
      CustomKeyStores: [],
      Truncated: false,
    });
    const [ours, theirs] = [await scene.create(), await scene.create(PROXY)];
    const { CustomKeyStores } = await at.call('DescribeCustomKeyStores');
    const common = { ConnectionState: 'DISCONNECTED', CreationDate: 1_800_000_000.123 };
    const shown = [
      {
        ...common,
        CustomKeyStoreId: ours,
        CustomKeyStoreName: 'ours',
        CustomKeyStoreType: 'AWS_CLOUDHSM',
        CloudHsmClusterId: CLUSTER.CloudHsmClusterId,
        TrustAnchorCertificate: CLUSTER.TrustAnchorCertificate,
      },
      {
        ...common,
        CustomKeyStoreId: theirs,
        CustomKeyStoreName: 'theirs',
        CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
        XksProxyConfiguration: {
          Connectivity: 'PUBLIC_ENDPOINT',
          AccessKeyId: 'ABCDEFGHIJKLMNOPQRST',
          UriEndpoint: 'https://xks.example.com',
          UriPath: '/kms/xks/v1',
        },
      },
    ];
    expect(CustomKeyStores).toEqual(ours < theirs ? shown : shown.reverse());
    const named = await at.call('DescribeCustomKeyStores', { CustomKeyStoreName: 'theirs' });
    expect(named.CustomKeyStores?.map((store) => store.CustomKeyStoreId)).toEqual([theirs]);
  });

  test('is visible only to its account and in its region', async () => {
    await using scene = await Scene.open();
    const CustomKeyStoreId = await scene.create();
    const missing = `There is no custom key store ${CustomKeyStoreId}.`;
    for (const caller of [OTHER_ROOT, inRegion(ROOT, 'eu-west-1')]) {
      for (const action of ['DescribeCustomKeyStores', 'DeleteCustomKeyStore']) {
        expect(await scene.at.refused(action, { CustomKeyStoreId }, caller)).toBe(
          `CustomKeyStoreNotFoundException: ${missing}`,
        );
      }
    }
    expect(await scene.at.refused('DescribeCustomKeyStores', { CustomKeyStoreName: 'x' })).toMatch(
      /^CustomKeyStoreNotFoundException/,
    );
    expect(await scene.at.refused('ConnectCustomKeyStore', { CustomKeyStoreId }, ALICE)).toMatch(
      /^AccessDeniedException: .*kms:ConnectCustomKeyStore on resource: \*/,
    );
  });

  test('is returned again for a repeated request, also for an external key store', async () => {
    await using scene = await Scene.open();
    expect(await scene.create(PROXY)).toBe(await scene.create(PROXY));
  });

  test('is returned again for a repeated request while it is disconnected', async () => {
    await using scene = await Scene.open();
    const id = await scene.create();
    expect(await scene.create()).toBe(id);
    const inUse = 'CustomKeyStoreNameInUseException: A custom key store named ours already exists.';
    const other = { ...CLUSTER, KeyStorePassword: 'another1' };
    expect(await scene.at.refused('CreateCustomKeyStore', other)).toBe(inUse);
    await scene.at.call('ConnectCustomKeyStore', { CustomKeyStoreId: id });
    await scene.settled(id);
    expect(await scene.at.refused('CreateCustomKeyStore', CLUSTER)).toBe(inUse);
  });

  test.each([
    [{ CustomKeyStoreName: 'x' }, 'CloudHsmClusterId is required'],
    [{ ...CLUSTER, XksProxyUriPath: '/kms/xks/v1' }, 'XksProxyUriPath is not valid'],
    [{ ...PROXY, KeyStorePassword: 'kmsPswd1' }, 'KeyStorePassword is not valid'],
    [{ ...PROXY, XksProxyUriPath: undefined }, 'XksProxyUriPath is required'],
    [
      { ...PROXY, XksProxyConnectivity: 'VPC_ENDPOINT_SERVICE' },
      'XksProxyVpcEndpointServiceName is required',
    ],
    [
      { ...PROXY, XksProxyVpcEndpointServiceOwner: '111122223333' },
      'A VPC endpoint service is not valid',
    ],
  ])('needs the parameters of its type: %j', async (params, message) => {
    await using scene = await Scene.open();
    const given = Object.fromEntries(Object.entries(params).filter(([, value]) => value));
    expect(await scene.at.refused('CreateCustomKeyStore', given)).toContain(
      `ValidationException: ${message}`,
    );
  });

  test('is refused, naming its type, when that type has no connector', async () => {
    await using at = await KmsFixture.open();
    expect(await at.refused('CreateCustomKeyStore', PROXY)).toBe(
      'UnsupportedOperationException: CustomKeyStoreType EXTERNAL_KEY_STORE is not supported by ' +
        'Keyspan.',
    );
  });

  test('counts towards a limit of ten', async () => {
    await using scene = await Scene.open();
    const names = Array.from({ length: 12 }, (_, at) => ({
      ...CLUSTER,
      CustomKeyStoreName: `n${at}`,
    }));
    const outcomes = await Promise.allSettled(names.map((params) => scene.create(params)));
    const refused = outcomes.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []));
    expect(refused.map((error: KeyspanError) => error.code)).toEqual([
      'LimitExceededException',
      'LimitExceededException',
    ]);
  });
});

describe('connecting', () => {
  test('responds immediately and completes after a delay on the simulated clock', async () => {
    await using scene = await Scene.open(1);
    const { at } = scene;
    const id = await scene.create();
    expect(await at.call('ConnectCustomKeyStore', { CustomKeyStoreId: id })).toEqual({});
    expect(await scene.state(id)).toBe('CONNECTING');
    at.time.simulated += 3_600_000;
    expect(await scene.settled(id)).toBe('CONNECTED');
    expect(await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId: id })).toEqual({});
    expect(await scene.state(id)).toBe('DISCONNECTING');
    expect(await at.refused('ConnectCustomKeyStore', { CustomKeyStoreId: id })).toBe(
      `CustomKeyStoreInvalidStateException: The custom key store ${id} is DISCONNECTING. It must ` +
        'be DISCONNECTED or CONNECTING or CONNECTED. ' +
        'Wait until DescribeCustomKeyStores shows another state.',
    );
    at.time.simulated += 3_600_000;
    expect(await scene.state(id)).toBe('DISCONNECTED');
    at.moveClockBack(3_600_000);
    expect(await scene.state(id)).toBe('DISCONNECTED');
  });

  test('keeps the newest secret, and also passes the previous one after an interruption', async () => {
    await using scene = await Scene.open();
    const { at, peers } = scene;
    const id = await scene.create();
    peers.failure = 'USER_LOGGED_IN';
    await at.call('ConnectCustomKeyStore', { CustomKeyStoreId: id });
    expect(await scene.settled(id)).toBe('FAILED USER_LOGGED_IN');
    const failed = await at.refused('ConnectCustomKeyStore', { CustomKeyStoreId: id });
    expect(failed).toMatch(/^CustomKeyStoreInvalidStateException: .* is FAILED/);
    expect(failed).toContain('Call DisconnectCustomKeyStore');
    await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId: id });
    expect(await scene.state(id)).toBe('DISCONNECTED');
    peers.failure = undefined;
    for (let round = 0; round < 2; round += 1) {
      await at.call('ConnectCustomKeyStore', { CustomKeyStoreId: id });
      expect(await scene.settled(id)).toBe('CONNECTED');
      await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId: id });
    }
    expect(peers.secrets).toEqual(['kmsPswd1', 'kmsPswd1+,kmsPswd1', 'kmsPswd1++']);
  });

  test('leaves the store disconnected when the initial check finds a problem', async () => {
    await using scene = await Scene.open();
    const id = await scene.create();
    scene.peers.fault = new KeyspanError('CloudHsmClusterNotActiveException', 'It sleeps.');
    expect(await scene.at.refused('ConnectCustomKeyStore', { CustomKeyStoreId: id })).toBe(
      'CloudHsmClusterNotActiveException: It sleeps.',
    );
    expect(await scene.state(id)).toBe('DISCONNECTED');
    expect(scene.peers.checks.map(({ step }) => step)).toEqual(['create', 'connect']);
  });

  test('is cancelled when the store is disconnected in the meantime', async () => {
    await using scene = await Scene.open();
    const { at, peers } = scene;
    const id = await scene.create();
    peers.whileConnecting = async () => {
      await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId: id });
    };
    await at.call('ConnectCustomKeyStore', { CustomKeyStoreId: id });
    await eventually(
      async () => (peers.vaults.size > 0 ? true : undefined),
      'the store is connected',
    );
    await eventually(
      async () => (peers.connected.size === 0 ? true : undefined),
      'the store is disconnected again',
    );
    expect(await scene.state(id)).toBe('DISCONNECTED');
  });

  test('resumes after a daemon restart', async () => {
    await using scene = await Scene.open();
    const { at, peers } = scene;
    const id = await scene.connected();
    const { KeyId } = await at.createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: id });
    await using kms = await at.another();
    const sealed = await at.call('Encrypt', { KeyId, Plaintext: Buffer.of(7) }, ROOT, kms);
    const { CiphertextBlob } = sealed;
    const { Plaintext } = await at.call('Decrypt', { CiphertextBlob }, ROOT, kms);
    expect(Buffer.from(Plaintext)).toEqual(Buffer.of(7));
    expect(peers.secrets).toEqual(['kmsPswd1', 'again kmsPswd1+']);
  });
});

describe('a change', () => {
  test('of the name is allowed while the store is connected, but other changes are not', async () => {
    await using scene = await Scene.open();
    const { at } = scene;
    const id = await scene.connected();
    await scene.create(PROXY);
    const change = (params: object): Promise<object> =>
      at.call('UpdateCustomKeyStore', { CustomKeyStoreId: id, ...params });
    await change({ NewCustomKeyStoreName: 'renamed' });
    await expect(change({ KeyStorePassword: 'another1' })).rejects.toThrow(/must be DISCONNECTED/);
    await expect(change({ NewCustomKeyStoreName: 'theirs' })).rejects.toThrow(/named theirs/);
    await expect(change({ XksProxyUriPath: '/kms/xks/v1' })).rejects.toThrow(/not valid/);
    await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId: id });
    await change({ KeyStorePassword: 'another1', CloudHsmClusterId: 'cluster-hijklmn2345' });
    await at.call('ConnectCustomKeyStore', { CustomKeyStoreId: id });
    expect(await scene.settled(id)).toBe('CONNECTED');
    expect(scene.peers.secrets).toEqual(['kmsPswd1', 'another1']);
    const { CustomKeyStores } = await at.call('DescribeCustomKeyStores', {
      CustomKeyStoreId: id,
    });
    expect(CustomKeyStores?.[0]).toMatchObject({
      CustomKeyStoreName: 'renamed',
      CloudHsmClusterId: 'cluster-hijklmn2345',
    });
  });

  test('of the name does not contact the proxy', async () => {
    await using scene = await Scene.open();
    const id = await scene.connected(PROXY);
    scene.peers.fault = new KeyspanError('XksProxyUriUnreachableException');
    const renamed = { CustomKeyStoreId: id, NewCustomKeyStoreName: 'renamed' };
    expect(await scene.at.call('UpdateCustomKeyStore', renamed)).toEqual({});
    expect(scene.peers.secrets).toEqual(['a'.repeat(43)]);
  });

  test("of a proxy's path and credential takes effect immediately", async () => {
    await using scene = await Scene.open();
    const id = await scene.connected(PROXY);
    const changes = {
      XksProxyUriPath: '/new/kms/xks/v1',
      XksProxyAuthenticationCredential: {
        AccessKeyId: 'ZYXWVUTSRQPONMLKJIHG',
        RawSecretAccessKey: 'b'.repeat(43),
      },
    };
    await scene.at.call('UpdateCustomKeyStore', { CustomKeyStoreId: id, ...changes });
    expect(scene.peers.secrets).toEqual(['a'.repeat(43), `again ${'b'.repeat(43)}`]);
    expect(scene.peers.connected.size).toBe(1);
    const other = { CustomKeyStoreId: id, XksProxyUriEndpoint: 'https://other.example.com' };
    expect(await scene.at.refused('UpdateCustomKeyStore', other)).toMatch(/must be DISCONNECTED/);
  });
});

test('a key store can be deleted when it is disconnected and has no keys', async () => {
  await using scene = await Scene.open();
  const { at } = scene;
  const CustomKeyStoreId = await scene.connected();
  const { KeyId } = await at.createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId });
  expect(await at.refused('DeleteCustomKeyStore', { CustomKeyStoreId })).toMatch(
    /^CustomKeyStoreInvalidStateException/,
  );
  await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId });
  expect(await at.refused('DeleteCustomKeyStore', { CustomKeyStoreId })).toBe(
    `CustomKeyStoreHasCMKsException: The custom key store ${CustomKeyStoreId} contains KMS keys.`,
  );
  at.time.simulated += 8 * 86_400_000;
  await at.kms.jobs.run();
  expect(await at.call('DeleteCustomKeyStore', { CustomKeyStoreId })).toEqual({});
  expect(await at.refused('DescribeCustomKeyStores', { CustomKeyStoreId })).toMatch(
    /^CustomKeyStoreNotFoundException/,
  );
});
