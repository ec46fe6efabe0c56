import { copyFileSync, cpSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { isUsedUp } from '../../../src/core/faults/fault-rules.js';
import { CKA, CKR } from '../../../src/core/pkcs11.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { template, type OpenedSession } from '../../support/pkcs11/p11-fixture.js';
import {
  dataObject,
  listLabels,
  PIN,
  SoftHsmFixture,
} from '../../support/pkcs11/softhsm-fixture.js';
import { needsOneMachine, NO_FAULTS } from '../../support/machines/follower.js';
import { MANY_STEPS, step } from '../../support/step.js';

let fixture: SoftHsmFixture;
beforeAll(async () => {
  // a periodic repair could remove the damage that a test is about to look for
  fixture = await SoftHsmFixture.start({ faults: true }, 'keySyncSeconds: 3600');
});
afterAll(() => fixture[Symbol.asyncDispose]());

const PUBLIC = { [CKA.PRIVATE]: false };

/** Finds the object file with this text in the working directories. */
function findFile(text: string): string | undefined {
  const { runtime } = fixture.daemon.home;
  try {
    return readdirSync(runtime, { recursive: true, encoding: 'utf8' })
      .map((path) => join(runtime, path))
      .find((path) => path.endsWith('.object') && readFileSync(path).includes(text));
  } catch (error) {
    // a directory is being wiped
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return findFile(text);
    throw error;
  }
}

function replaceText(file: string, from: string, to: string): void {
  writeFileSync(file, readFileSync(file, 'latin1').replace(from, to), 'latin1');
}

interface Scene extends OpenedSession {
  /** the handle of the token's only object, which has the label "kept" */
  readonly object: number;
  readonly value: string;
  readonly file: string;
}

let scenes = 0;

async function prepare(): Promise<Scene> {
  const user = await fixture.openNew();
  const value = `precious ${(scenes += 1)}.`;
  const attributes = dataObject('kept', { ...PUBLIC, [CKA.VALUE]: value });
  const object = await user.client.create(user.session, attributes);
  return { ...user, object, value, file: findFile(value) ?? expect.unreachable() };
}

async function readValue({ client, session, object }: Scene): Promise<string> {
  return ((await client.attribute(session, object, CKA.VALUE, 64)) as Buffer).toString();
}

const countObjects = async ({ slot }: Scene): Promise<number | undefined> =>
  (await fixture.findToken(slot))?.objects;

const tokenFile = (file: string): string => join(dirname(file), 'token.object');

const DAMAGE: Readonly<Record<string, (file: string) => void>> = {
  'a lost file': (file) => rmSync(file),
  'an emptied file': (file) => truncateSync(file),
  'a changed file': (file) => replaceText(file, 'precious', 'tampered'),
  'a stray file': (file) => copyFileSync(file, join(dirname(file), 'abcdef.object')),
  'a lost token file': (file) => rmSync(tokenFile(file)),
  'an emptied token file': (file) => truncateSync(tokenFile(file)),
  'a changed token file': (file) => replaceText(tokenFile(file), 'test', 'best'),
  'a lost directory': (file) => rmSync(join(file, '../../..'), { recursive: true }),
};

describe.each(Object.entries(DAMAGE))('%s', (_, damage) => {
  test('is not committed with a change', async () => {
    const scene = await prepare();
    const { client, session, object, file, value } = scene;
    damage(file);
    await client.create(session, dataObject('new'));
    await client.setAttributes(session, object, template({ [CKA.LABEL]: 'renamed' }));
    await client.call('C_SetPIN', [session, Buffer.from(PIN), Buffer.from('4321')]);
    expect(await countObjects(scene)).toBe(2);
    expect(await listLabels(await fixture.open(scene.slot, '4321'))).toEqual(['new', 'renamed']);
    expect(await readValue(scene)).toBe(value);
    expect(findFile(value)).not.toBe(file);
  });

  test('is hidden from readers and new applications', async () => {
    const scene = await prepare();
    const damageAgain = (): void => damage(findFile(scene.value) ?? expect.unreachable());
    damage(scene.file);
    expect(await listLabels(scene)).toEqual(['kept']);
    await eventually(async () => !existsSync(dirname(scene.file)) || undefined, 'it is wiped');
    damageAgain();
    expect(await listLabels(await fixture.open(scene.slot))).toEqual(['kept']);
    expect(await readValue(scene)).toBe(scene.value);
  });
});

test('`cluster check` reports damage, and a repair restarts no HSM', async () => {
  const scene = await prepare();
  const { hsm, serial } = (await fixture.findToken(scene.slot)) ?? expect.unreachable();
  const pids = (await fixture.daemon.allActive()).map(({ pid }) => pid);
  replaceText(scene.file, 'precious', 'tampered');
  const { clean, hsms } = await fixture.operate('ClusterCheck');
  expect(clean).toBe(false);
  expect(hsms.find(({ id }) => id === hsm)?.tokenDamage).toContainEqual(
    expect.stringMatching(`^the working directory of token ${serial}: .* has changed$`),
  );
  expect(await fixture.operate('ClusterCheck', { repair: true })).toMatchObject({ clean: true });
  expect(await readValue(scene)).toBe(scene.value);
  expect((await fixture.daemon.allActive()).map(({ pid }) => pid)).toEqual(pids);
});

test('a file that changes between a call and its commit is not sealed', async () => {
  needsOneMachine(NO_FAULTS);
  const scene = await prepare();
  const { client, session, object, slot, file } = scene;
  const action = { do: 'delay', ms: 1_000 };
  const rule = { operation: 'partition-seal', when: 'before', nth: 1, times: 1, action };
  await fixture.operate('FaultAdd', { hsm: (await fixture.findToken(slot))?.hsm, rule });
  const renaming = client.setAttributes(session, object, template({ [CKA.LABEL]: 'renamed' }));
  await eventually(
    async () => (await fixture.operate('FaultList')).faults.every(isUsedUp) || undefined,
    'the commit is delayed',
  );
  replaceText(file, 'precious', 'tampered');
  await renaming;
  expect(findFile('tampered')).toBeUndefined();
  expect(await readValue(scene)).toBe(scene.value);
  expect(await listLabels(scene)).toEqual(['renamed']);
});

test("a wrong PIN and the loss of SoftHSM2's other files are no damage", async () => {
  const scene = await prepare();
  const { client, session, object, file, slot } = scene;
  await client.create(session, dataObject('in memory', { [CKA.TOKEN]: false }));
  rmSync(file.replace(/object$/, 'lock'));
  rmSync(join(file, '../../../softhsm2.conf'));
  const other = await fixture.open(slot, null);
  expect(await refusal(other.client.login(other.session, '0000'))).toBe(CKR.PIN_INCORRECT);
  await client.call('C_DestroyObject', [session, object]);
  expect(await listLabels(scene)).toEqual(['in memory']);
  expect(await countObjects(scene)).toBe(0);
});

/** Puts back a copy of the store from before a change. */
async function forgetChange(change: () => Promise<unknown>): Promise<void> {
  needsOneMachine('the test puts an old copy of the SQLite store back');
  const { daemon, options } = fixture;
  await daemon.down();
  const copy = join(daemon.home.root, 'old-store');
  cpSync(daemon.home.store, copy, { recursive: true });
  await daemon.up(options);
  await change();
  await daemon.allActive();
  await fixture.operate('ClusterCheck', { repair: true });
  await daemon.down();
  rmSync(daemon.home.store, { recursive: true });
  renameSync(copy, daemon.home.store);
  await daemon.up(options);
}

test(
  'what an old store has lost does not harm the rest, and can be discarded',
  MANY_STEPS,
  async () => {
    await step('an object that no HSM has leaves the others working', async () => {
      const { client, session, slot } = await prepare();
      await client.create(session, dataObject('scratch'));
      await forgetChange(async () => {
        const user = await fixture.open(slot);
        const [scratch = 0] = await user.client.find(
          user.session,
          template({ [CKA.LABEL]: 'scratch' }),
        );
        await user.client.call('C_DestroyObject', [user.session, scratch]);
      });

      const later = await fixture.open(slot);
      expect(await listLabels(later)).toEqual(['kept']);
      await fixture.operate('StoreAdopt');
      await later.client.create(later.session, dataObject('new'));
      expect(await fixture.operate('ClusterCheck')).toMatchObject({ clean: false, lost: 1 });
      const id = (await fixture.findToken(slot))?.hsm;
      await fixture.operate('HsmStop', { id });
      expect(await listLabels(later)).toEqual(['kept', 'new']);
      await fixture.operate('HsmStart', { id });
    });

    await step(
      'it blocks the removal of an HSM only while an HSM that may have it is down',
      async () => {
        const [first, second] = await fixture.daemon.allActive();
        await fixture.operate('HsmStop', { id: first?.id });
        await expect(fixture.operate('HsmReplace', { id: first?.id })).rejects.toThrow(
          'too few copies',
        );
        await expect(fixture.operate('ClusterDiscardLost')).rejects.toThrow('not in service');
        await fixture.operate('HsmStart', { id: first?.id });
        await fixture.daemon.allActive();
        await fixture.operate('HsmReplace', { id: second?.id });
      },
    );

    await step('a store from before a PIN change loses only that token', async () => {
      const [changed, other] = [await fixture.createToken('changed'), await prepare()];
      await forgetChange(async () => {
        const { client, session } = await fixture.open(changed.slot);
        await client.call('C_SetPIN', [session, Buffer.from(PIN), Buffer.from('4321')]);
      });
      await expect(fixture.open(changed.slot)).rejects.toThrow('DEVICE_REMOVED');
      await fixture.operate('StoreAdopt');
      expect(await listLabels(await fixture.open(other.slot))).toEqual(['kept']);

      const { label = '', serial } = (await fixture.findToken(changed.slot)) ?? {};
      const tokens = [{ label, pin: PIN }];
      expect(await fixture.operate('TokenSeed', { tokens })).toMatchObject({
        unavailable: [label],
      });
      await fixture.daemon.allActive();
      const { lostKeys } = await fixture.operate('ClusterCheck');
      expect(lostKeys).toContainEqual(
        expect.objectContaining({ kind: 'token', token: { label, serial } }),
      );
      expect(await fixture.operate('ClusterDiscardLost')).toEqual({ discarded: lostKeys });
      await fixture.operate('ClusterDiscardUnknown');
      expect(await fixture.operate('ClusterCheck', { repair: true })).toMatchObject({
        clean: true,
      });
      expect(await fixture.operate('TokenSeed', { tokens })).toMatchObject({ made: 1 });
      expect(await listLabels(await fixture.open(other.slot))).toEqual(['kept']);
    });
  },
);

describe('a working directory is wiped', () => {
  const waitUntilWiped = ({ file }: Scene): Promise<boolean> =>
    eventually(async () => !existsSync(join(file, '../../..')) || undefined, 'it is wiped');

  test('when its HSM is killed and stays down', async () => {
    const scene = await prepare();
    const id = (await fixture.findToken(scene.slot))?.hsm;
    await fixture.operate('HsmKill', { id });
    expect(await waitUntilWiped(scene)).toBe(true);
    await fixture.operate('HsmStart', { id });
    await fixture.daemon.allActive();
  });

  test('when its HSM and the daemon are killed together', async () => {
    const scene = await prepare();
    const hsms = await fixture.daemon.allActive();
    process.kill(fixture.daemon.pid, 'SIGSTOP');
    for (const { pid } of hsms) process.kill(pid ?? expect.unreachable(), 'SIGKILL');
    await fixture.daemon.kill();
    expect(await waitUntilWiped(scene)).toBe(true);
    await fixture.daemon.up(fixture.options);
  });
});
