// @module-tag python
import { KMS, type CreateCustomKeyStoreRequest } from '@aws-sdk/client-kms';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { Ec2Client, type Ec2Answer } from '../../support/aws/ec2-client.js';
import { ACCOUNT, OTHER_ACCOUNT } from '../../support/aws/s3-scene.js';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture, eventually } from '../../support/daemon/daemon-fixture.js';

const region = 'us-east-1';
const AddAllowedPrincipals = [`cks.kms.${region}.amazonaws.com`];
/** The installation's own proxy has a certificate for this name, which is in no DNS. */
const NAME = 'proxy.xks.example.com';

const daemon = DaemonFixture.prepare();
let ec2: Ec2Client;
let kms: KMS;
let credential: object;
let port: string;
let count = 0;

beforeAll(async () => {
  mkdirSync(daemon.home.root, { recursive: true });
  writeFileSync(daemon.home.config, JSON.stringify({ names: [NAME], keyStoreTimeoutMs: 10_000 }));
  const { aws: endpoint, xks = '' } = (await daemon.up({ hsms: 1, port: 0, xksPort: 0 })).endpoints;
  ({ port } = new URL(xks));
  ec2 = new Ec2Client(() => endpoint);
  ec2.region = region;
  kms = new KMS({
    endpoint,
    region,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
  });
  const file = join(daemon.home.root, 'xks.json');
  await keyspan(['xks', 'credential', 'create', '-o', file], { home: daemon.home.root });
  credential = JSON.parse(readFileSync(file, 'utf8')) as object;
});
afterAll(async () => {
  ec2?.[Symbol.dispose]();
  kms?.destroy();
  await daemon[Symbol.asyncDispose]();
});

/** Creates a service that KMS cannot use yet. */
async function createService(host: string) {
  const balancer = `loadbalancer/net/n${(count += 1)}/0123456789abcdef`;
  const NetworkLoadBalancerArns = [`arn:aws:elasticloadbalancing:${region}:${ACCOUNT}:${balancer}`];
  const created = await ec2.call('CreateVpcEndpointServiceConfiguration', {
    NetworkLoadBalancerArns,
  });
  const { ServiceId, ServiceName } = created['ServiceConfiguration'] as Ec2Answer;
  const call = (action: string, params = {}) => ec2.call(action, { ServiceId, ...params });
  return {
    ServiceId,
    call,
    modify: (params: object) => call('ModifyVpcEndpointServiceConfiguration', params),
    createStore: (more: Partial<CreateCustomKeyStoreRequest> = {}) =>
      kms.createCustomKeyStore({
        ...credential,
        CustomKeyStoreName: `store-${(count += 1)}`,
        CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
        XksProxyConnectivity: 'VPC_ENDPOINT_SERVICE',
        XksProxyVpcEndpointServiceName: String(ServiceName),
        XksProxyUriEndpoint: `https://${host}:${port}`,
        ...more,
      }),
  };
}

const refused = (name: string, message = '') => ({
  name: `XksProxy${name}Exception`,
  message: expect.stringContaining(message) as string,
});

test("a store is refused until its service meets each of KMS's requirements", async () => {
  const { call, modify, createStore } = await createService('other.example.com');
  const invalid = (message: string) => refused('VpcEndpointServiceInvalidConfiguration', message);
  const notFound = (message: string) => refused('VpcEndpointServiceNotFound', message);
  await expect(createStore()).rejects.toMatchObject(notFound('cks.kms.us-east-1'));
  await call('ModifyVpcEndpointServicePermissions', { AddAllowedPrincipals });
  await expect(createStore()).rejects.toMatchObject(invalid('acceptance'));
  await modify({ AcceptanceRequired: false, PrivateDnsName: 'wrong.example.com' });
  await call('StartVpcEndpointServicePrivateDnsVerification');
  await expect(createStore()).rejects.toMatchObject(invalid('name other.example.com'));
  await modify({ PrivateDnsName: 'other.example.com' });
  await expect(createStore()).rejects.toMatchObject(invalid('unverified'));
  await call('StartVpcEndpointServicePrivateDnsVerification');
  const elsewhere = createStore({ XksProxyVpcEndpointServiceOwner: OTHER_ACCOUNT });
  await expect(elsewhere).rejects.toMatchObject(notFound(OTHER_ACCOUNT));
  // the proxy's certificate lacks this name, but KMS does not contact it yet
  await createStore();

  const XksProxyUriPath = '/another/kms/xks/v1';
  await expect(createStore({ XksProxyUriPath })).rejects.toMatchObject(
    refused('VpcEndpointServiceInUse'),
  );
  const second = await createService('other.example.com');
  await expect(second.createStore({ XksProxyUriPath })).rejects.toMatchObject(
    refused('UriEndpointInUse'),
  );
});

test('a store connects through its service, which KMS examines again each time', async () => {
  const { ServiceId, call, modify, createStore } = await createService(NAME);
  await modify({ AcceptanceRequired: false, PrivateDnsName: NAME });
  await call('StartVpcEndpointServicePrivateDnsVerification');
  await call('ModifyVpcEndpointServicePermissions', { AddAllowedPrincipals });
  const { CustomKeyStoreId } = await createStore();
  const connect = async (): Promise<string> => {
    await kms.connectCustomKeyStore({ CustomKeyStoreId });
    return await eventually(async () => {
      const { keyStores = [] } = await callOperator(daemon.home, 'Status');
      const store = keyStores.find(({ id }) => id === CustomKeyStoreId);
      return store?.state === 'CONNECTING' ? undefined : (store?.error ?? store?.state);
    }, 'the attempt has ended');
  };
  const disconnect = () => kms.disconnectCustomKeyStore({ CustomKeyStoreId });
  const remove = () =>
    ec2.call('DeleteVpcEndpointServiceConfigurations', { ServiceIds: [ServiceId] });

  expect(await connect()).toBe('CONNECTED');
  expect(JSON.stringify(await remove())).toContain(CustomKeyStoreId);
  await disconnect();
  await modify({ AcceptanceRequired: true });
  expect(await connect()).toBe('XKS_VPC_ENDPOINT_SERVICE_INVALID_CONFIGURATION');
  await disconnect();
  expect(await remove()).toEqual({ Unsuccessful: [] });
  expect(await connect()).toBe('XKS_VPC_ENDPOINT_SERVICE_NOT_FOUND');
});
