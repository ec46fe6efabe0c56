// @module-tag disk
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { AuditFile, hasSeal, lastSealOfPreviousFile } from '../../src/audit/audit-file.js';
import { CHAIN_BEGIN, sealEnd, sealStart } from '../../src/core/audit-seal.js';
import { auditPath, listAuditPaths } from '../../src/core/logs/log-paths.js';
import { rotateFiles } from '../../src/core/logs/log-rotation.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const fakeHash = (n: number): string => n.toString(16).padStart(64, '0');
const seal = (sequence: number): string =>
  sealStart({ time: 't', lines: 1, previous: '', sequence }) + sealEnd(fakeHash(sequence));
const line = (sequence: number, text = ''): string =>
  `{"event":"test","text":"${text}","sequence":${sequence}}\n`;

async function readTail(content: string): Promise<AuditFile['tail']> {
  const directory = temporaryDirectory();
  writeFileSync(auditPath(directory, 0), content);
  const file = await AuditFile.open(directory);
  await file.close();
  return file.tail;
}

test('finds the last seal and the lines after it', async () => {
  const head = { sequence: 4, hash: fakeHash(4) };
  const sealed = line(1) + seal(2) + line(3) + seal(4);
  expect(await readTail(sealed)).toMatchObject({ head, sequence: 4, unsealedLines: 0 });
  const torn = await readTail(`${sealed}${line(5)}${line(6)}{"event":"te`);
  expect(torn).toMatchObject({ head, sequence: 6, unsealedLines: 2, isTorn: true });
  expect(torn.unsealed.toString()).toBe(`${line(5)}${line(6)}{"event":"te`);
  // an incomplete seal does not count
  const half = await readTail(sealed + seal(6).slice(0, -9));
  expect(half).toMatchObject({ head, sequence: 4, unsealedLines: 0, isTorn: true });
});

test('finds the last seal when many unsealed lines follow it', async () => {
  const many = Array.from({ length: 2_000 }, (_, n) => line(5 + n, 'x'.repeat(100))).join('');
  const ending = await readTail(line(3) + seal(4) + many);
  expect(ending).toMatchObject({ head: { sequence: 4 }, sequence: 2_004, unsealedLines: 2_000 });
});

test('a file without seals starts the chain, or continues from the seal that it names', async () => {
  expect(await readTail('')).toMatchObject({ head: CHAIN_BEGIN, unsealedLines: 0 });
  const old = await readTail('{"time":"t","event":"request"}\n');
  expect(old).toMatchObject({ head: CHAIN_BEGIN, sequence: 0, unsealedLines: 1 });
  const first = `{"event":"audit.continued","previous":"${fakeHash(9)}","sequence":10}\n`;
  const next = await readTail(first);
  expect(next).toMatchObject({ head: { sequence: 9, hash: fakeHash(9) }, sequence: 10 });
});

test('files grow by appending, and rotate', async () => {
  const directory = temporaryDirectory();
  const file = await AuditFile.open(directory);
  await file.append(Buffer.from(line(1) + seal(2)));
  expect(file.bytes).toBe((line(1) + seal(2)).length);
  await file.close();
  rotateFiles(listAuditPaths(directory));
  expect(readFileSync(auditPath(directory, 1), 'utf8')).toBe(line(1) + seal(2));
  expect(await lastSealOfPreviousFile(directory)).toEqual({ sequence: 2, hash: fakeHash(2) });
  expect(await hasSeal(directory, { sequence: 2, hash: fakeHash(2) })).toBe(true);
  expect(await hasSeal(directory, { sequence: 2, hash: fakeHash(3) })).toBe(false);
  expect(await lastSealOfPreviousFile(temporaryDirectory())).toBe(undefined);
});
