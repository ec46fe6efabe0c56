// What the commands say about lost tokens, and about key stores that have lost keys or a cluster.
import { expect, test } from 'vitest';
import { deleteBackup, deleteHsm, openScene } from '../../support/daemon/recovery-scene.js';
import { inShell } from '../../support/daemon/shell.js';
import { needsOneMachine } from '../../support/machines/follower.js';
import { MANY_STEPS, step } from '../../support/step.js';

test('tokens that have lost their PINs or an object', MANY_STEPS, async () => {
  const scene = await openScene({ pkcs11Profile: 'softhsm' });
  const { home, run, text } = scene;
  const said = async (line: string): Promise<string> => (await run(line)).said;
  const generate = (token: string, id: string) =>
    inShell(
      `eval "$(keyspan env)"; pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --login --pin 1234 \\
        --token-label ${token} --keygen --key-type AES:32 --id ${id}`,
      { env: { KEYSPAN_HOME: home.root } },
    );
  for (const token of ['no-pins', 'no-object']) await text(`token create ${token} --pin 1234`);
  for (const id of ['01', '02']) await generate('no-pins', id);
  const goBack = await scene.save('hsms');
  const lose = async (): Promise<void> => {
    await goBack();
    await scene.up();
  };
  await text('backup create');
  await text('token change-pin no-pins --pin 1234 --new-pin 5678');
  const newest = await text('backup create');
  await text('token change-pin no-pins --pin 5678 --new-pin 9012');
  await generate('no-object', '01');
  await deleteBackup((await scene.daemon.status()).endpoints.aws, newest);
  await lose();

  await step('the commands for tokens name the loss', async () => {
    for (const line of ['status', 'token list', 'token show no-pins']) {
      expect.soft(await said(line), line).toMatch(/label and PINs[^]*keyspan cluster check/);
    }
    for (const line of ['status', 'token list', 'token show no-object']) {
      expect.soft(await said(line), line).toMatch(/has lost 1 object[^]*keyspan cluster check/);
    }
    expect.soft(await said('token show no-object')).not.toContain('Private objects');
  });

  await step('the check names the backup that the recovery uses', async () => {
    expect.soft(await said('cluster check')).toContain(`no-pins; ${newest} (which will be`);
    const { stdout } = await run('cluster recover-lost --earlier-versions');
    expect(stdout).toContain(`as it was in ${newest}`);
    expect.soft(stdout.split('\n').at(-1)).toMatch(/PINs and attributes .* are back/);
  });

  await step('discarding a token counts its objects, and promises no way back', async () => {
    await text('token change-pin no-pins --pin 5678 --new-pin 9012');
    await generate('no-object', '02');
    scene.damageAllBut();
    const backup = await text('backup create --skip-lost');
    await lose();
    const { stdout, said: all } = await run('cluster discard-lost');
    expect.soft(stdout).toContain('deleted the token no-pins with all its objects (2)');
    expect.soft(all).toContain(`${backup} still has discarded`);
    expect.soft(all).not.toContain('--from-backup');
  });
});

test('a key store that has lost keys, and then its cluster', MANY_STEPS, async () => {
  needsOneMachine("the leader's HSM keeps the keys that the test removes");
  const scene = await openScene();
  const { run, text } = scene;
  const said = async (line: string): Promise<string> => (await run(line)).said;
  await text('key-store create letters');
  const { cluster } = JSON.parse(await text('key-store show letters --json'));
  const goBack = await scene.save('hsms');
  await text('key create --key-store letters --alias saved');
  const backup = await text(`backup create --cluster ${cluster}`);
  await text('key create --key-store letters --alias unsaved');
  await goBack();
  await scene.up();

  await step('a backup with one of two keys is not said to have both', async () => {
    expect.soft(await said('status')).toContain(`Only some of the lost material is in ${backup}`);
  });

  await step('without HSMs, the disconnected store is told to add them', async () => {
    await text('key-store disconnect letters');
    await text(`cluster discard-lost --cluster ${cluster}`);
    const listHsms = async () => JSON.parse(await text(`hsm list --cluster ${cluster} --json`));
    const { aws } = (await scene.daemon.status()).endpoints;
    for (const { id } of await listHsms()) {
      await deleteHsm(aws, { ClusterId: cluster, HsmId: id });
      await expect.poll(listHsms).not.toContainEqual(expect.objectContaining({ id }));
    }
    for (const line of ['key-store show letters', 'key-store connect letters']) {
      expect.soft(await said(line), line).toContain(`keyspan hsm add --cluster ${cluster}`);
    }
  });

  await step('the backup and its deadline are named in every state', async () => {
    await text(`cluster delete ${cluster}`);
    scene.damageAllBut(backup);
    await deleteBackup((await scene.daemon.status()).endpoints.aws, backup);
    const advice = new RegExp(`best backup is ${backup}.* deleted at 20[^]*restore-backup`);
    const [show, connect] = ['key-store show letters', 'key-store connect letters'];
    for (const line of [show, connect, show, 'status', 'key show saved']) {
      expect.soft(await said(line), line).toMatch(advice);
    }
    expect.soft(await said('key show unsaved')).not.toContain(backup);
    expect.soft(await said(`cluster create --from-backup ${backup}`)).toContain('restore-backup');
  });
});

test('a lost key of a key store is scheduled for deletion', MANY_STEPS, async () => {
  needsOneMachine("the leader's HSM keeps the keys that the test removes");
  const scene = await openScene();
  const { run, text } = scene;
  await text('key-store create letters');
  const { cluster } = JSON.parse(await text('key-store show letters --json'));
  const goBack = await scene.save('hsms');
  await text('key create --key-store letters --alias unsaved');
  await goBack();
  await scene.up();
  const check = `cluster check --cluster ${cluster}`;
  const discard = `cluster discard-lost --cluster ${cluster}`;
  expect((await run(check)).said).not.toContain(discard);
  await text('key delete unsaved --yes');
  expect((await run(check)).said).toContain(`keyspan ${discard}`);
  await text(discard);
  await text(check);
});
