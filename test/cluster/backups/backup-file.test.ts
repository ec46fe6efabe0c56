import { randomBytes } from 'node:crypto';
import {
  existsSync,
  readFileSync,
  readdirSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import {
  BackupWriter,
  SALT_BYTES,
  openBackup,
  readBackupFile,
  readSalt,
  type BackupContent,
  type Sealing,
} from '../../../src/cluster/backups/backup-file.js';
import { LIMITS } from '../../../src/core/limits.js';
import { InstallationKey, Sealer, sealerFromPassphrase } from '../../../src/store/sealed.js';
import { backupContent } from '../../support/cluster/backup-content.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const sealer = new Sealer(new InstallationKey(randomBytes(32)));
const SEALING: Sealing = { sealer, name: 'backup/one' };
const REFUSED = expect.objectContaining({ code: 'KeyspanBackupRefused' });
const HEADER_BYTES = 9 + SALT_BYTES;

const newPath = (): string => join(temporaryDirectory(), 'one.backup');

async function written(content: BackupContent, sealing = SEALING): Promise<Buffer> {
  const path = newPath();
  await using writer = await BackupWriter.open(path, sealing, content.head);
  await writer.add([...content.keys.values()]);
  await writer.finish();
  return await readBackupFile(path);
}

/** Splits a file into its encrypted chunks, each with its length prefix. */
function splitChunks(file: Buffer): Buffer[] {
  const pieces: Buffer[] = [];
  for (let at = HEADER_BYTES; at < file.length;) {
    const end = at + 4 + file.readUInt32BE(at);
    pieces.push(file.subarray(at, end));
    at = end;
  }
  return pieces;
}

const joined = (file: Buffer, pieces: readonly Buffer[]): Buffer =>
  Buffer.concat([file.subarray(0, HEADER_BYTES), ...pieces]);

describe('a backup file', () => {
  test.each([0, 1, 127, 128, 129, 300])('contains %i keys', async (count) => {
    const content = backupContent(count);
    const { head, keys } = await openBackup(await written(content), SEALING);
    expect(head).toEqual(content.head);
    expect([...keys.keys()]).toEqual([...content.keys.keys()]);
    for (const [id, key] of content.keys) {
      expect(keys.get(id)?.masked).toEqual(key.masked);
      expect(keys.get(id)?.entry).toMatchObject({ state: 'live', proof: key.entry.proof });
    }
  });

  test('is readable only by its owner, and encrypted', async () => {
    const path = newPath();
    await using writer = await BackupWriter.open(path, SEALING, backupContent(0).head);
    await writer.finish();
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(readFileSync(path).includes('appliance')).toBe(false);
  });

  test('is written atomically', async () => {
    const path = newPath();
    {
      await using writer = await BackupWriter.open(path, SEALING, backupContent(0).head);
      await writer.add([...backupContent(200).keys.values()]);
      expect(existsSync(path)).toBe(false);
    }
    expect(readdirSync(join(path, '..'))).toEqual([]);
  });
});

describe('a file is refused', () => {
  test('if it is truncated', async () => {
    const file = await written(backupContent(2));
    for (let length = 0; length < file.length; length += 1) {
      const cut = file.subarray(0, length);
      await expect(openBackup(cut, SEALING), `${length} bytes`).rejects.toEqual(REFUSED);
    }
  });

  test('if a bit was changed', async () => {
    const file = await written(backupContent(1));
    const magic = HEADER_BYTES - SALT_BYTES;
    for (let at = magic; at < file.length; at += 1) {
      const changed = Buffer.from(file);
      changed[at] = (changed[at] ?? 0) ^ (1 << (at % 8));
      await expect(openBackup(changed, SEALING), `byte ${at}`).rejects.toEqual(REFUSED);
    }
  });

  test('if chunks are omitted, moved, repeated or from another backup', async () => {
    const file = await written(backupContent(300));
    const pieces = splitChunks(file);
    expect(pieces).toHaveLength(5);
    const [head, one, two, three, end] = pieces as [Buffer, Buffer, Buffer, Buffer, Buffer];
    const others = splitChunks(await written(backupContent(300), { sealer, name: 'backup/two' }));
    for (const wrong of [
      [head, one, two, end],
      [head, two, one, three, end],
      [head, one, one, two, three, end],
      [head, one, two, three],
      [one, two, three, end],
      [head, end],
      [...pieces, end],
      [...pieces, three],
      [head, one, two, others[3] ?? end, end],
      [],
    ]) {
      await expect(openBackup(joined(file, wrong), SEALING)).rejects.toEqual(REFUSED);
    }
    expect((await openBackup(joined(file, pieces), SEALING)).keys.size).toBe(300);
  });

  test('if it has another name, or is from another installation', async () => {
    const file = await written(backupContent(1));
    const otherSealer = new Sealer(new InstallationKey(randomBytes(32)));
    for (const wrong of [
      { sealer, name: 'backup/two' },
      { sealer: otherSealer, name: SEALING.name },
    ]) {
      await expect(openBackup(file, wrong)).rejects.toEqual(REFUSED);
    }
  });

  test('if it is not a backup, is too large or does not exist', async () => {
    const path = newPath();
    await expect(readBackupFile(path)).rejects.toEqual(REFUSED);
    for (const text of ['', 'KSBACKUP', 'x'.repeat(1_000), `KSBACKUP\u0002${'x'.repeat(100)}`]) {
      writeFileSync(path, text);
      await expect(readBackupFile(path)).rejects.toEqual(REFUSED);
    }
    truncateSync(path, LIMITS.backup_file_max_bytes + 1);
    await expect(readBackupFile(path)).rejects.toEqual(REFUSED);
  });
});

test('only the right passphrase decrypts a file', async () => {
  const salt = randomBytes(SALT_BYTES);
  const path = newPath();
  const content = backupContent(3);
  const sealing = { sealer: await sealerFromPassphrase('correct horse', salt), name: 'exported' };
  {
    await using writer = await BackupWriter.open(path, sealing, content.head, salt);
    await writer.add([...content.keys.values()]);
    await writer.finish();
  }
  const file = await readBackupFile(path);
  expect(readSalt(file)).toEqual(salt);
  const again = { ...sealing, sealer: await sealerFromPassphrase('correct horse', readSalt(file)) };
  expect((await openBackup(file, again)).keys.size).toBe(3);
  const other = { ...sealing, sealer: await sealerFromPassphrase('correct horsf', readSalt(file)) };
  await expect(openBackup(file, other)).rejects.toEqual(REFUSED);
});
