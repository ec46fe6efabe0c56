// @module-tag aws-cli
// @module-tag jq
// Follows the remedies for a cluster's certificates, HSMs, backups and mutual TLS.
// @module-tag long
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { AS_ADMIN, ReviewedCluster } from '../../support/review/reviewed-cluster.js';
import { MANY_STEPS } from '../../support/step.js';

test('the collecting script stops if the cluster is in another region', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.create();
  const script = await cluster.keyspan('cluster', 'review', cluster.id, '--commands');
  const elsewhere = `export AWS_REGION=eu-west-1 AWS_DEFAULT_REGION=eu-west-1\n${script}`;
  await expect(cluster.shell(elsewhere)).rejects.toThrow(`${cluster.id} was not found`);
});

describe('before activation', MANY_STEPS, () => {
  test('a wrong certificate and a short-lived CA, and then the missing activation', async () => {
    const cluster = await ReviewedCluster.create();
    const name = (signed: string, ca: string) => {
      const [first, second] = [signed, ca].map((file) => join(cluster.folder, file));
      cluster.options = ['--signed-cert', first, '--trust-anchor', second];
    };
    const signed = `${cluster.id}_CustomerHsmCertificate.crt`;
    await cluster.createAuthority('short', 30);
    await cluster.sign('cluster', 'short', 30);

    name('short.crt', 'ca.crt');
    await cluster.follow(['invalid-claim']);
    name(signed, 'ca.crt');
    expect((await cluster.review()).findings).toEqual([]);

    name('cluster.crt', 'short.crt');
    await cluster.follow(["certificate-expiry: The cluster's certificate"]);
    const ca = readdirSync(cluster.folder).find((file) => /^cluster-ca-.*crt$/.test(file));
    name(signed, ca);
    expect((await cluster.review()).findings).toEqual([]);

    await cluster.initialize(signed, ca);
    cluster.options = [];
    cluster.variables.CLUSTER_CA = ca;
    await cluster.repair(['not-activated']);
  });

  test('a certificate that is only for clients', async () => {
    const cluster = await ReviewedCluster.create();
    const name = (signed: string) => {
      const [first, second] = [signed, 'ca.crt'].map((file) => join(cluster.folder, file));
      cluster.options = ['--signed-cert', first, '--trust-anchor', second];
    };
    await cluster.sign('cluster', 'ca', 3652);
    await cluster.shell(`echo extendedKeyUsage=clientAuth > client.ext
      openssl x509 -req -in cluster.csr -CA ca.crt -CAkey ca.key -days 3652 \\
        -extfile client.ext -out client.crt`);
    name('client.crt');
    await cluster.follow(["certificate-extensions: The cluster's certificate: fault"]);
    name(`${cluster.id}_CustomerHsmCertificate.crt`);
    expect((await cluster.review()).findings).toEqual([]);
  });

  test('one subnet', async () => {
    const cluster = await ReviewedCluster.create({ subnets: 1 });
    await cluster.repair(['one-zone']);
    expect(await cluster.account.clusters()).toMatchObject([{ ClusterId: cluster.id }]);
  });
});

