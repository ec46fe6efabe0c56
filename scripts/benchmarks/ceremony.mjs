// Measures the time from CreateCluster to an active cluster of three HSMs against the startup of
// three bare processes. The operator's openssl steps are not counted.
import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { callOperator } from '../../dist/installation/operator-client.js';
import { findHome } from '../../dist/home/find-home.js';
import { execFileSync, waitFor } from './deadlines.mjs';
import { middle } from './figures.mjs';

const HSMS = 3;
const ROUNDS = 3;
const LOOK_MS = 5;
const REGION = 'us-east-1';

/** Creates the operator's CA and signs the cluster certificate with it. */
function sign(folder, csr) {
  const openssl = (...args) => execFileSync('openssl', args, { cwd: folder, stdio: 'pipe' });
  writeFileSync(join(folder, 'cluster.csr'), csr);
  const subject = ['-subj', '/CN=The operator', '-nodes', '-newkey', 'rsa:2048'];
  openssl('req', '-x509', ...subject, '-keyout', 'ca.key', '-out', 'ca.crt', '-days', '9');
  const ca = ['-CA', 'ca.crt', '-CAkey', 'ca.key', '-CAcreateserial'];
  openssl('x509', '-req', '-in', 'cluster.csr', ...ca, '-out', 'cluster.crt', '-days', '9');
  const read = (name) => readFileSync(join(folder, name), 'utf8');
  return { SignedCert: read('cluster.crt'), TrustAnchor: read('ca.crt') };
}

/** Waits until the cluster has been backed up, which happens in the background. */
async function backedUp(client, ClusterId) {
  const Filters = { clusterIds: [ClusterId], states: ['READY'] };
  const isReady = async () =>
    (await client.send(new sdk.DescribeBackupsCommand({ Filters }))).Backups.length > 0;
  await waitFor('the backup', isReady, { everyMs: LOOK_MS });
}

export const ADMIN = { username: 'admin', role: 'admin', password: 'changeme-please' };

/**
 * @returns the elapsed milliseconds excluding the operator's steps, the cluster id and its trust
 * anchor
 */
export async function ceremony({ client, home, folder }) {
  const begin = performance.now();
  const wanted = {
    HsmType: 'hsm2m.medium',
    Mode: 'FIPS',
    SubnetIds: ['subnet-0000000000000000a', 'subnet-0000000000000000b', 'subnet-0000000000000000c'],
  };
  const { Cluster } = await client.send(new sdk.CreateClusterCommand(wanted));
  const { ClusterId } = Cluster;
  const create = (letter) => {
    const AvailabilityZone = `${REGION}${letter}`;
    return client.send(new sdk.CreateHsmCommand({ ClusterId, AvailabilityZone }));
  };
  const until = (active) => {
    const describe = async () => {
      const Filters = { clusterIds: [ClusterId] };
      const { Clusters } = await client.send(new sdk.DescribeClustersCommand({ Filters }));
      const [now] = Clusters;
      return now.Hsms.filter(({ State }) => State === 'ACTIVE').length === active && now;
    };
    return waitFor(`${active} active HSMs`, describe, { everyMs: LOOK_MS });
  };
  await create('a');
  const { Certificates } = await until(1);
  const paused = performance.now();
  const signed = sign(folder, Certificates.ClusterCsr);
  const operatorMs = performance.now() - paused;
  await client.send(new sdk.InitializeClusterCommand({ ClusterId, ...signed }));
  await callOperator(home, 'ClusterActivate', { cluster: ClusterId, password: ADMIN.password });
  await create('b');
  await create('c');
  const { State } = await until(HSMS);
  if (State !== 'ACTIVE') throw new Error(`the cluster is ${State}`);
  return { value: performance.now() - begin - operatorMs, ClusterId, anchor: signed.TrustAnchor };
}

/**
 * @param context `root`; `cli(home, …args)`; `bareLogins(count)`, which returns elapsed
 * milliseconds
 */
export async function ceremonies({ root, cli, bareLogins }) {
  const at = join(root, 'ceremony');
  mkdirSync(at);
  writeFileSync(join(at, 'keyspan.yaml'), 'hsmsPerRegion: 28\n');
  try {
    cli(at, 'up', '--no-cluster', '--detach');
    const endpoint = JSON.parse(cli(at, 'status', '--json')).endpoints.aws;
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    const client = new sdk.CloudHSMV2Client({ endpoint, region: REGION, credentials });
    const rounds = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      const reference = await bareLogins(HSMS);
      const { value, ClusterId } = await ceremony({ client, home: findHome(at), folder: root });
      rounds.push({ value, reference, ratio: value / reference });
      await backedUp(client, ClusterId);
    }
    client.destroy();
    return middle('ceremony', 'ms', rounds);
  } finally {
    cli(at, 'down', '--delete', '--yes');
  }
}
