// Keys get lost in different ways, and come back from the backups of the default cluster.
// @module-tag faketime
import { cpSync, existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { findRunning } from '../../../src/core/processes/process-identity.js';
import { keyspan } from '../../support/daemon/command.js';
import { signal } from '../../support/daemon/daemon-fixture.js';
import { deleteBackup, openScene } from '../../support/daemon/recovery-scene.js';
import { unpackHome } from '../../support/daemon/released-home.js';
import { inShell } from '../../support/daemon/shell.js';
import { fakeDate } from '../../support/faketime.js';
import {
  needsOneMachine,
  NO_FAULTS,
  NO_RECOVERING_START,
} from '../../support/machines/follower.js';
import { sample } from '../../support/sample.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('recover-lost brings back what the backups have, and no more', MANY_STEPS, async () => {
  const scene = await openScene({ hsms: 2 });
  const { run, text, createKey } = scene;
  const goBack = await scene.save('hsms');
  const [works, deleted] = [await createKey('saved'), await createKey('deleted')];
  const older = await text('backup create');
  await text('key delete deleted --days 7');
  await text('clock advance 8d');
  await expect.poll(async () => (await run('key show deleted')).code).not.toBe(0);
  const second = await createKey('second');
  const newer = await text('backup create');
  const unsaved = await createKey('unsaved');
  await goBack();
  await scene.up();
  expect([await works(), await second()]).toEqual([false, false]);

  await step('the advice names the backup, and deletion only if there is none', async () => {
    for (const line of ['key show second', 'cluster check', 'cluster discard-lost', 'status']) {
      const { said } = await run(line);
      expect(said, line).toMatch(/backup-\w+[^]*keyspan cluster recover-lost/);
      expect(said, line).not.toMatch(/key delete|is deleted|give up/);
    }
    expect(await text('key show unsaved')).toContain('keyspan key delete');
  });

  await step('no backup expires while it has a lost key', async () => {
    await text('clock advance 200d');
    const listed = () => text('backup list');
    await text('backup create --skip-lost');
    const before = await listed();
    await text('clock advance 2d');
    await expect.poll(listed).not.toBe(before);
    await expect.poll(listed).not.toContain('CREATE_IN_PROGRESS');
    for (const id of [older, newer]) expect(await listed()).toContain(id);
  });

  await step('a backup that is being deleted is named with its deadline', async () => {
    scene.damageAllBut(older, newer);
    const { aws } = (await scene.daemon.status()).endpoints;
    await deleteBackup(aws, newer);
    expect(await text('key show second')).toContain(`${newer} (which will be deleted at 20`);
  });

  await step('a damaged backup stops the advice to delete', async () => {
    expect(await text('key show unsaved')).toMatch(/cannot be read, and may have it/);
  });

  await step('--backup uses only that one', async () => {
    const { code, said } = await run(`cluster recover-lost --backup ${older}`);
    expect(said).toMatch(new RegExp(`^recovered .*alias/saved\\), from ${older}$`, 'm'));
    expect(said).toMatch(new RegExp(`^still lost: .*alias/second\\); ${newer} `, 'm'));
    expect([code, await works(), await second()]).toEqual([1, true, false]);
    expect((await run('cluster recover-lost --backup backup-aaaaaaaaaaa')).code).toBe(252);
  });

  await step('without it, damaged ones are skipped', async () => {
    const { code, stdout } = await run('cluster recover-lost --json');
    expect([code, JSON.parse(stdout)]).toMatchObject([
      1,
      {
        recovered: [{ kmsKeys: [{ aliases: ['alias/second'] }], backup: { id: newer } }],
        lost: [{ kmsKeys: [{ aliases: ['alias/unsaved'] }] }],
        unreadable: expect.arrayContaining([expect.any(String)]),
      },
    ]);
    expect([await second(), await unsaved(), await deleted()]).toEqual([true, false, false]);
    const { hsms } = JSON.parse((await run('cluster check --json')).stdout);
    expect(hsms).toMatchObject([0, 1].map(() => ({ missing: 1, unknown: 0 })));
  });
});

test('a file that vanishes from the last HSM is recovered by following the advice', async () => {
  const { home, text, run, createKey, daemon } = await openScene();
  const listFiles = () => readdirSync(home.hsms, { recursive: true, encoding: 'utf8' });
  const before = new Set(listFiles());
  const works = await createKey('saved');
  await text('backup create');
  for (const path of listFiles()) {
    if (!before.has(path) && path.endsWith('.object')) rmSync(join(home.hsms, path));
  }
  const [{ id, pid }] = await daemon.hsms();
  for (const line of ['cluster recover-lost', 'cluster check --repair']) {
    const { code, said } = await run(line);
    expect([code, said]).toEqual([1, expect.stringContaining(`keyspan hsm crash ${id}`)]);
  }
  await text(`hsm crash ${id}`);
  await expect.poll(async () => (await daemon.hsm(id)).pid).not.toBe(pid);
  expect(await text('cluster recover-lost')).toMatch(/^recovered .*\n.* has all its keys\.$/);
  expect(await works()).toBe(true);
});

