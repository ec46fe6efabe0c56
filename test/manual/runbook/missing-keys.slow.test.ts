// A move to a cluster that lacks some of the key store's keys.
// @module-tag aws-cli
// @module-tag jq
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findCommand, RunbookRehearsal, saying } from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS } from '../../support/step.js';

const DISCONNECT = 'disconnect-custom-key-store';

test('during the outage, a move describes only the keys that are new', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  await rehearsal.prepareMove();
  await rehearsal.run('key create');
  const { code, output, requests } = await rehearsal.runStages('move', {}, async (sent) => {
    if (sent.at(-1) === DISCONNECT) await rehearsal.run('key create --key-store shop --alias late');
  });
  const shown = requests.filter((action) => [DISCONNECT, 'describe-key'].includes(action));
  expect([code, ...shown]).toEqual([0, 'describe-key', 'describe-key', DISCONNECT, 'describe-key']);
  expect(output.match(/^What differs/gm)).toHaveLength(1);
  expect(output).toMatch(/ UTC: disconnecting [^]* UTC: updating [^]*^Warning: if Terraform/m);
  await rehearsal.run('call GenerateDataKey {"KeyId":"alias/late","KeySpec":"AES_256"}');
});

test('after a disaster, only GIVE_UP_KEYS lets the other keys move', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const { old, restored } = await rehearsal.prepareMove();
  const first = await rehearsal.run('key create --key-store shop');
  const second = await rehearsal.run('key create --key-store shop');
  for (const zone of ['a', 'b']) await rehearsal.run(`hsm kill ${zone} --cluster ${old}`);

  const half = await rehearsal.runStages('move', { GIVE_UP_KEYS: first, ACCEPT: second });
  expect(half).toMatchObject(saying(1, 'name the key in GIVE_UP_KEYS'));
  expect(half.output).toMatch(new RegExp(`^  GIVE_UP_KEYS=${first}\\\\ arn:\\S+/${second} `, 'm'));
  expect(half.output).not.toContain('create-hsm');
  const GIVE_UP_KEYS = `${first} arn:aws:kms:us-east-1:123456789012:key/${second}`;
  const mistyped = await rehearsal.runStages('move', { GIVE_UP_KEYS: `${GIVE_UP_KEYS} none` });
  expect(mistyped).toMatchObject(saying(2, 'GIVE_UP_KEYS has none'));
  expect(await rehearsal.runStages('move', { GIVE_UP_KEYS })).toMatchObject(saying(0, 'Given up'));
  expect(await rehearsal.findWorkingCluster()).toBe(restored);

  for (const zone of ['a', 'b']) await rehearsal.run(`hsm start ${zone} --cluster ${old}`);
  await expect.poll(() => rehearsal.run(`hsm list --cluster ${old}`)).toMatch(/ACTIVE[^]*ACTIVE/);
  const retired = await rehearsal.runStages('retire', {
    GIVE_UP_KEYS,
    ACCEPT: GIVE_UP_KEYS,
    DELETE_CLUSTER: old,
  });
  expect(retired).toMatchObject(saying(1, 'Missing: the material'));
});

test("a key comes back from a retired cluster's backup before the move", MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const { old, restored } = await rehearsal.prepareMove();
  const withoutKey = await rehearsal.run(`backup create --cluster ${restored}`);
  const unrelated = await rehearsal.run('backup create');
  await rehearsal.run('key create --key-store shop --alias late');
  await rehearsal.run('backup create');
  const retired = await rehearsal.runStages('move retire', { DELETE_CLUSTER: old });
  expect(retired).toMatchObject(saying(0, `${old} is deleted`));
  await rehearsal.shell(findCommand(retired.output, 'aws cloudhsmv2 modify-backup-attributes'));

  for (const zone of ['a', 'b']) await rehearsal.run(`hsm kill ${zone} --cluster ${restored}`);
  const third = await rehearsal.run(`cluster create --from-backup ${withoutKey}`);
  Object.assign(rehearsal.env, { CLUSTER: restored, NEW_CLUSTER: third });
  const { code, output } = await rehearsal.runStages('move');
  expect(code).toBe(1);
  const named = [...output.matchAll(/^ {2}backup-\w+ of (cluster-\w+)/gm)].map(([, id]) => id);
  expect(named, output).toContain(old);
  expect(output).not.toContain(unrelated);
  expect(output).toMatch(/ recover\n[^]*GIVE_UP_KEYS/);

  const recovered = await rehearsal.shell(findCommand(output, 'CLUSTER='));
  expect(recovered).toContain(`No backup of ${third}`);
  expect(await rehearsal.runStages('move')).toMatchObject(saying(0, `connected to ${third}`));
  await rehearsal.run('call GenerateDataKey {"KeyId":"alias/late","KeySpec":"AES_256"}');
  const retire = findCommand(recovered, 'CLUSTER=');
  const confirmed = `DELETE_CLUSTER=${/cluster-\w+/.exec(retire)![0]} ${retire}`;
  expect(await rehearsal.shell(confirmed)).toContain('is deleted');
});

test(
  'a key that may not be described blocks a move only without evidence',
  MANY_STEPS,
  async () => {
    const rehearsal = await RunbookRehearsal.start();
    const { old, restored } = await rehearsal.prepareMove();
    const Statement = {
      Effect: 'Allow',
      Principal: '*',
      Action: 'kms:PutKeyPolicy',
      Resource: '*',
    };
    await rehearsal.run(
      `call CreateKey ${JSON.stringify({ Policy: JSON.stringify({ Statement }) })}`,
    );
    const change = (verb: string) =>
      Promise.all(['a', 'b'].map((zone) => rehearsal.run(`hsm ${verb} ${zone} --cluster ${old}`)));

    await change('kill');
    expect(await rehearsal.runStages('move')).toMatchObject(saying(1, 'is in the store'));
    await change('start');
    await expect.poll(() => rehearsal.run(`hsm list --cluster ${old}`)).toMatch(/ACTIVE[^]*ACTIVE/);
    expect(await rehearsal.runStages('move')).toMatchObject(saying(0, 'cannot be described'));
    expect(await rehearsal.findWorkingCluster()).toBe(restored);
  },
);

test('prepare reports a copy that has failed', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const { old } = await rehearsal.prepareMove();
  const cli = await rehearsal.shell('command -v cloudhsm-cli');
  const script = `#!/bin/sh\ncase "$*" in 'user replicate'*) exit 1 ;; esac\nexec '${cli}' "$@"`;
  writeFileSync(join(rehearsal.folder, 'cloudhsm-cli'), script, { mode: 0o700 });
  await rehearsal.shell(`CLOUDHSM_ROLE=admin CLOUDHSM_PIN="admin:$PASSWORD_OF_ADMIN" keyspan \
    cloudhsm-cli user create --username erin --role crypto-user --password erin-signs \
    --cluster-id ${old}`);
  const outcome = await rehearsal.runStages('prepare');
  expect(outcome).toMatchObject(saying(0, 'have FAILED: the crypto-user erin'));
});
