import { basename } from 'node:path';
import type { ChainHead } from '../../core/audit-seal.js';
import { pause } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { LogFiles } from '../../core/logs/log-files.js';
import { LogFollower } from '../../core/logs/log-follower.js';
import { listAuditPaths } from '../../core/logs/log-paths.js';
import { awaitAuditLog, callOperator } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { integer } from '../../terminal/option-values.js';
import { EXIT, note, print, printJson } from '../../terminal/output.js';
import { verifyChain, type ChainReport } from './audit-chain.js';
import { parseEntry, formatAuditLine } from '../../terminal/audit-line.js';
import { explainEntry } from '../../terminal/denials.js';
import { matchLines } from '../../protocol/audit-filter.js';
import { findAliasTargets } from './key-names.js';
import { isLostEnd } from './lost-end.js';
import { OtherMachines } from './other-machines.js';

const POLL_MS = 200;

const POWER_FAILURE_NOTE =
  'A power failure can cause this, because the log is not flushed to the disk.\n' +
  'If the machine did not lose power or crash, someone may have cut off the log.';

const UNRESPONSIVE_NOTE = 'The daemon does not respond, so its newest lines may be missing.';

export function define(program: Command): void {
  const audit = program.add('audit', "the daemon's audit log");
  audit
    .add('tail', 'print the last lines: time, caller, action, resource, result, HSM')
    .option('-f, --follow', 'wait for new lines')
    .option('-n, --lines <n>', 'number of lines', integer(1, LIMITS.audit_tail_max_lines), 20)
    .option('--errors', 'only requests that failed, each with its message')
    .option(
      '--denied',
      'only denied requests, each with the reason and a policy statement that would allow it',
    )
    .option('--event <name>', 'only this event: Encrypt, hsm.state, …')
    .option(
      '--key <key>',
      'only the lines about this key; give all or part of its alias, ARN or id',
    )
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
  await using log = await LogFiles.open(listAuditPaths(home.audit));
  // with an anchor, the check itself reports missing files
  if (!anchor && !log.exists) throw noLog(home);
  const files = (await log.readWhole()).map(({ path, bytes }) => ({ name: basename(path), bytes }));
  const report = verifyChain(files, anchor);
  if (options.json) {
    printJson(report);
  } else {
    print(describe(report, anchor));
    if (report.break && isLostEnd(report.break, files, anchor)) print(POWER_FAILURE_NOTE);
  }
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

const noLog = ({ audit }: Home): Error =>
  new KeyspanError('KeyspanUsage', `there is no audit log in ${audit}`);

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

interface Selection extends TailOptions {
  readonly isWanted: (line: string) => boolean;
}

/**
 * Prints the last lines of the audit log. It reads the files in the home, so it works without a
 * daemon.
 */
async function tailAudit(given: TailOptions): Promise<number> {
  const home = findHome(given.home);
  if (!(await awaitAuditLog(home))) note(UNRESPONSIVE_NOTE);
  const { key, event, denied: deniedOnly, errors: errorsOnly } = given;
  const aliasTargets = key === undefined ? [] : await findAliasTargets(home, key);
  const isWanted = matchLines({ key, aliasTargets, event, deniedOnly, errorsOnly });
  const options = { ...given, isWanted };
  const { own, follower } = await readEnd(home, options);
  const others = new OtherMachines(home);
  const last = await addOthers(own, others, options);
  for (const line of last) show(line, options);
  const wanted = options.denied ? 'denied' : options.errors && 'failed';
  if (wanted && last.length === 0 && !options.json) note(`No ${wanted} request was found.`);
  if (!options.follow) return EXIT.ok;
  for (; ; await pause(POLL_MS)) {
    const added: string[] = [];
    for await (const line of follower.read()) if (isWanted(line)) added.push(line);
    const all = await addOthers(added, others, { ...options, lines: Infinity });
    for (const line of all) show(line, options);
  }
}

/** Reads backward until it has enough lines. The follower continues after the last of them. */
async function readEnd(
  home: Home,
  options: Selection,
): Promise<{ own: string[]; follower: LogFollower }> {
  const paths = listAuditPaths(home.audit);
  await using log = await LogFiles.open(paths);
  if (!log.exists) throw noLog(home);
  const own: string[] = [];
  for await (const { lines: batch } of log.read(log.size, 'backward')) {
    own.push(...batch.map(({ bytes }) => bytes.toString()).filter(options.isWanted));
    if (own.length >= options.lines) break;
  }
  const follower = new LogFollower(paths, log.toPosition(log.size));
  return { own: own.slice(0, options.lines).reverse(), follower };
}

/** Merges this machine's lines with those that the other machines have written. */
async function addOthers(
  own: string[],
  others: OtherMachines,
  options: Selection,
): Promise<string[]> {
  const found = (await others.read()).map((chunk) => {
    const lines = chunk.text.split('\n').filter(options.isWanted).slice(-options.lines);
    if (chunk.isCut && lines.length < options.lines) others.noteCut(chunk);
    return [chunk.machine, lines] as const;
  });
  return others.merge(own, found).slice(-options.lines);
}

function show(line: string, { json, denied, errors }: TailOptions): void {
  print(json ? line : formatAuditLine(line));
  if (json || !(denied || errors)) return;
  const explanation = explainEntry(parseEntry(line) ?? {}).map((text) => `  ${text}\n`);
  print(explanation.join(''));
}
