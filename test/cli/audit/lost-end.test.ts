// @module-tag disk
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { AuditLog } from '../../../src/audit/audit-log.js';
import { verifyChain, type AuditText } from '../../../src/cli/audit/audit-chain.js';
import { isLostEnd } from '../../../src/cli/audit/lost-end.js';
import { SEAL_START, type ChainHead } from '../../../src/core/audit-seal.js';
import { findHome } from '../../../src/home/find-home.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** Starts as a daemon does, writes one line and its seal, and stops. */
async function writeLine(directory: string, text: string, kept?: ChainHead): Promise<ChainHead> {
  const anchor = { read: async () => kept, keep: async () => undefined };
  const log = await AuditLog.open(directory, { anchor });
  log.write({ time: '2030-01-02T03:04:05.006Z', event: 'test', text });
  await log[Symbol.asyncDispose]();
  return log.head;
}

async function writeLog(directory = temporaryDirectory()) {
  await writeLine(directory, 'first');
  const head = await writeLine(directory, 'second');
  const path = join(directory, 'audit.jsonl');
  return { directory, path, head, text: readFileSync(path, 'utf8') };
}

const toFile = (text: string, name = 'audit.jsonl'): AuditText => ({
  name,
  bytes: Buffer.from(text),
});

function judge(files: readonly AuditText[], anchor?: ChainHead): string {
  const found = verifyChain(files, anchor).break;
  if (!found) return 'intact';
  return isLostEnd(found, files, anchor) ? 'lost end' : found.kind;
}

test('wherever the last write is torn, the break counts as a lost end', async () => {
  const { directory, path, head, text } = await writeLog();
  const lastWrite = text.lastIndexOf('{"time"');
  const seal = text.lastIndexOf(SEAL_START);
  const inRecord = [lastWrite + 1, seal - 2, seal - 1];
  const inSeal = [seal, seal + 1, seal + SEAL_START.length, text.length - 2, text.length - 1];
  for (const length of [...inRecord, ...inSeal]) {
    const torn = text.slice(0, length);
    expect(judge([toFile(torn)]), `stopped, ${length} bytes`).toBe('lost end');
    writeFileSync(path, torn);
    const anchor = await writeLine(directory, 'after the restart', head);
    const restarted = toFile(readFileSync(path, 'utf8'));
    expect(judge([restarted], anchor), `restarted, ${length} bytes`).toBe('lost end');
  }
});

test('the torn end of a rotated file counts as a lost end', async () => {
  const { head, text } = await writeLog();
  expect(judge([toFile(text.slice(0, -9), 'audit.1.jsonl'), toFile('')], head)).toBe('lost end');
});

test.each<[string, (lines: string[]) => string[], string]>([
  ['a changed line', (lines) => lines.map((line) => line.replace('first', 'other')), 'altered'],
  ['a shortened seal', (lines) => lines.with(1, lines[1]?.slice(0, 40) ?? ''), 'altered'],
  ['a removed line', (lines) => lines.toSpliced(2, 1), 'removed'],
  ['a repeated line', (lines) => lines.toSpliced(2, 0, lines[2] ?? ''), 'moved'],
  ['a seal that a running daemon misses', (lines) => lines.toSpliced(3, 1), 'cut off'],
  ['a write that a running daemon misses', (lines) => lines.toSpliced(2, 2), 'cut off'],
])('%s is not a lost end', async (_, change, kind) => {
  const { head, text } = await writeLog();
  expect(judge([toFile(change(text.split('\n')).join('\n'))], head)).toBe(kind);
});

test('audit verify names a power failure only for a lost end, and not in its JSON', async () => {
  const home = findHome(join(temporaryDirectory(), 'home'));
  const { path, text } = await writeLog(home.audit);
  const verify = async (...options: string[]): Promise<string> => {
    const args = ['audit', 'verify', ...options];
    const { code, stdout } = await quickKeyspan(args, { home: home.root });
    expect(code).toBe(1);
    return stdout.toString();
  };
  writeFileSync(path, text.slice(0, -9));
  expect(await verify()).toMatch(/^BROKEN at .*\nA power failure can cause this/);
  expect(await verify('--json')).not.toContain('power');
  writeFileSync(path, text.replace('first', 'other'));
  expect(await verify()).not.toContain('power');
});
