// @module-tag jdk
// @module-tag long
import { writeFileSync } from 'node:fs';
import { test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../support/aws/cloudhsm-account.js';
import { expectChecks, JavaScene } from '../support/programs/java-scene.js';

const PASSWORD = 'changeme-please';

test("a cluster's rules and limits are not reported as throttling", async () => {
  const settings = { allowHsm1: true };
  await using account = await CloudHsmAccount.open({ cluster: true, hsms: 1, settings });
  const scene = await JavaScene.on(account.daemon, ['ClusterRules']);
  const { ClusterId: cluster = '' } = await account.create({ HsmType: 'hsm1.medium' });
  await account.createHsm(cluster);
  writeFileSync(scene.path('ca.pem'), await account.initialize(cluster));
  await account.activate(cluster, PASSWORD);
  const { home } = account.daemon;
  const admin = { username: 'admin', role: 'admin', password: PASSWORD };
  const { session } = await callOperator(home, 'UserLogin', { cluster, ...admin });
  const user = { username: 'app', role: 'crypto-user', password: PASSWORD };
  await callOperator(home, 'UserCreate', { session, ...user });
  await scene.client.configure(
    'jce',
    '--cluster-id',
    cluster,
    '--hsm-ca-cert',
    scene.path('ca.pem'),
  );
  expectChecks(await scene.java(['ClusterRules'], { HSM_USER: 'app', HSM_PASSWORD: PASSWORD }), 7);
});