describe('an active cluster', MANY_STEPS, () => {
  test("all advice for the tutorial's cluster makes it fit for production", async () => {
    const cluster = await ReviewedCluster.start({ hsms: 1 });
    cluster.listsKeys = true;
    cluster.options = ['--production', '--strict'];
    const after = await cluster.repair([
      'one-admin',
      'mtls-off',
      'no-quorum',
      'one-zone',
      'no-spare-hsm',
      'key-exportable: orders',
      'no-remote-backup',
    ]);
    expect(after).toMatchObject({ passed: true, findings: [] });
    await cluster.expectWorkingKey();
  });

  test('one subnet', async () => {
    const cluster = await ReviewedCluster.start({ subnets: 1 });
    await cluster.acceptAdviceExcept(['one-zone']);
    await cluster.repair(['one-zone']);
    await cluster.expectWorking();
  });

  test('no recent backup', async () => {
    const cluster = await ReviewedCluster.start();
    const before = await cluster.review();
    // Keyspan never misses a daily backup
    cluster.options = ['--at', new Date(Date.now() + 3 * 86_400_000).toISOString()];
    await cluster.follow(['no-recent-backup']);
    const { summary } = await cluster.review();
    expect(summary['latest backup']).not.toBe(before.summary['latest backup']);
    expect(summary.zones).toBe(before.summary.zones);
    await cluster.expectWorking();
  });

  test('a degraded HSM', async () => {
    const cluster = await ReviewedCluster.start();
    const [, { HsmId: id }] = await cluster.account.active(cluster.id, 2);
    await cluster.hsms.ask('HsmStop', { id });
    await cluster.repair([`hsm-degraded: ${id}`]);
    await cluster.expectWorking();
  });

  test('KMS keys that only degraded HSMs have', async () => {
    const cluster = await ReviewedCluster.start();
    await cluster.account.createHsm(cluster.id);
    const all = await cluster.account.active(cluster.id, 3);
    const inZoneA = ({ AvailabilityZone }) => AvailabilityZone.endsWith('a');
    const survivor = all.find(inZoneA).HsmId;
    const holders = all.map(({ HsmId }) => HsmId).filter((id) => id !== survivor);
    await cluster.account.daemon.waitUntilIdle();
    await cluster.hsms.ask('HsmStop', { id: survivor });
    await cluster.createStore();
    const created = await cluster.kms('CreateKey', { ...cluster.store, Origin: 'AWS_CLOUDHSM' });
    await cluster.kms('DisableKey', { KeyId: created.KeyMetadata.KeyId });
    for (const id of holders) await cluster.hsms.ask('HsmStop', { id });
    await cluster.hsms.ask('HsmStart', { id: survivor });
    await eventually(async () => {
      const { Hsms } = await cluster.account.cluster(cluster.id);
      return Hsms.find(({ State }) => State === 'ACTIVE');
    }, 'the first HSM is active');

    const { findings } = await cluster.review();
    const ofKeys = findings.filter(({ subject }) => subject.includes(': the trial of '));
    expect(ofKeys).toMatchObject([{ kind: 'fault' }, { kind: 'fault' }]);
    expect(JSON.stringify(findings)).not.toContain('HSM=hsm-');
    await cluster.repair(ofKeys.map(({ subject }) => subject));
    await cluster.expectWorking();
  });

  test('a connected key store without HSMs', async () => {
    const cluster = await ReviewedCluster.start();
    await cluster.createStore();
    for (const { HsmId } of await cluster.account.active(cluster.id, 2)) {
      await cluster.account.deleteHsm(cluster.id, { HsmId });
    }
    await cluster.account.active(cluster.id, 0);
    await cluster.repair(['key-store-unfit: hsms']);
    await cluster.expectWorking();
  });

  test('a key store whose HSMs are all dead', async () => {
    const cluster = await ReviewedCluster.start();
    await cluster.createStore();
    await cluster.backUp();
    for (const { HsmId: id } of await cluster.account.active(cluster.id, 2)) {
      await cluster.hsms.ask('HsmStop', { id });
    }
    await cluster.repair(['key-store-unfit: hsms']);
    await cluster.expectWorking();
  });

  test("a copy that lacks the store's only key", async () => {
    const cluster = await ReviewedCluster.start();
    await cluster.shell(`aws cloudhsmv2 copy-backup-to-region --destination-region eu-west-1 \
      --backup-id ${await cluster.backUp()}`);
    await cluster.createStore();
    await cluster.acceptAdviceExcept(['stale-remote-backup: key store']);
    const { rules } = await cluster.repair(['stale-remote-backup: key store']);
    expect(rules.filter(({ caveat }) => caveat)).toEqual([]);
  });

  test('a restore of an old backup', async () => {
    const cluster = await ReviewedCluster.start({ hsms: 1 });
    const old = await cluster.backUp();
    await cluster.createUser('erin');
    await cluster.backUp();
    cluster.id = (await cluster.account.create({ SourceBackupId: old })).ClusterId;
    await cluster.repair(['stale-restore']);
    await cluster.logIn('erin', 'crypto-user');
    await cluster.expectWorking();
  });

  test('two trust anchors that expire, no user admin, and a copy that is older', async () => {
    const cluster = await ReviewedCluster.start();
    await cluster.createUser('carol', 'admin');
    await cluster.shell(`aws cloudhsmv2 copy-backup-to-region --destination-region eu-west-1 \
      --backup-id ${await cluster.backUp()}; sleep 1`);
    await cluster.createAuthority('oldest', 5);
    await cluster.shell(`${AS_ADMIN} cluster mtls register-trust-anchor --path oldest.crt`);
    await cluster.enforceMtls(10);
    await cluster.shell(
      `${AS_ADMIN.replace('admin:', 'carol:')} user delete --username admin --role admin`,
    );
    Object.assign(cluster.variables, { CLIENT_CA: 'clients.crt', CLIENT_CA_KEY: 'clients.key' });
    const subjects = ['mtls-lockout: admin', 'mtls-lockout: anchors', 'stale-remote-backup'];
    await cluster.acceptAdviceExcept(subjects);
    await cluster.repair(subjects);
    await cluster.expectWorkingKey();
  });

  test('a trust anchor that one HSM lacks, and that is not enforced', async () => {
    const cluster = await ReviewedCluster.start();
    await cluster.createAuthority('clients');
    await cluster.withoutSecondHsm(() =>
      cluster.shell(`${AS_ADMIN} cluster mtls register-trust-anchor --path clients.crt`),
    );
    Object.assign(cluster.variables, { CLIENT_CA: 'clients.crt', CLIENT_CA_KEY: 'clients.key' });
    await cluster.repair(['inconsistent: the trust anchor 0x01', 'mtls-off']);
    await cluster.expectWorkingKey();
  });
});
