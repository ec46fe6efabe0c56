import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { hostname } from 'node:os';
import { checkServerIdentity, connect } from 'node:tls';
import { CreateKeyCommand, EncryptCommand, KMSClient } from '@aws-sdk/client-kms';
import { describe, expect, onTestFinished, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { awsRequest, wire } from '../../support/aws/aws-request.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';

/** Occupies a port, unless it is already in use. */
async function occupy(port: number): Promise<Server> {
  const server = createServer();
  await new Promise<void>((resolve) => {
    server.once('error', () => resolve()).listen(port, '127.0.0.1', resolve);
  });
  onTestFinished(() => void server.close());
  return server;
}

const describeClusters = (url: string, accessKeyId = 'test', secretAccessKey = 'test') =>
  awsRequest(url, {
    target: 'BaldrApiService.DescribeClusters',
    accessKeyId,
    secretAccessKey,
  });

test('a second installation gets a port other than the default, and keeps it', async () => {
  const usual = 'http://127.0.0.1:4599';
  await occupy(4_599);
  let daemon = DaemonFixture.ofTest();
  let { endpoints } = await daemon.up({ hsms: 1 });
  // another test's daemon held the default port and has since released it, so this daemon got it;
  // start another
  if (endpoints.aws === usual) {
    daemon = DaemonFixture.ofTest();
    ({ endpoints } = await daemon.up({ hsms: 1 }));
  }
  expect(endpoints.aws).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/);
  expect(endpoints.aws).not.toBe(usual);
  expect((await describeClusters(endpoints.aws)).status).toBe(200);
  await daemon.down();
  expect((await daemon.up({ hsms: 1 })).endpoints.aws).toBe(endpoints.aws);
});

test('a configured port must be available', async () => {
  const server = await occupy(0);
  const { port } = server.address() as { port: number };
  await expect(DaemonFixture.ofTest().up({ hsms: 1, port })).rejects.toMatchObject({
    code: 'KeyspanConfig',
    message: `Cannot listen on port ${port} of 127.0.0.1: the port is in use.`,
  });
});

test("the root's access key is the configured one, and survives a restart", async () => {
  const daemon = DaemonFixture.ofTest();
  mkdirSync(daemon.home.root, { recursive: true });
  writeFileSync(daemon.home.config, 'accessKeyId: AKIDEXAMPLE\nsecretAccessKey: geheim\n');
  for (const config of [undefined, '', 'accessKeyId: other\nsecretAccessKey: other\n']) {
    if (config !== undefined) writeFileSync(daemon.home.config, config);
    const { endpoints } = await daemon.up({ hsms: 1, port: 0 });
    const { rootAccessKey } = await callOperator(daemon.home, 'Credentials');
    const [id, secret] = config ? ['other', 'other'] : ['AKIDEXAMPLE', 'geheim'];
    expect(rootAccessKey).toEqual({ accessKeyId: id, secretAccessKey: secret });
    expect((await describeClusters(endpoints.aws, id, secret)).status).toBe(200);
    expect((await describeClusters(endpoints.aws)).json).toEqual({
      __type: 'UnrecognizedClientException',
      message: 'The security token included in the request is invalid.',
    });
    expect(daemon.log()).not.toContain('geheim');
    await daemon.down();
  }
});

describe('beyond loopback', () => {
  test('with a well-known access key, the endpoint serves only this machine', async () => {
    const { endpoints } = await DaemonFixture.ofTest().up({ hsms: 1, port: 0, bind: '0.0.0.0' });
    expect(endpoints.awsRemote).toBeUndefined();
    expect(endpoints.awsNotice).toMatch(/^Other machines cannot .*accessKeyId.* --auth any\.$/);
    const { port } = new URL(endpoints.aws);
    expect((await describeClusters(endpoints.aws)).status).toBe(200);
    await expect(describeClusters(`http://127.0.0.2:${port}`)).rejects.toThrow('ECONNREFUSED');
  });

  test.each([
    ['with a custom access key', {}, { KEYSPAN_ACCESS_KEY_ID: 'AKIDTEAM' }],
    ['with any access key, if configured to', { auth: 'any' }, {}],
  ])('other machines reach it %s', async (_, options, key) => {
    const env = {
      ...key,
      ...('KEYSPAN_ACCESS_KEY_ID' in key && { KEYSPAN_SECRET_ACCESS_KEY: 'team' }),
    };
    const daemon = DaemonFixture.ofTest();
    const { endpoints } = await daemon.up({ hsms: 1, port: 0, bind: '0.0.0.0', env, ...options });
    expect(endpoints.awsNotice).toBeUndefined();
    const { port } = new URL(endpoints.aws);
    expect(endpoints.awsRemote).toBe(`http://${hostname()}:${port}`);
    const answer = await describeClusters(`http://127.0.0.2:${port}`, 'AKIDTEAM', 'team');
    expect(answer.status).toBe(200);
    expect(daemon.log()).toContain('the AWS endpoint is reachable from other machines');
  });
});

test('a policy can require HTTPS, and GET /ping reports whether an HSM is available', async () => {
  const daemon = DaemonFixture.ofTest();
  const names = ['keys.internal', '10.1.2.3'];
  const { endpoints, cluster } = await daemon.up({ hsms: 1, port: 0, name: names });
  const { port } = new URL(endpoints.aws);
  const clientAt = (endpoint: string): KMSClient =>
    new KMSClient({
      endpoint,
      region: 'us-east-1',
      credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
      maxAttempts: 1,
      requestHandler: { httpsAgent: { ca: daemon.pems().ca } },
    });
  const [plain, secure] = [clientAt(endpoints.aws), clientAt(`https://localhost:${port}`)];
  const principal = 'arn:aws:iam::123456789012:root';
  const allow = { Effect: 'Allow', Principal: { AWS: principal }, Action: 'kms:*', Resource: '*' };
  const isPlain = { Bool: { 'aws:SecureTransport': 'false' } };
  const deny = { ...allow, Effect: 'Deny', Action: 'kms:Encrypt', Condition: isPlain };
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement: [allow, deny] });
  const { KeyMetadata } = await plain.send(new CreateKeyCommand({ Policy }));
  const encrypt = new EncryptCommand({ KeyId: KeyMetadata?.KeyId, Plaintext: Buffer.from('a') });
  await expect(plain.send(encrypt)).rejects.toMatchObject({ name: 'AccessDeniedException' });
  expect((await secure.send(encrypt)).CiphertextBlob?.length).toBeGreaterThan(1);
  for (const name of names) {
    const socket = connect({ port: Number(port), host: '127.0.0.1', ca: daemon.pems().ca });
    await once(socket, 'secureConnect');
    expect(checkServerIdentity(name, socket.getPeerCertificate())).toBeUndefined();
    socket.destroy();
  }
  for (const client of [plain, secure]) client.destroy();

  const ping = async (): Promise<number> => (await wire(`${endpoints.aws}/ping`)).status;
  expect(await ping()).toBe(200);
  await callOperator(daemon.home, 'HsmStop', { id: cluster.hsms[0]?.id ?? '' });
  expect(await ping()).toBe(503);
});
