// @module-tag disk
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { pause } from '../../src/core/deadline.js';
import { LIMITS } from '../../src/core/limits.js';
import { CKO } from '../../src/core/pkcs11.js';
import type { HsmStatus } from '../../src/protocol/keyspan/operator.js';
import { eventually, signal, type DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { FaultScene } from '../support/faults/fault-scene.js';
import { readOnly, smallDisk, type SmallDisk } from '../support/faults/full-disk.js';
import {
  readObjectClass,
  flip,
  objectFiles,
  tokenFolder,
  truncate,
} from '../support/hsm/object-files.js';

const KEYS = 18;

let scene: FaultScene;
let daemon: DaemonFixture;
/** the object files that hold each HSM's own state: users, records, masking keys and identity */
const own = new Map<string, ReadonlySet<string>>();

const getDirectory = ({ id }: { id: string }): string => join(daemon.home.hsms, id);

/** Returns only the files that hold keys. */
const keyFiles = (hsm: HsmStatus): string[] =>
  objectFiles(getDirectory(hsm)).filter(
    (path) => !own.get(hsm.id)?.has(path) && readObjectClass(path) === CKO.SECRET_KEY,
  );

/**
 * Damages the files: a third are corrupted at some offset, a third are truncated, and a third are
 * deleted.
 */
function damage(all: readonly string[]): void {
  const files = all.slice(0, KEYS);
  const each = Math.ceil(files.length / 3);
  expect(each).toBeGreaterThan(3);
  files.forEach((path, index) => {
    const part = (index % each) / each;
    if (index < each) flip(path, part);
    else if (index < 2 * each) truncate(path, part);
    else rmSync(path);
  });
}

beforeAll(async () => {
  scene = await FaultScene.start(0);
  ({ daemon } = scene);
  for (const hsm of await daemon.hsms()) own.set(hsm.id, new Set(objectFiles(getDirectory(hsm))));
  await using client = await daemon.client();
  for (let count = 0; count < KEYS; count += 1) await scene.keep(client);
});
afterAll(async () => {
  await scene?.[Symbol.asyncDispose]();
});

/** Waits until the HSM is active or reports why it is not. */
const settled = async ({ id }: HsmStatus): Promise<HsmStatus> =>
  await eventually(async () => {
    const now = (await daemon.hsms()).find((hsm) => hsm.id === id);
    return now?.state === 'ACTIVE' || now?.reason !== undefined ? now : undefined;
  }, 'the HSM is active or reports why not');

describe('key files on one HSM are damaged, truncated and deleted', () => {
  test('while it is stopped', async () => {
    const hsm = await scene.hsm(0);
    await scene.survive('files damaged while it is stopped', hsm, async () => {
      await scene.whileStopped(hsm, () => damage(keyFiles(hsm)));
      await daemon.hsm(hsm.id);
    });
    await scene.expectHealthy();
  });

  test('while it is killed', async () => {
    const hsm = await scene.hsm(1);
    await scene.survive('files damaged while it is killed', hsm, async () => {
      await callOperator(daemon.home, 'HsmKill', { id: hsm.id });
      await scene.noticed(hsm);
      damage(keyFiles(hsm));
      await callOperator(daemon.home, 'HsmStart', { id: hsm.id });
      await daemon.hsm(hsm.id);
    });
    await scene.expectHealthy();
  });

  test('while it runs, and then it is killed', async () => {
    const hsm = await scene.hsm(2);
    await scene.survive('files damaged while it runs', hsm, async () => {
      damage(keyFiles(hsm));
      await pause(500);
      signal((await scene.hsm(2)).pid, 'SIGKILL');
      await scene.noticed(hsm);
      await daemon.hsm(hsm.id);
    });
    await scene.expectHealthy();
  });
});

test('an HSM whose token does not load is wiped, and a new one takes its place', async () => {
  const hsm = await scene.hsm(0);
  await scene.survive('a token that does not load, and hsm wipe', hsm, async () => {
    await scene.whileStopped(hsm, () => {
      rmSync(join(tokenFolder(getDirectory(hsm)), 'token.copy'));
      truncate(join(tokenFolder(getDirectory(hsm)), 'token.object'), 0.5);
    });
    expect((await settled(hsm)).state).not.toBe('ACTIVE');
    await callOperator(daemon.home, 'HsmWipe', { id: hsm.id }, LIMITS.operator_timeout_ms);
  });
  const fresh = (await daemon.allActive()).find(({ eniIp }) => eniIp === hsm.eniIp);
  expect(fresh?.id).not.toBe(hsm.id);
  await scene.expectHealthy();
});

test('the directory of one HSM becomes read-only', async () => {
  const hsm = await scene.hsm(1);
  await scene.survive('directory read-only', hsm, async () => {
    {
      using way = readOnly(getDirectory(hsm));
      process.stdout.write(`read-only by ${way.how}\n`);
      await pause(1_000);
      // the HSM keeps serving the keys it has until it exits
      expect((await scene.hsm(1)).state).toBe('ACTIVE');
      signal((await scene.hsm(1)).pid, 'SIGKILL');
      await scene.noticed(hsm);
      await eventually(
        async () => (await scene.hsm(1)).reason,
        'the HSM reports why it cannot start',
      );
    }
    await callOperator(daemon.home, 'HsmStart', { id: hsm.id });
    await daemon.hsm(hsm.id);
  });
  await scene.expectHealthy();
});

test('the disk of one HSM is full', async () => {
  const hsm = await scene.hsm(2);
  const disks: SmallDisk[] = [];
  await scene.whileStopped(hsm, () => disks.push(smallDisk(getDirectory(hsm), 32 << 10)));
  const [disk = expect.unreachable()] = disks;
  process.stdout.write(`a full disk by ${disk.how}\n`);
  try {
    const { pid } = await daemon.hsm(hsm.id);
    await scene.survive('disk full', hsm, async () => {
      disk.fill(pid ?? 0);
      await pause(1_500);
      signal(pid, 'SIGKILL');
      await scene.noticed(hsm);
      await pause(500);
      disk.free(pid ?? 0);
      await callOperator(daemon.home, 'HsmStart', { id: hsm.id });
      await daemon.hsm(hsm.id);
    });
    await scene.expectHealthy();
  } finally {
    await scene.whileStopped(hsm, () => disk[Symbol.dispose]());
  }
  await daemon.hsm(hsm.id);
  await scene.expectHealthy();
});
