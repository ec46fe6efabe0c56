import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { auditFile } from '../../../src/core/logs/log-paths.js';
import { HsmAuditLog, type AuditEvent } from '../../../src/hsm/state/audit-log.js';
import type { HsmLog } from '../../../src/hsm/state/deferred-log.js';
import { readAuditLine, type HsmAuditEntry } from '../../../src/protocol/hsm/audit.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const event = (userName: string): AuditEvent => ({
  commandType: 'CN_MGMT_CMD',
  opcode: 'CN_LOGIN',
  session: 1,
  response: '0:HSM Return: SUCCESS',
  logType: 'MGMT_USER_DETAILS_LOG',
  userName,
  userType: 'CN_CRYPTO_USER',
});

let path: string;
let logged: string[];
const NOW_MS = 1_513_717_277_140;

beforeEach(() => {
  path = join(temporaryDirectory(), 'hsm.jsonl');
  logged = [];
});

type Options = Partial<ConstructorParameters<typeof HsmAuditLog>[0]>;

function openLog(options: Options = {}): HsmAuditLog {
  const say = (fields: object, text: string): void => {
    const lost = 'lost' in fields ? ` ${String(fields.lost)}` : '';
    logged.push(`${text}${lost}`);
  };
  const log: HsmLog = { debug: say, warn: say, error: say, fatal: say };
  return new HsmAuditLog({ path, log, now: () => NOW_MS, ...options });
}

/** Simulates a process that starts, writes `count` entries and is killed. */
function writeSome(count: number, options: Options = {}): void {
  const log = openLog(options);
  for (let at = 0; at < count; at += 1) log.write([event('alice')]);
}

const readLines = (file: string): string[] => readFileSync(file, 'utf8').split('\n').slice(0, -1);
const read = (file = path): (HsmAuditEntry | undefined)[] => readLines(file).map(readAuditLine);
const sequences = (file = path): (number | undefined)[] =>
  read(file).map((entry) => entry?.sequence);
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

test('after write, an entry is in the file, which only the owner can read', () => {
  openLog().write([event('alice'), event('bob')]);
  const common = { version: 1, usecs: NOW_MS * 1_000, reboot: 0 };
  expect(read()).toEqual([
    { ...common, sequence: 0, ...event('alice') },
    { ...common, sequence: 1, ...event('bob') },
  ]);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

test('no file exists before the first entry', () => {
  openLog().close();
  expect(existsSync(path)).toBe(false);
});

describe('across restarts', () => {
  test('numbering continues and the reboot counter increases', () => {
    for (const count of [3, 1, 2]) writeSome(count);
    expect(sequences()).toEqual(upTo(6));
    expect(read().map((entry) => entry?.reboot)).toEqual([0, 0, 0, 1, 2, 2]);
  });

  test('an incomplete last line is truncated', () => {
    writeSome(3);
    const whole = statSync(path).size;
    const [, , last = ''] = readLines(path);
    for (let kept = 0; kept <= last.length; kept += 7) {
      truncateSync(path, whole - last.length - 1);
      appendFileSync(path, last.slice(0, kept));
      writeSome(1);
      expect(sequences()).toEqual(upTo(3));
      truncateSync(path, whole);
    }
  });

  test('a file with only an incomplete line starts over', () => {
    writeFileSync(path, '{"version":1,"us');
    writeSome(2);
    expect(sequences()).toEqual([0, 1]);
  });

  test('a damaged line stays, and its number is not reused', () => {
    writeSome(2);
    appendFileSync(path, '\0\0\0\n');
    writeSome(1);
    expect(sequences()).toEqual([0, 1, undefined, 3]);
  });

  test('a long run of zeros, as after a power loss, is treated as a damaged line', () => {
    writeSome(2);
    appendFileSync(path, Buffer.alloc(100_000));
    writeSome(1);
    expect(sequences()).toEqual([0, 1, undefined, 3]);
  });
});

describe('the size limit of a file', () => {
  const options = { fileMaxBytes: 1_000, filesMax: 3 };

  test('full files are rotated, and numbering continues', () => {
    writeSome(14, options);
    const found = [2, 1, 0].flatMap((age) => sequences(auditFile(path, age)));
    const first = found[0] ?? -1;
    expect(found).toEqual(upTo(14).slice(first));
    expect(first).toBeGreaterThan(0);
    for (const age of [0, 1, 2]) {
      expect(statSync(auditFile(path, age)).size).toBeLessThanOrEqual(options.fileMaxBytes);
    }
    expect(existsSync(auditFile(path, 3))).toBe(false);
  });

  test('numbering continues after a kill during the rotation', () => {
    writeSome(4, options);
    const last = sequences().at(-1) ?? 0;
    rmSync(auditFile(path, 1), { force: true });
    writeFileSync(auditFile(path, 1), readFileSync(path));
    rmSync(path);
    writeSome(1, options);
    expect(read()).toMatchObject([{ sequence: last + 1, reboot: 1 }]);
  });
});

describe('while writing fails', () => {
  /** a directory in place of the file makes writes fail for every user */
  const block = (): void => mkdirSync(path);
  const unblock = (): void => rmSync(path, { recursive: true });

  test('entries are queued and written later in order, and the error is logged once', () => {
    block();
    const log = openLog();
    for (const name of ['a', 'b', 'c']) log.write([event(name)]);
    expect(logged).toEqual(['audit entries cannot be written']);
    unblock();
    log.write([event('d')]);
    expect(read().map((entry) => entry?.userName)).toEqual(['a', 'b', 'c', 'd']);
    expect(sequences()).toEqual(upTo(4));
    expect(logged[1]).toBe('audit entries can be written again 0');
  });

  test('queued entries are written at a clean stop', () => {
    block();
    const log = openLog();
    log.write([event('a')]);
    unblock();
    log.close();
    expect(sequences()).toEqual([0]);
  });

  test('lost entries leave a gap in the numbers', () => {
    block();
    const log = openLog({ waitingMax: 2 });
    for (const name of ['a', 'b', 'lost', 'lost']) log.write([event(name)]);
    unblock();
    log.write([event('c')]);
    log.write([event('d')]);
    expect(read().map((entry) => entry?.userName)).toEqual(['a', 'b', 'c', 'd']);
    expect(sequences()).toEqual([0, 1, 4, 5]);
    expect(logged).toEqual([
      'audit entries cannot be written',
      'audit entries can be written again 2',
    ]);
  });
});