test('tokens return with their objects, and changed ones on request', MANY_STEPS, async () => {
  const scene = await openScene({ pkcs11Profile: 'softhsm' });
  const { home, text, run } = scene;
  const goBack = await scene.save('hsms');
  const tool = async (token: string, words: string, pin = '1234'): Promise<string> => {
    const script = `eval "$(keyspan env)"; pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" \\
      --token-label ${token} --login --pin ${pin} ${words}`;
    return (await inShell(script, { env: { KEYSPAN_HOME: home.root } })).stdout;
  };
  for (const token of ['kept', 'new-pin', 'new-id', 'erased']) {
    await text(`token create ${token} --pin 1234 --so-pin 4321`);
    await tool(token, '--keygen --key-type AES:32 --label saved --id 01');
  }
  await tool('new-pin', '--keygen --key-type AES:32 --label deleted --id 02');
  const backup = await text('backup create');
  await tool('new-pin', '--delete-object --type secrkey --id 02');
  await tool('new-pin', '--change-pin --new-pin 5678');
  await tool('new-id', '--set-id 03 --type secrkey --id 01');
  const erase = `eval "$(keyspan env)"; pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" \\
    --token-label erased --init-token --label erased --so-pin 4321`;
  await inShell(erase, { env: { KEYSPAN_HOME: home.root } });
  await goBack();
  await scene.up();

  await step('by default, no change is undone, and nothing is to be given up', async () => {
    for (const line of ['cluster recover-lost', 'cluster check']) {
      const { code, said } = await run(line);
      expect([code, said.match(/token [\w-]+(?=; \S+ has an earlier)/g).sort()]).toEqual([
        1,
        ['token new-id', 'token new-pin'],
      ]);
      expect(said).toContain('keyspan cluster recover-lost --earlier-versions');
      expect(said).not.toContain('discard-lost');
    }
    expect(await tool('kept', '--list-objects')).toContain('saved');
  });

  await step('--earlier-versions revives no deleted object, and no erased token', async () => {
    const { code, said } = await run('cluster recover-lost --earlier-versions');
    expect(said).toContain(`the label and PINs of the token new-pin, as it was in ${backup}`);
    expect([code, said.match(/^still lost: .*/gm)]).toEqual([
      1,
      [expect.stringMatching(/erased$/)],
    ]);
    expect((await tool('new-pin', '--list-objects')).match(/saved|deleted/g)).toEqual(['saved']);
    expect(await tool('new-id', '--list-objects')).toMatch(/saved\n *ID: +01/);
    await tool('new-pin', '--change-pin --new-pin 5678');
    await text('cluster discard-lost');
    await text('cluster check --repair');
  });
});

test('every token is gone', MANY_STEPS, async () => {
  needsOneMachine(NO_RECOVERING_START);
  const scene = await openScene({ hsms: 2 });
  const { text, home, daemon } = scene;
  const credentials = await callOperator(home, 'Credentials');
  const as = (role: string, pin: string) => ({ CLOUDHSM_ROLE: role, CLOUDHSM_PIN: pin });
  const admin = as('admin', `admin:${credentials.admin.password}`);
  const createUser = (name: string) =>
    text(
      `cloudhsm-cli user create --username ${name} --role crypto-user --password password1`,
      admin,
    );
  const [owner, late] = ['owner', 'late'].map((name) => as('crypto-user', `${name}:password1`));
  await createUser('owner');
  await text('cloudhsm-cli key generate-symmetric aes --label old --key-length-bytes 32', owner);
  const works = await scene.createKey('saved');
  const backup = await text('backup create');
  await createUser('late');
  const share = 'cloudhsm-cli key share --filter attr.label=old --username late --role crypto-user';
  await text(share, owner);
  await text(
    'cloudhsm-cli key set-attribute --filter attr.label=old --name label --value new',
    owner,
  );
  const before = (await daemon.hsms()).map(({ id }) => id);
  await scene.loseEveryToken();

  await step('a start refuses, and names the option', async () => {
    await expect(scene.up()).rejects.toThrow('keyspan up --recover');
  });

  await step('without an intact backup, nothing is changed', async () => {
    const copy = join(temporaryDirectory(), 'backups');
    cpSync(home.backups, copy, { recursive: true });
    scene.damageAllBut();
    await expect(scene.up({ recover: true })).rejects.toThrow('its backups cannot be read');
    expect(new Set(readdirSync(home.hsms))).toEqual(new Set(before));
    cpSync(join(copy, `${backup}.backup`), join(home.backups, `${backup}.backup`));
  });

  await step('up --recover restores the keys, with the latest users and records', async () => {
    const words = ['up', '--recover', '--detach', '--port', '0'];
    const { code, stderr } = await keyspan(words, { home: home.root });
    try {
      expect([code, stderr]).toEqual([0, expect.stringContaining(`restored from ${backup}`)]);
      expect(await works()).toBe(true);
      expect(await text('cloudhsm-cli key list', late)).toContain('"label": "new"');
      await text('cluster check');
      await text('backup create');
    } finally {
      await keyspan(['down'], { home: home.root });
    }
    const setAside = readdirSync(home.hsms).filter((name) => name.includes('.damaged-'));
    expect(new Set(setAside.map((name) => name.split('.')[0]))).toEqual(new Set(before));
  });

  await step('deleting the home also deletes what was set aside', async () => {
    await keyspan(['down', '--delete', '--yes'], { home: home.root });
    expect(existsSync(home.hsms)).toBe(false);
  });
});

