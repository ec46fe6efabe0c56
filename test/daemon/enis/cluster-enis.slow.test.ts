import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { DaemonFixture, eventually, signal } from '../../support/daemon/daemon-fixture.js';

let daemon: DaemonFixture;
let KeyId: string;
const Plaintext = Buffer.from('who waits is served');

beforeAll(async () => {
  daemon = await DaemonFixture.start();
  await using client = await daemon.client();
  ({ KeyId } = await client.kms.createKey());
});
afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
});

test('clients of each endpoint wait for an HSM while none is active', async () => {
  const known = await daemon.client();
  for (const { pid } of await daemon.allActive()) signal(pid, 'SIGKILL');
  await eventually(
    async () => ((await daemon.hsms()).some(({ state }) => state !== 'ACTIVE') ? true : undefined),
    'the HSMs are gone',
  );
  const answers = await Promise.all([
    callOperator(daemon.home, 'UserList', {}),
    known.call('Encrypt', { KeyId, Plaintext }),
    daemon.client().then((late) => late.call('Encrypt', { KeyId, Plaintext })),
  ]);
  expect(answers).toHaveLength(3);
  await daemon.allActive();
});

test('HSMs that all hang stay in service, and respond when they resume', async () => {
  const hsms = await daemon.allActive();
  const client = await daemon.client();
  for (const { pid } of hsms) signal(pid, 'SIGSTOP');
  const asked = client.call('Encrypt', { KeyId, Plaintext }, { retries: false });
  // wait longer than a single HSM would be allowed to stay unresponsive
  const silence = eventually(
    async () => ((await daemon.hsms()).every(({ reason }) => reason) ? true : undefined),
    'the silence is reported',
  );
  await silence.finally(() => {
    for (const { pid } of hsms) signal(pid, 'SIGCONT');
  });
  expect(await asked).toHaveProperty('result.CiphertextBlob');
  expect((await daemon.hsms()).map(({ pid }) => pid)).toEqual(hsms.map(({ pid }) => pid));
});

test('HSMs that do not start do not delay the one that does', async () => {
  const client = await daemon.client();
  const [, ...held] = await daemon.hsms();
  await daemon.down();
  // an HSM reads its manifest first, so it blocks on a FIFO that nothing writes to
  const manifests = held.map(({ id }) => join(daemon.home.hsms, id, 'manifest'));
  for (const path of manifests) {
    rmSync(path);
    execFileSync('mkfifo', [path]);
  }
  const up = daemon.up();
  expect(await client.call('Encrypt', { KeyId, Plaintext })).toHaveProperty('result');
  expect((await daemon.status()).state).toBe('STARTING');
  for (const path of manifests) rmSync(path);
  for (const { id } of held) await callOperator(daemon.home, 'HsmCrash', { id });
  await up;
  await daemon.allActive();
});

test("subscribers learn of changes of the cluster's health", async () => {
  const [first, , last] = await daemon.allActive();
  const { cluster } = await daemon.status();
  const client = await daemon.client({ endpoints: [await daemon.endpoint(first?.id ?? '')] });
  const events: unknown[] = [];
  await client.subscribe(['cluster'], (_event, data) => void events.push(data));
  await callOperator(daemon.home, 'HsmStop', { id: last?.id ?? '' });
  await callOperator(daemon.home, 'HsmStart', { id: last?.id ?? '' });
  await expect
    .poll(() => events)
    .toEqual([
      { id: cluster.id, state: 'DEGRADED', hsms: 3, activeHsms: 2 },
      { id: cluster.id, state: 'READY', hsms: 3, activeHsms: 3 },
    ]);
});

test('a client learns of new ENIs, and survives the loss of its own', async () => {
  const [first, ...others] = await daemon.allActive();
  const id = first?.id ?? '';
  const given = await daemon.endpoint(id);
  const client = await daemon.client({ endpoints: [given] });
  await client.call('Encrypt', { KeyId, Plaintext });
  await callOperator(daemon.home, 'HsmRemove', { id });
  expect(await client.call('Encrypt', { KeyId, Plaintext })).toHaveProperty('result');
  const rest = await Promise.all(others.map((hsm) => daemon.endpoint(hsm.id)));
  expect(rest).toContain(client.endpoint);
});

test('a client finds HSMs that listen on all addresses at the host it used', async () => {
  const everywhere = DaemonFixture.ofTest();
  await everywhere.up({ hsms: 2, eniMode: 'ports', bind: '0.0.0.0', auth: 'any' });
  const { endpoints, cluster } = await everywhere.status();
  const [first = '', second] = endpoints.websocket.map((url) =>
    url.replace('0.0.0.0', 'localhost'),
  );
  const client = await everywhere.client({ endpoints: [first] });
  await client.call('ListKeys');
  await callOperator(everywhere.home, 'HsmKill', { id: cluster.hsms[0]?.id ?? '' });
  expect(await client.call('ListKeys')).toHaveProperty('result');
  expect(client.endpoint).toBe(second);
});
