// @module-tag long
// @module-tag chrome
// What the pages say about a cluster of one's own, and about the faults and objects that need it.
import { CloudHSMV2 } from '@aws-sdk/client-cloudhsm-v2';
import { S3 } from '@aws-sdk/client-s3';
import { beforeAll, expect, test } from 'vitest';
import { listBrokenWords } from '../../support/daemon/broken-words.js';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();
const { run } = suite;
let cluster: string;
let hsms: string[];
let config: object;

beforeAll(async () => {
  await run(`keyspan key-store create vault
    keyspan key create --key-store vault --alias vaulted`);
  const {
    clusters: [own],
    endpoints,
    region,
  } = await suite.scene.json('keyspan status --json');
  const env = await suite.scene.json('keyspan env --json');
  const credentials = {
    accessKeyId: env.AWS_ACCESS_KEY_ID,
    secretAccessKey: env.AWS_SECRET_ACCESS_KEY,
  };
  config = { endpoint: endpoints.aws, region, credentials };
  cluster = own.id;
  hsms = own.hsms.map(({ id }) => id);
});

test('an error counts for the cluster that its request names, and its name stays whole', async () => {
  const { tab } = suite;
  const errors = tab.page.locator('.figures > div', { hasText: 'Errors' }).locator('dd');
  await tab.go(`cluster?id=${cluster}`);
  await errors.waitFor();
  // the second is refused before its parameters have been read
  for (const pem of ['a', '?']) {
    const claim = { ClusterId: cluster, SignedCert: pem, TrustAnchor: pem };
    await expect(new CloudHSMV2(config).initializeCluster(claim)).rejects.toMatchObject({
      name: 'CloudHsmInvalidRequestException',
    });
  }
  await expect.poll(() => errors.innerText()).toMatch(/^2\s/);
  await tab.sees('CloudHsmInvalidRequestException', tab.panel('Requests'));
  expect(await listBrokenWords(tab.panel('Requests'), 1280)).toEqual([]);
  await tab.expectAccessible();
  await tab.go('cluster');
  await expect.poll(() => errors.innerText()).toBe('0');
});

test('generated load says where it goes', async () => {
  const { tab } = suite;
  await tab.go(`cluster?id=${cluster}`);
  await tab.page.getByRole('switch', { name: 'Generate load on the default cluster' }).click();
  await tab.sees(/The generated load goes to .*default cluster/);
  await tab.expectAccessible();
  await run('keyspan load start --key alias/vaulted');
  await tab.page.getByRole('switch', { name: 'Generate load', exact: true }).waitFor();
  await run('keyspan load stop');
});

test('a fault inside an HSM is counted until it is used up, and is removed alone', async () => {
  const { tab, scene } = suite;
  const [hsm] = await suite.listHsms();
  const faults = tab.panel('Injected faults');
  const add = `keyspan fault add --hsm ${hsm} --operation insert --delay 1 --times 5`;
  await run(`${add}
    keyspan fault add --action kms:Sign --drop
    keyspan fault add --hsm daemon --cluster ${cluster} --operation create.made --delay 1`);
  await tab.go('faults');
  await run('for key in 1 2 3; do keyspan key create; done');
  await tab.sees('Fired 3 of 5', faults);
  await run('for key in 4 5; do keyspan key create; done');
  await tab.sees('Used up', faults);
  expect((await scene.json('keyspan status --json')).activeFaults).toBe(2);
  await tab.expectAccessible();
  await tab.press(`Remove fault 1 of ${hsm}`);
  await suite.runCommandOf('Remove fault 1 of daemon');
  expect(await scene.json('keyspan fault list --json')).toMatchObject([{ operation: 'kms:Sign' }]);
  await suite.runCommandOf('Remove fault 1');
  await tab.sees('No faults');
});

test("an object gives its key's reason when the key store's HSMs are killed", async () => {
  const { tab, scene } = suite;
  const s3 = new S3({ ...config, forcePathStyle: true });
  await s3.createBucket({ Bucket: 'files' });
  await s3.putObject({
    Bucket: 'files',
    Key: 'a',
    Body: 'a',
    ServerSideEncryption: 'aws:kms',
    SSEKMSKeyId: 'alias/vaulted',
  });
  for (const hsm of hsms) await run(`keyspan hsm kill ${hsm}`);
  const { trouble } = await scene.json('keyspan key show alias/vaulted --json');
  await tab.go('objects?bucket=files');
  await suite.link('a').click();
  await tab.sees(trouble.reason, tab.panel('KMS key'));
  await tab.sees('No HSM that is in service', tab.panel('HSMs'));
  await tab.expectAccessible();
});

test('a lone HSM cannot be wiped, and its removal promises a backup only while it runs', async () => {
  const { tab, scene } = suite;
  const { id } = await scene.json('keyspan cluster create --initialize --hsms 1 --json');
  const { clusters } = await scene.json('keyspan status --json');
  const hsm = clusters.find((other) => other.id === id).hsms[0].id;
  const readQuestion = async (): Promise<string> => {
    await tab.button(`Remove ${hsm}`).click();
    const question = await tab.page.getByRole('dialog').innerText();
    await tab.button('Cancel').click();
    return question;
  };
  await tab.go(`cluster?id=${id}`);
  await tab.sees('ACTIVE', tab.page.getByRole('article', { name: hsm }));
  const wipe = tab.button(`Wipe ${hsm}`);
  expect.soft(await wipe.getAttribute('aria-description')).toContain('No other HSM');
  expect.soft(await wipe.isDisabled()).toBe(true);
  expect(await readQuestion()).toContain('a backup, which is taken now');

  await run(`keyspan hsm kill ${hsm}`);
  await tab.button(`Start ${hsm}`).waitFor();
  const question = await readQuestion();
  expect(question).not.toContain('taken now');
  expect(question).toContain('No HSM is in service to take a last backup');
});
