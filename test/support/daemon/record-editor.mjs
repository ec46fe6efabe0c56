/**
 * A daemon with an extra socket through which tests change key records, and create and destroy
 * keys. No regular endpoint changes the records of KMS's keys, or destroys such a key immediately.
 */
import { rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { RunningCluster } from '../../../dist/cluster/running-cluster.js';
import { SYMMETRIC } from '../../../dist/core/vault.js';

const open = RunningCluster.open.bind(RunningCluster);
RunningCluster.open = async (options, id) => {
  const cluster = await open(options, id);
  serve(cluster, options);
  return cluster;
};
void import('../../../dist/daemon/main.js');

function serve(cluster, { home, store, secrets }) {
  const call = (entry) => ({
    requestId: 'record-editor',
    deadline: performance.now() + 30_000,
    ...(entry && { entry }),
  });
  const openSession = async (user) =>
    await cluster.login(user, await secrets.getPassword(cluster.id, user));
  const actions = {
    async create() {
      const prepared = await cluster.vault.createKey(SYMMETRIC, call());
      await store.commit(prepared.part);
      prepared.committed();
      return { key: prepared.id };
    },
    async destroy({ key }) {
      await store.commit(await cluster.vault.destroyKey(key));
      return {};
    },
    async change({ user, key, change, entry }) {
      const session = await openSession(user);
      try {
        await cluster.records.change(session, key, change, call(entry));
        return {};
      } finally {
        cluster.logout(session);
      }
    },
    /** for each HSM, whether it lets this user use the key; null if it does not respond */
    async allows({ user, key }) {
      const session = await openSession(user);
      const fields = { keyId: key, aad: Buffer.alloc(0), data: Buffer.from('x') };
      const allows = async ({ id }) => {
        try {
          await session.runOn(id, 'encrypt', fields, call());
          return true;
        } catch (error) {
          return error.code === 'HsmKeyNotFound' ? false : null;
        }
      };
      try {
        return await Promise.all(cluster.members.map(allows));
      } finally {
        cluster.logout(session);
      }
    },
  };
  const answer = async (request, response) => {
    const chunks = [];
    for await (const chunk of request) chunks.push(chunk);
    try {
      const action = actions[request.url.slice(1)];
      const result = await action(JSON.parse(Buffer.concat(chunks).toString('utf8')));
      response.writeHead(200).end(JSON.stringify(result));
    } catch (error) {
      response.writeHead(400).end(JSON.stringify({ code: error.code ?? String(error) }));
    }
  };
  const server = createServer((request, response) => void answer(request, response));
  const path = join(home.runtime, 'record-editor.sock');
  // a daemon that was killed leaves its socket behind
  rmSync(path, { force: true });
  server.listen(path);
  server.unref();
}