test('an old copy of the store stops a recovery until it is adopted', MANY_STEPS, async () => {
  needsOneMachine(NO_RECOVERING_START);
  const scene = await openScene();
  const restoreTokens = await scene.save('hsms');
  const works = await scene.createKey('saved');
  await scene.text('backup create');
  const restoreStore = await scene.save('store');
  const backup = await scene.text('backup create');
  const goBack = async (): Promise<void> => {
    await restoreStore();
    await restoreTokens();
  };

  await step('recover-lost', async () => {
    await goBack();
    await scene.up();
    expect((await scene.run('cluster recover-lost')).said).toMatch(/no record of.*store adopt/);
    expect(await works()).toBe(false);
    await scene.text('store adopt');
    expect(await scene.text('backup list')).toContain(backup);
    await scene.text('cluster recover-lost');
    expect(await works()).toBe(true);
  });

  await step('up --recover', async () => {
    await goBack();
    await scene.loseEveryToken();
    await expect(scene.up({ recover: true })).rejects.toThrow(/store adopt.*--adopt-store/);
    await scene.up({ recover: true, adoptStore: true });
    await scene.text('cluster recover-lost');
    expect(await works()).toBe(true);
  });
});

test.each(sample(['catch-up.examined', 'catch-up.copied'], 1))(
  'recover-lost can be repeated after the daemon has died at %s',
  async (operation) => {
    needsOneMachine(NO_FAULTS);
    const scene = await openScene({ hsms: 2 });
    const goBack = await scene.save('hsms');
    const works = await scene.createKey('saved');
    await scene.text('backup create');
    await goBack();
    await scene.up();
    // the repair before the recovery takes this step once for each HSM
    const rule = { operation, when: 'after', nth: 3, times: 1, action: { do: 'crash' } };
    await callOperator(scene.home, 'FaultAdd', { hsm: 'daemon', rule });
    expect((await scene.run('cluster recover-lost')).code).not.toBe(0);
    await scene.daemon.kill();
    await scene.up();
    await scene.text('cluster recover-lost');
    expect(await works()).toBe(true);
    await scene.text('cluster check --repair');
  },
);

test('up --recover can be killed at each stage, and repeated', MANY_STEPS, async () => {
  needsOneMachine(NO_RECOVERING_START);
  const scene = await openScene();
  const { home, daemon } = scene;
  const works = await scene.createKey('saved');
  await scene.text('backup create');
  const [{ id: lost }] = await daemon.hsms();
  await scene.loseEveryToken();
  const listNew = () => readdirSync(home.hsms).filter((name) => !name.startsWith(lost));
  const hasObjects = (hsm: string): boolean =>
    readdirSync(join(home.hsms, hsm), { recursive: true }).some((name) => name.endsWith('.object'));
  const stages = [
    () => readdirSync(home.hsms).some((name) => name.includes('.damaged-')),
    () => listNew().length > 0,
    () => listNew().some(hasObjects),
  ];
  for (const isReached of stages) {
    const starting = scene.up({ recover: true }).catch(() => undefined);
    await expect.poll(isReached, { interval: 2, timeout: 60_000 }).toBe(true);
    await expect.poll(() => findRunning(home.daemonRecord)).toBeDefined();
    signal(findRunning(home.daemonRecord).pid, 'SIGKILL');
    await starting;
    await daemon.kill();
  }
  await scene.up({ recover: true });
  expect(await works()).toBe(true);
  await scene.text('cluster check');
});

test.each(sample(['home-0.2.0', 'home-0.9.0'], 1))(
  'the backup in %s restores its keys',
  MANY_STEPS,
  async (folder) => {
    needsOneMachine(NO_RECOVERING_START);
    await using old = unpackHome(join(import.meta.dirname, '../../vectors', folder, 'home.tar.gz'));
    const released = readdirSync(old.home.backups);
    rmSync(old.home.hsms, { recursive: true });
    // on this date, none of these backups has expired
    const env = fakeDate('@2027-01-01 00:00:00');
    const { run } = await openScene({ hsms: undefined, recover: true, env }, old);
    const { stdout } = await run('cluster check --json');
    expect(JSON.parse(stdout).hsms[0].held).toBeGreaterThan(1);
    expect(readdirSync(old.home.backups)).toEqual(expect.arrayContaining(released));
  },
);
