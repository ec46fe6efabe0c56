// The tunnels of two machines, behind HAProxy with the configuration that the project ships.
// @module-tag long
// @module-tag etcd
// @module-tag haproxy
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { packageFile } from '../../../src/core/package-file.js';
import { query } from '../../support/aws/query-client.js';
import { issueFolder } from '../../support/daemon/client-folder.js';
import { keyspan } from '../../support/daemon/command.js';
import { freePort } from '../../support/free-port.js';
import { Machines } from '../../support/machines/machines.js';
import { MANY_STEPS, step } from '../../support/step.js';

async function startBalancer({ folder, all }: Machines): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`;
  const shipped = readFileSync(packageFile('container/haproxy.cfg'), 'utf8')
    .replace('bind :4599', `bind ${address}`)
    .replace(/^.*resolv.*\n/gm, '');
  const servers = all.map(({ name, url }) => `  server ${name} ${new URL(url).host}\n`);
  const path = join(folder, 'haproxy.cfg');
  writeFileSync(path, `global\n  maxconn 100\n${shipped}${servers.join('')}`);
  const balancer = spawn('haproxy', ['-db', '-f', path], { stdio: 'ignore' });
  onTestFinished(() => void balancer.kill());
  return `http://${address}`;
}

test('a client folder works with every machine', MANY_STEPS, async () => {
  await using machines = await Machines.open({ hsms: 1, leaseSeconds: 3 });
  const [a, b] = [machines.add('a'), machines.add('b')];
  await a.up(...machines.options(a), '--name', 'a.internal');
  await b.up(...machines.options(b), '--name', 'b.internal', '--join', await machines.invite(a));
  const clientDir = await issueFolder(b.home, { endpoint: await startBalancer(machines) });
  await using client = await KeyspanClient.connect({ clientDir, requestTimeoutMs: 60_000 });
  const { KeyId } = await client.kms.createKey();
  const encrypt = () => client.call('Encrypt', { KeyId, Plaintext: Buffer.from('hello') });
  const read = (name: string) => readFileSync(join(clientDir, name));
  const pems = {
    ca: read('customerCA.crt'),
    certificate: read('client.crt'),
    privateKey: read('client.key'),
  };

  await step("each ENI has all machines' names, and any machine stands in for it", async () => {
    for (const url of b.started.endpoints.websocket) {
      const { hostname: host, port } = new URL(url);
      for (const { name, url: tunnel } of machines.all) {
        const socket = connect({
          host,
          port: Number(port),
          ca: pems.ca,
          servername: `${name}.internal`,
        });
        await once(socket, 'secureConnect');
        socket.destroy();
        await using named = await KeyspanClient.connect({ ...pems, endpoints: [url], tunnel });
        expect((await named.kms.describeKey(KeyId)).Enabled).toBe(true);
      }
    }
  });

  await step('a revocation holds on all machines at once', async () => {
    const other = await issueFolder(a.home);
    await using atA = await KeyspanClient.connect({ clientDir: other, tunnel: a.url });
    await using atB = await KeyspanClient.connect({ clientDir: other, tunnel: b.url });
    await a.operate('CertificateRevoke', {
      certificate: readFileSync(join(other, 'client.crt'), 'utf8'),
    });
    for (const open of [atB, atA]) await expect(open.call('ListKeys')).rejects.toThrow(/revoked/);
  });

  await step("so does a principal's, which a follower passes on", async () => {
    const leaver = await issueFolder(a.home, { principal: 'user/leaver' });
    await using atA = await KeyspanClient.connect({ clientDir: leaver, tunnel: a.url });
    await using atB = await KeyspanClient.connect({ clientDir: leaver, tunnel: b.url });
    await b.operate('PrincipalRevoke', { principal: 'arn:aws:iam::123456789012:user/leaver' });
    for (const open of [atB, atA]) await expect(open.call('ListKeys')).rejects.toThrow(/revoked/);
  });

  await step("and the deletion of a certificate's user", async () => {
    await query(b.url, 'iam', 'CreateUser', { UserName: 'gone' });
    const gone = await issueFolder(b.home, { principal: 'user/gone' });
    await using atA = await KeyspanClient.connect({ clientDir: gone, tunnel: a.url });
    await using atB = await KeyspanClient.connect({ clientDir: gone, tunnel: b.url });
    await query(a.url, 'iam', 'DeleteUser', { UserName: 'gone' });
    for (const open of [atB, atA])
      await expect(open.call('ListKeys')).rejects.toThrow(/lost its owner/);
  });

  await step('a machine without an ENI answers 503, and clients try again', async () => {
    const { id } = b.started.cluster.hsms.find(({ machine }) => machine === 'b');
    await a.operate('HsmKill', { id });
    const direct = () =>
      KeyspanClient.connect({ clientDir, tunnel: b.url, connectTimeoutMs: 0 }).then(
        (open) => open.close(),
        String,
      );
    await expect.poll(direct).toMatch(/status 503/);
    expect((await encrypt()).hsm).not.toBe(id);
    for (const _ of machines.all) {
      const { code, stderr } = await keyspan(['call', 'ListKeys'], {
        env: { KEYSPAN_CLIENT_DIR: clientDir },
      });
      expect(code, stderr).toBe(0);
    }
    await a.operate('HsmStart', { id });
    await expect.poll(direct).toBeUndefined();
  });

  await step('the client survives the loss of its machine', async () => {
    const before = (await encrypt()).hsm;
    await a.kill();
    expect((await encrypt()).hsm).not.toBe(before);
  });
});
