import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs';
import { open, stat, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { SEAL_START, type ChainHead } from '../../core/audit-seal.js';
import { pause } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { findHome, type Home } from '../../core/system/home.js';
import { unlessMissing } from '../../core/text/input-file.js';
import { callOperator } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { integer } from '../../terminal/option-values.js';
import { EXIT, note, print, printJson } from '../../terminal/output.js';
import { verifyChain, type AuditText, type ChainReport } from './audit-chain.js';
import { type Entry, parseEntry, formatAuditLine } from '../../reports/audit-line.js';
import { explainEntry, isDenied, isFailure, mentionsDenial } from '../../reports/denials.js';
import { OtherMachines } from './other-machines.js';

const POLL_MS = 200;
const READ_BYTES = 64 * 1024;
/** Spares parsing the lines that cannot be failures. */
const ERROR_FIELD = /"(?:errorCode|code)":/;

const formatFileName = (age: number): string => (age === 0 ? 'audit.jsonl' : `audit.${age}.jsonl`);

export function define(program: Command): void {
  const audit = program.add('audit', "the daemon's audit log");
  audit
    .add('tail', 'print the last lines: time, caller, action, resource, result, HSM')
    .option('-f, --follow', 'wait for new lines')
    .option('-n, --lines <n>', 'number of lines', integer(1, LIMITS.audit_tail_max_lines), 20)
    .option('--errors', 'only requests that failed, each with its message')
    .option('--denied', 'only denials, each with its reason and the statement that would allow it')
    .option('--event <name>', 'only this event: Encrypt, hsm.state, …')
    .option('--key <key>', 'only this key or alias: an ARN, an id, or a part of either')
    .handle(tailAudit);
  audit
    .add(
      'verify',
      "check the log's integrity; exit code 1 if a line was altered, removed, moved or cut off",
    )
    .handle(verifyAudit);
}

/**
 * Checks that no line of the audit log was altered, removed, moved or cut off. If the daemon is
 * running, the log is also checked against its newest seal.
 */
async function verifyAudit(options: SharedOptions): Promise<number> {
  const home = findHome(options.home);
  // fetch the seal before reading the files, so that an intact log is sure to contain it
  const anchor = await fetchChainHead(home);
  const files = readFiles(home).reverse();
  // with an anchor, the check itself reports missing files
  if (!anchor) requireSome(files, home);
  const report = verifyChain(files, anchor);
  if (options.json) printJson(report);
  else print(describe(report, anchor));
  return report.whole ? EXIT.ok : EXIT.failed;
}

async function fetchChainHead(home: Home): Promise<ChainHead | undefined> {
  try {
    const head = await callOperator(home, 'AuditHead');
    return head.sequence > 0 ? head : undefined;
  } catch (error) {
    if (isKeyspanError(error, 'KeyspanNotRunning')) return undefined;
    throw error;
  }
}

interface ReadFile extends AuditText {
  /** identifies the file after a rotation */
  readonly ino: number;
}

/**
 * Reads the files newest first, so that a concurrent rotation makes a file appear twice (it is then
 * skipped) instead of being missed.
 */
function readFiles({ audit }: Home): ReadFile[] {
  const known = new Set<number>();
  const files: ReadFile[] = [];
  for (let age = 0; age < LIMITS.audit_files_max; age += 1) {
    const name = formatFileName(age);
    const file = unlessMissing(() => openSync(join(audit, name), 'r'));
    if (file === undefined) continue;
    try {
      const { ino } = fstatSync(file);
      if (!known.has(ino)) files.push({ name, ino, bytes: readFileSync(file) });
      known.add(ino);
    } finally {
      closeSync(file);
    }
  }
  return files;
}

/** @throws KeyspanError KeyspanUsage */
function requireSome(files: readonly ReadFile[], { audit }: Home): void {
  if (files.length > 0) return;
  throw new KeyspanError('KeyspanUsage', `there is no audit log in ${audit}`);
}

const lines = (count: number): string => `${count} ${count === 1 ? 'line' : 'lines'}`;

function describe(report: ChainReport, anchor: ChainHead | undefined): string {
  const { first, last, dropped, resumed, unsealed } = report;
  const output: string[] = [];
  if (report.break) {
    const { kind, file, line, lastLine, message } = report.break;
    const place = lastLine === undefined ? `line ${line}` : `lines ${line} to ${lastLine}`;
    output.push(`BROKEN at ${place} of ${file} (${kind}): ${message}.`);
    if (kind === 'found broken') output.push('All lines before and after it are intact.');
  } else {
    output.push(`Intact: ${lines(report.lines)}, numbers ${first} to ${last + unsealed}.`);
    output.push(anchor ? anchored(report) : 'No daemon is running: only the files were checked.');
  }
  if (dropped > 0) output.push(`${lines(dropped)} could not be written, according to the log.`);
  if (resumed > 0) output.push(`${lines(resumed)} had no seal until the daemon restarted.`);
  return output.join('\n');
}

const anchored = ({ anchored: isPresent }: ChainReport): string =>
  isPresent
    ? "The log contains the daemon's newest seal."
    : "The daemon's newest seal is older than the log.";

export interface TailOptions extends SharedOptions {
  readonly follow?: boolean;
  /** only failures, including denials, with their messages */
  readonly errors?: boolean;
  /** only denials, with their explanations */
  readonly denied?: boolean;
  /** number of lines */
  readonly lines: number;
  /** name of an event: `Encrypt`, `hsm.state`, … */
  readonly event?: string;
  /** part of a key's ARN, id or alias */
  readonly key?: string;
}

/**
 * Prints the last lines of the audit log. It reads the files in the home, so it works without a
 * daemon.
 */
async function tailAudit(options: TailOptions): Promise<number> {
  const home = findHome(options.home);
  const files = readFiles(home);
  requireSome(files, home);
  const follower = options.follow ? await Follower.open(home, files[0]) : undefined;
  try {
    const others = new OtherMachines(home);
    const last = await addOthers(lastLines(files, options), others, options);
    for (const line of last) show(line, options);
    const wanted = options.denied ? 'denied' : options.errors && 'failed';
    if (wanted && last.length === 0 && !options.json) note(`No ${wanted} request was found.`);
    for (;;) {
      if (!follower) return EXIT.ok;
      const own = (await follower.read()).filter((line) => isWanted(line, options));
      for (const line of await addOthers(own, others, { ...options, lines: Infinity }))
        show(line, options);
      await pause(POLL_MS);
    }
  } finally {
    await follower?.close();
  }
}

/** Merges this machine's lines with those that the other machines have written. */
async function addOthers(
  own: string[],
  others: OtherMachines,
  options: TailOptions,
): Promise<string[]> {
  const found = (await others.read()).map((chunk) => {
    const lines = lastLines([{ name: chunk.machine, bytes: Buffer.from(chunk.text) }], options);
    if (chunk.isCut && lines.length < options.lines) others.noteCut(chunk);
    return [chunk.machine, lines] as const;
  });
  return others.merge(own, found).slice(-options.lines);
}

function lastLines(files: readonly AuditText[], options: TailOptions): string[] {
  const found: string[] = [];
  for (const { bytes } of files) {
    for (let end = bytes.lastIndexOf(0x0a); end >= 0 && found.length < options.lines;) {
      const before = end === 0 ? -1 : bytes.lastIndexOf(0x0a, end - 1);
      const line = bytes.toString('utf8', before + 1, end);
      if (isWanted(line, options)) found.push(line);
      end = before;
    }
  }
  return found.reverse();
}

/** Whether a line passes the filters. Seals are shown only if requested by event name. */
function isWanted(line: string, { event, key, denied, errors }: TailOptions): boolean {
  if (line === '' || (line.startsWith(SEAL_START) && event !== 'audit.seal')) return false;
  if (key !== undefined && !line.includes(key)) return false;
  if (denied && !(mentionsDenial(line) && isDenied(parseEntry(line) ?? {}))) return false;
  if (errors && !(ERROR_FIELD.test(line) && isFailure(parseEntry(line) ?? {}))) return false;
  if (event === undefined && key === undefined) return true;
  const entry = parseEntry(line) ?? {};
  if (event !== undefined && ![entry['eventName'], entry['event'], entry['action']].includes(event))
    return false;
  return key === undefined || listResourceNames(entry).some((name) => name.includes(key));
}

/** Lists the resources that an entry mentions. */
function listResourceNames({
  resources,
  requestParameters,
  resource,
  target,
  key,
}: Entry): string[] {
  const { keyId, targetKeyId, aliasName } = (requestParameters ?? {}) as Entry;
  const listed = Array.isArray(resources) ? resources.map((one) => (one as Entry)['ARN']) : [];
  const all: unknown[] = [...listed, keyId, targetKeyId, aliasName, resource, target, key];
  return all.filter((name) => typeof name === 'string');
}

function show(line: string, { json, denied, errors }: TailOptions): void {
  print(json ? line : formatAuditLine(line));
  if (json || !(denied || errors)) return;
  const explanation = explainEntry(parseEntry(line) ?? {}).map((text) => `  ${text}\n`);
  print(explanation.join(''));
}

/** Reads new lines of the current file, and continues with the next file after a rotation. */
class Follower {
  readonly #path: string;
  #file: FileHandle;
  #at: number;
  #rest = Buffer.alloc(0);

  private constructor(path: string, file: FileHandle, at: number) {
    this.#path = path;
    this.#file = file;
    this.#at = at;
  }

  /** @param read the part of the current file that was already read */
  static async open({ audit }: Home, read: ReadFile | undefined): Promise<Follower> {
    const path = join(audit, formatFileName(0));
    const file = await open(path, 'r');
    const isSame = (await file.stat()).ino === read?.ino;
    return new Follower(path, file, isSame ? read.bytes.lastIndexOf(0x0a) + 1 : 0);
  }

  async read(): Promise<string[]> {
    const { ino, size } = await this.#file.stat();
    // the file was truncated
    if (size < this.#at) this.#at = 0;
    const found = await this.#readOn();
    const now = await stat(this.#path).catch(() => undefined);
    if (now === undefined || now.ino === ino) return found;
    // the file was rotated: finish reading the old one first
    found.push(...(await this.#readOn()));
    await this.close();
    this.#file = await open(this.#path, 'r');
    this.#at = 0;
    this.#rest = Buffer.alloc(0);
    return [...found, ...(await this.#readOn())];
  }

  async #readOn(): Promise<string[]> {
    const found: string[] = [];
    const buffer = Buffer.alloc(READ_BYTES);
    for (;;) {
      const { bytesRead } = await this.#file.read(buffer, 0, READ_BYTES, this.#at);
      if (bytesRead === 0) return found;
      this.#at += bytesRead;
      const all = Buffer.concat([this.#rest, buffer.subarray(0, bytesRead)]);
      const end = all.lastIndexOf(0x0a) + 1;
      this.#rest = all.subarray(end);
      found.push(...all.toString('utf8', 0, end).split('\n').slice(0, -1));
    }
  }

  async close(): Promise<void> {
    await this.#file.close();
  }
}
