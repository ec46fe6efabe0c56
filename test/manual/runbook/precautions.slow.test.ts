// @module-tag long
// @module-tag aws-cli
// @module-tag jq
import { expect, test } from 'vitest';
import { findCommand, RunbookRehearsal, saying } from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS, step } from '../../support/step.js';

test('a cluster is not initialized with unfit certificates by accident', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const SUBNETS = 'subnet-0aaaaaaaaaaaaaaaa subnet-0bbbbbbbbbbbbbbbb';
  Object.assign(rehearsal.env, { SUBNETS, VERIFY_HSM: 'no', CA_PASSPHRASE: 'ca-rehearses' });
  await rehearsal.runStages('ca');
  await rehearsal.shell('mv issuing-ca.key offline.key');

  await step('an unfit CA is named before an HSM is billed', async () => {
    await rehearsal.shell(`openssl req -x509 -newkey rsa:2048 -nodes -keyout short.key -days 30 \
      -subj /CN=short -out short.crt
      cat root-ca.crt issuing-ca.crt > reversed.crt; cat customerCA.crt offline.key > secret.crt
      new='openssl req -x509 -nodes -keyout unused.key -days 900'
      $new -newkey rsa:1024 -subj /CN=weak -out weak.crt
      $new -newkey rsa:2048 -sha1 -subj /CN=old -out old.crt`);
    for (const [CLUSTER_CA, text] of [
      ['issuing-ca.crt', /issuing-ca is not valid.*self-signed root/],
      ['reversed.crt', /issuing-ca is not valid/],
      ['secret.crt', /has a private key/],
      ['weak.crt', /weak is not valid/],
      ['old.crt', /old is signed with SHA-1/],
      ['short.crt', /short expires within a year/],
    ] as const) {
      const { code, output, requests } = await rehearsal.runStages('cluster', { CLUSTER_CA });
      expect([code, output]).toEqual([2, expect.stringMatching(text)]);
      expect(requests).not.toContain('create-hsm');
    }
  });

  await step('a long chain stops it only if a key store is to follow', async () => {
    await rehearsal.shell('(cat customerCA.crt; printf "%3000s") > long.crt');
    for (const [stages, variables, text] of [
      ['cluster store', {}, 'set ALLOW_LONG_CHAIN=yes'],
      ['cluster', { STORE_NAME: 'shop' }, 'set ALLOW_LONG_CHAIN=yes'],
      ['cluster', {}, 'Warning: '],
      ['cluster store', { ALLOW_LONG_CHAIN: 'yes' }, 'Have your CA sign'],
    ] as const) {
      const outcome = await rehearsal.runStages(stages, { CLUSTER_CA: 'long.crt', ...variables });
      expect(outcome).toMatchObject(saying(2, text));
    }
  });

  const signing = findCommand((await rehearsal.runStages('cluster')).output, 'openssl').replace(
    'issuing-ca.key',
    'offline.key -passin env:CA_PASSPHRASE',
  );
  await step('a certificate for clients only is refused', async () => {
    await rehearsal.shell(`echo extendedKeyUsage=clientAuth > client; ${signing} -extfile client`);
    expect(await rehearsal.runStages('cluster')).toMatchObject(saying(2, 'suit a TLS server'));
  });

  await step('a certificate must last for a year', async () => {
    const error = 'CloudHsmInvalidRequestException';
    await rehearsal.keyspan.fault({ action: 'cloudhsm:InitializeCluster', error, times: 2 });
    for (const [days, ALLOW_SHORT_CERTIFICATE, text] of [
      ['364', 'no', 'set ALLOW_SHORT_CERTIFICATE=yes'],
      ['364', '', 'set ALLOW_SHORT_CERTIFICATE=yes'],
      ['364', 'yes', error],
      ['365', 'no', error],
    ] as const) {
      await rehearsal.shell(signing.replace('3652', days));
      const outcome = await rehearsal.runStages('cluster', { ALLOW_SHORT_CERTIFICATE });
      expect(outcome).toMatchObject(saying(2, text));
    }
  });

  Object.assign(rehearsal.env, { STORE_NAME: 'shop', KEYS: 'orders' });
  await step('the printed command signs the CSR, and files from elsewhere stay', async () => {
    await rehearsal.shell(signing);
    for (const [stages, file] of [
      ['cluster store', 'store-id'],
      ['store keys', 'creating-orders'],
    ] as const) {
      await rehearsal.shell(`echo mine > ${file}`);
      expect.soft(await rehearsal.runStages(stages)).toMatchObject(saying(2, `must write ${file}`));
      expect.soft(rehearsal.read(file)).toBe('mine');
      await rehearsal.shell(`rm ${file}`);
    }
  });

  await step('the printed command causes a backup', async () => {
    const built = await rehearsal.runStages('keys');
    expect(built).toMatchObject(saying(0, 'No backup has'));
    const listBackups = async () =>
      (await rehearsal.run('backup list'))
        .split('\n')
        .filter((line) => line.includes(rehearsal.read('cluster-id')));
    const before = await listBackups();
    await rehearsal.shell(findCommand(built.output, 'aws'));
    await expect.poll(listBackups).toHaveLength(before.length + 1);
  });
});

test('restore says how to make room at the quota, and deletes nothing', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const CLUSTER = await rehearsal.run('cluster create --initialize --hsms 4');
  const stopped = await rehearsal.runStages('restore', { CLUSTER });
  expect(stopped).toMatchObject(saying(2, 'In all, this stage needs 3 HSMs'));
  expect(stopped.requests).not.toContain('delete-hsm');

  await rehearsal.shell(findCommand(stopped.output, 'aws'));
  expect(await rehearsal.runStages('restore', { CLUSTER })).toMatchObject(
    saying(0, '2 instead of 4'),
  );
});
