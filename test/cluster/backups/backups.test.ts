import {
  chmodSync,
  existsSync,
  readFileSync,
  readdirSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { BackupWriter, type BackupContent } from '../../../src/cluster/backups/backup-file.js';
import {
  encodeBackup,
  excess,
  expired,
  shownBackupState,
} from '../../../src/cluster/backups/backup-record.js';
import type { BackupRecord } from '../../../src/cluster/backups/backup-record.js';
import { BackupSearch } from '../../../src/cluster/backups/backup-search.js';
import { encodeCluster } from '../../../src/cluster/records/cluster.js';
import { ResourceTags } from '../../../src/cluster/records/resource-tags.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { newBackupId } from '../../../src/core/ids.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { backupContent, backupRecord } from '../../support/cluster/backup-content.js';
import { newBackupsFixture, type BackupsFixture } from '../../support/cluster/backups-fixture.js';
import { clusterRecord } from '../../support/cluster/cluster-record.js';
import { neverRewound } from '../../support/simulated-time.js';

const REFUSED = expect.objectContaining({ code: 'KeyspanBackupRefused' });
const KEY_BYTES = Buffer.alloc(32, 7);

/** Adds a backup whose masking keys are wrapped for this installation. */
async function addBackup(
  { backups }: BackupsFixture,
  changes: Partial<BackupRecord> = {},
): Promise<{ record: BackupRecord; content: BackupContent }> {
  const keys = { wrap: KEY_BYTES, seal: KEY_BYTES, auth: KEY_BYTES };
  const content = backupContent(5, { wrapped: await backups.backupKey.wrap(keys) });
  const { cluster } = content.head;
  const record = await backups.add(
    backupRecord({ cluster, ...changes }),
    async (id) => {
      const { head } = content;
      await using writer = await BackupWriter.open(
        backups.getPath(id),
        backups.getSealing(id),
        head,
      );
      await writer.add([...content.keys.values()]);
      await writer.finish();
    },
    0,
  );
  return { record, content };
}

const readMaskingKey = async (shelf: BackupsFixture, id: BackupRecord['id']): Promise<Buffer> => {
  const { head } = await shelf.backups.read(id);
  return await shelf.backups.backupKey.open(head.wrapped, ({ wrap }) => Buffer.from(wrap));
};

describe('a backup', () => {
  test('exists once its file is complete, and survives a daemon restart', async () => {
    const shelf = await newBackupsFixture();
    const { record, content } = await addBackup(shelf);
    for (const backups of [shelf.backups, await shelf.reopened()]) {
      expect(backups.present()).toEqual([record]);
      const opened = await backups.read(record.id);
      expect(opened.head).toEqual(content.head);
      for (const [id, { masked }] of content.keys) expect(opened.masked(id)).toEqual(masked);
      expect(opened.keys.size).toBe(5);
    }
  });

  test('leaves nothing behind if its file cannot be written', async () => {
    const shelf = await newBackupsFixture();
    const failed = new Error('the disk is full');
    await expect(shelf.backups.add(backupRecord(), () => Promise.reject(failed), 0)).rejects.toBe(
      failed,
    );
    expect(shelf.backups.all()).toEqual([]);
    expect((await shelf.store.range(KEYSPACE.backups)).entries).toEqual([]);
  });

  test('that a crash left incomplete is removed, and all other files are kept', async () => {
    const shelf = await newBackupsFixture();
    const { record } = await addBackup(shelf);
    const half = backupRecord({ readyMs: null });
    const key = KEYSPACE.backup(half.id);
    const value = encodeBackup(half);
    await shelf.store.commit({ compares: [], writes: [{ op: 'put', key, value }] });
    const withoutRecord = `${newBackupId()}.backup`;
    const left = [`${half.id}.backup`, withoutRecord];
    for (const name of [...left, `${newBackupId()}.backup.new`, 'notes.txt']) {
      writeFileSync(join(shelf.home.backups, name), 'x');
    }
    const backups = await shelf.reopened();
    expect(backups.all()).toEqual([record]);
    const files = readdirSync(shelf.home.backups).sort();
    expect(files).toEqual([`${record.id}.backup`, withoutRecord, 'notes.txt'].sort());
  });

  test('that an old store calls incomplete is kept if its file is complete', async () => {
    const shelf = await newBackupsFixture();
    const { record, content } = await addBackup(shelf);
    await shelf.backups.change(record.id, (now) => ({ ...now, readyMs: null }));
    const backups = await shelf.reopened();
    expect(backups.all()).toEqual([{ ...record, readyMs: shelf.clock.nowMs }]);
    expect((await backups.read(record.id)).keys.size).toBe(content.keys.size);
  });

  test('that is incomplete is left alone while its file cannot be opened', async () => {
    const shelf = await newBackupsFixture();
    const { record } = await addBackup(shelf);
    await shelf.backups.change(record.id, (now) => ({ ...now, readyMs: null }));
    const path = shelf.backups.getPath(record.id);
    const aside = join(shelf.home.root, 'aside');
    renameSync(path, aside);
    // unlike a file's mode, a loop also stops root
    symlinkSync(path, path);
    expect((await shelf.reopened()).all()).toMatchObject([{ readyMs: null }]);
    renameSync(aside, path);
    expect((await shelf.reopened()).all()).toMatchObject([{ readyMs: shelf.clock.nowMs }]);
  });

  test("keeps the user's own copies of its file", async () => {
    const shelf = await newBackupsFixture();
    const { record } = await addBackup(shelf);
    const copies = ['backup.bak', 'backup.gz', 'ksb'].map((suffix) => `${record.id}.${suffix}`);
    for (const name of copies) writeFileSync(join(shelf.home.backups, name), 'x');
    await shelf.reopened();
    expect(readdirSync(shelf.home.backups)).toEqual(expect.arrayContaining(copies));
  });

  test('of the next leader is not swept by a deposed one that is still starting', async () => {
    const shelf = await newBackupsFixture();
    const watch = shelf.store.watch.bind(shelf.store);
    vi.spyOn(shelf.store, 'watch').mockImplementationOnce(async (_prefix, revision) => {
      await addBackup(shelf);
      // the deposed leader hears of no further change
      return await watch('nothing/', revision);
    });
    await shelf.reopened();
    const files = shelf.backups.all().map(({ id }) => shelf.backups.getPath(id));
    expect(files.map((file) => existsSync(file))).toEqual([true]);
  });

  test('is removed with its file and tags', async () => {
    const shelf = await newBackupsFixture();
    const { record } = await addBackup(shelf);
    const tags = new ResourceTags(shelf.store);
    await tags.add(record.id, [{ key: 'team', value: 'a' }]);
    await shelf.backups.remove(record.id);
    expect(shelf.backups.all()).toEqual([]);
    expect(existsSync(shelf.backups.getPath(record.id))).toBe(false);
    expect(await tags.of(record.id)).toEqual([]);
    const change = shelf.backups.change(record.id, (now) => now);
    await expect(change).rejects.toMatchObject({ code: 'CloudHsmResourceNotFoundException' });
  });

  test('is not listed after its deletion time', async () => {
    const shelf = await newBackupsFixture();
    const { record } = await addBackup(shelf, { deleteMs: shelf.clock.nowMs + 1 });
    expect(shelf.backups.present()).toEqual([record]);
    shelf.clock.nowMs += 1;
    expect(shelf.backups.present()).toEqual([]);
    expect(shelf.backups.all()).toEqual([record]);
  });

  test('cannot be replaced by one from another installation', async () => {
    const [here, there] = [await newBackupsFixture(), await newBackupsFixture()];
    const [own, foreign] = [await addBackup(here), await addBackup(there)];
    const bytes = readFileSync(there.backups.getPath(foreign.record.id));
    writeFileSync(here.backups.getPath(own.record.id), bytes);
    await expect(here.backups.read(own.record.id)).rejects.toEqual(REFUSED);
  });
});

describe('a copy', () => {
  test("has the original's content, and survives its deletion", async () => {
    const shelf = await newBackupsFixture();
    const { record, content } = await addBackup(shelf, { policy: '{}', neverExpires: true });
    const copy = await shelf.backups.copy(record, 'eu-west-1', shelf.clock.nowMs + 5);
    expect(copy).toMatchObject({
      region: 'eu-west-1',
      cluster: record.cluster,
      createdMs: record.createdMs,
      copiedMs: shelf.clock.nowMs,
      source: { region: record.region, backup: record.id, cluster: record.cluster },
      policy: null,
      neverExpires: false,
    });
    expect(shownBackupState(copy, shelf.clock.nowMs)).toBe('CREATE_IN_PROGRESS');
    expect(shownBackupState(copy, shelf.clock.nowMs + 5)).toBe('READY');
    await shelf.backups.remove(record.id);
    const opened = await shelf.backups.read(copy.id);
    expect([...opened.keys.keys()]).toEqual([...content.keys.keys()]);
    expect(await readMaskingKey(shelf, copy.id)).toEqual(KEY_BYTES);
  });

  test('of a damaged backup is refused and leaves nothing behind', async () => {
    const shelf = await newBackupsFixture();
    const { record } = await addBackup(shelf);
    writeFileSync(shelf.backups.getPath(record.id), 'damaged');
    await expect(shelf.backups.copy(record, 'eu-west-1', 0)).rejects.toEqual(REFUSED);
    expect(shelf.backups.all()).toEqual([record]);
  });
});

describe('an export with a passphrase', () => {
  const LOCATION = { account: '999988887777', region: 'ap-southeast-2' };
  const PASSPHRASE = 'correct horse';

  test('can be imported by another installation', async () => {
    const [here, there] = [await newBackupsFixture(), await newBackupsFixture()];
    const { record, content } = await addBackup(here, { createdMs: 7 });
    const path = join(here.home.root, 'exported');
    await here.backups.exportTo(record.id, path, PASSPHRASE);
    expect(readFileSync(path).includes(KEY_BYTES)).toBe(false);
    const imported = await there.backups.importFrom(path, PASSPHRASE, () => LOCATION);
    expect(imported).toMatchObject({
      ...LOCATION,
      cluster: record.cluster,
      createdMs: content.head.createdMs,
      source: null,
    });
    const opened = await there.backups.read(imported.id);
    expect([...opened.keys.keys()]).toEqual([...content.keys.keys()]);
    expect(opened.head.appliancePassword).toBe(content.head.appliancePassword);
    expect(await readMaskingKey(there, imported.id)).toEqual(KEY_BYTES);
  });

  test.each(['640', '644'])('is private, even over a file of mode %s', async (mode) => {
    const here = await newBackupsFixture();
    const { record } = await addBackup(here);
    const path = join(here.home.root, 'exported');
    writeFileSync(path, 'old');
    chmodSync(path, mode);
    await here.backups.exportTo(record.id, path, PASSPHRASE);
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  test('is refused with a wrong passphrase or if damaged, and leaves nothing behind', async () => {
    const [here, there] = [await newBackupsFixture(), await newBackupsFixture()];
    const { record } = await addBackup(here);
    const path = join(here.home.root, 'exported');
    await here.backups.exportTo(record.id, path, PASSPHRASE);
    const other = there.backups.importFrom(path, `${PASSPHRASE} `, () => LOCATION);
    await expect(other).rejects.toEqual(REFUSED);
    // an installation's internal backup file cannot be decrypted with a passphrase
    const inside = here.backups.getPath(record.id);
    const local = there.backups.importFrom(inside, PASSPHRASE, () => LOCATION);
    await expect(local).rejects.toEqual(REFUSED);
    writeFileSync(path, readFileSync(path).subarray(0, -1));
    await expect(there.backups.importFrom(path, PASSPHRASE, () => LOCATION)).rejects.toEqual(
      REFUSED,
    );
    expect(there.backups.all()).toEqual([]);
    expect(readdirSync(there.home.backups)).toEqual([]);
  });
});

describe('an interrupted removal', () => {
  const failure = new Error('the daemon has died');

  test('leaves no file without a record, and the next purge finishes it', async () => {
    const shelf = await newBackupsFixture();
    const { record } = await addBackup(shelf);
    const commit = shelf.store.commit.bind(shelf.store);
    vi.spyOn(shelf.store, 'commit').mockImplementationOnce(async (part) => {
      await commit(part);
      throw failure;
    });
    await expect(shelf.backups.remove(record.id)).rejects.toBe(failure);

    const backups = await shelf.reopened();
    expect(await backups.listUnrecorded()).toEqual([]);
    expect(backups.present()).toEqual([]);
    for (const { id } of expired(backups.all(), shelf.clock.nowMs, () => 90))
      await backups.remove(id);
    expect([backups.all(), readdirSync(shelf.home.backups)]).toEqual([[], []]);
  });

  test('keeps the file if the store refuses the change', async () => {
    const shelf = await newBackupsFixture();
    const { record, content } = await addBackup(shelf);
    vi.spyOn(shelf.store, 'commit').mockRejectedValueOnce(failure);
    await expect(shelf.backups.remove(record.id)).rejects.toBe(failure);
    expect((await shelf.backups.read(record.id)).head).toEqual(content.head);
  });
});

describe('an adopted backup', () => {
  const OWN = { account: '111122223333', region: 'eu-west-1' };
  const FALLBACK = { account: '123456789012', region: 'us-east-1' };

  type Evidence = (lost: BackupRecord) => { key: string; value: Uint8Array };
  const itsCluster: Evidence = ({ cluster: id }) => ({
    key: KEYSPACE.cluster(id),
    value: encodeCluster(clusterRecord({ id, ...OWN })),
  });
  const otherBackup =
    (changes: Partial<BackupRecord>): Evidence =>
    (lost) => {
      const id = newBackupId();
      return { key: KEYSPACE.backup(id), value: encodeBackup({ ...lost, id, ...changes }) };
    };

  /** Replaces a backup's record with the evidence, and then adopts its file. */
  async function adopt(evidence: Evidence): Promise<BackupRecord[]> {
    const shelf = await newBackupsFixture();
    const { record } = await addBackup(shelf, OWN);
    await shelf.store.commit({
      compares: [],
      writes: [
        { op: 'delete', key: KEYSPACE.backup(record.id) },
        { op: 'put', ...evidence(record) },
      ],
    });
    const backups = await shelf.reopened();
    await backups.adoptUnrecorded(FALLBACK);
    return backups.present().filter(({ id }) => id === record.id);
  }

  test.each([
    ['its cluster', itsCluster, OWN],
    ['another backup of its deleted cluster', otherBackup({}), OWN],
    ['the fallback, and not of a copy', otherBackup({ copiedMs: 1 }), FALLBACK],
  ])('gets the account and region of %s', async (_, evidence, place) => {
    expect(await adopt(evidence)).toMatchObject([place]);
  });

  test('does not expire or make room, because it may have been exempt', async () => {
    const [adopted] = await adopt(itsCluster);
    const newer = backupRecord({ cluster: adopted.cluster, createdMs: adopted.createdMs + 1 });
    expect(expired([adopted, newer], Date.UTC(2100, 0), () => 7)).toEqual([]);
    expect(excess([adopted], 0, new Set())).toEqual([]);
  });
});

describe('a search', () => {
  async function prepare() {
    const shelf = await newBackupsFixture();
    const { record, content } = await addBackup(shelf);
    const search = new BackupSearch(
      shelf.backups,
      neverRewound(() => shelf.clock.nowMs),
    );
    const question = { wanted: [...content.keys.keys()], isCandidate: () => true };
    return {
      id: record.id,
      path: shelf.backups.getPath(record.id),
      read: vi.spyOn(shelf.backups, 'read'),
      ask: () => search.search(question),
    };
  }

  test('reads a damaged file again only after it has changed', async () => {
    const { id, path, read, ask } = await prepare();
    const intact = readFileSync(path);
    writeFileSync(path, intact.subarray(0, -1));
    expect((await ask()).unreadable).toEqual([id]);
    expect((await ask()).unreadable).toEqual([id]);
    expect(read).toHaveBeenCalledOnce();
    writeFileSync(path, intact);
    expect((await ask()).holders).toMatchObject([{ id }]);
  });

  test('reads an unchanged file again after a system error', async () => {
    const { id, read, ask } = await prepare();
    const cause = Object.assign(new Error('too many open files'), {
      code: 'EMFILE',
      syscall: 'open',
    });
    read.mockRejectedValueOnce(new KeyspanError('KeyspanBackupRefused', undefined, { cause }));
    expect((await ask()).unreadable).toEqual([id]);
    expect((await ask()).holders).toMatchObject([{ id }]);
  });
});
