// The folder through which a command that judges a program shares state with the processes inside
// it. Only this module knows its files (src/installation/nested-runs/DESIGN.md, "State").
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import { readVariable } from '../../core/processes/environment.js';
import {
  findRunning,
  ownIdentity,
  type ProcessIdentity,
} from '../../core/processes/process-identity.js';
import type { Gap, RecordPlan, RunRecord } from '../../protocol/keyspan/record.js';
import { reportLoss, shortDigest } from './loss-alarm.js';

/** Lists the folders of the commands that judge this process, the outermost first. */
const OUTER_RECORDS = 'KEYSPAN_OUTER_RECORDS';

const COMMAND_FILE = 'command.json';
const JOINED_FILE = 'joined.json';
const UP_FILE = 'up.json';
const REPLACEMENT_FILE = 'replacement.json';
const STARTER_FILE = 'starter.json';
const REPLACEMENT_HOME = 'up';
const REGISTRATION = '.installation';
const GAP = '.gap';

/** A check, a drill, `permissions` or a run with `--as`. */
export interface OuterCommand {
  readonly plan: RecordPlan & { readonly folder: string };
  /** that of its own installation */
  readonly home: string;
  /** the keyspan.yaml that `up` would read without this command */
  readonly userConfig?: string | undefined;
  /** whether KEYSPAN_PASSPHRASE protects its installation */
  readonly hasPassphrase?: boolean;
  /** its `--seed` and `--token`, which inner installations may get too */
  readonly seed?: string | undefined;
  readonly tokens?: readonly string[] | undefined;
}

/** An installation that the command has used. */
export interface Registration {
  readonly home: string;
  /** absent if it could not be asked to keep a record */
  readonly daemon?: ProcessIdentity;
  /** whether the command has started it */
  readonly isInner?: boolean;
  /** added when it stops */
  readonly record?: RunRecord;
}

const listOuterFolders = (): string[] => readVariable(OUTER_RECORDS)?.split(delimiter) ?? [];

const readJson = (path: string): unknown =>
  tryOr(() => JSON.parse(readFileSync(path, 'utf8')) as unknown, undefined);

const readCommand = (folder: string): OuterCommand | undefined =>
  readJson(join(folder, COMMAND_FILE)) as OuterCommand | undefined;

/** Lists the outermost first. It leaves out those that have ended, or that it cannot read. */
export const listOuterCommands = (): OuterCommand[] =>
  listOuterFolders().flatMap((folder) => readCommand(folder) ?? []);

/** @returns the variable by which the processes inside the command find it */
export function announceCommand(command: OuterCommand): Record<string, string> {
  writeFileSync(join(command.plan.folder, COMMAND_FILE), JSON.stringify(command));
  return { [OUTER_RECORDS]: [...listOuterFolders(), command.plan.folder].join(delimiter) };
}

/** Tells the commands whose folders this process cannot read that they miss an installation. */
export function reportUnreadableFolders(): void {
  for (const folder of listOuterFolders()) if (!readCommand(folder)) reportLoss(folder);
}

function write(folder: string, name: string, content: object): void {
  try {
    replaceAtomically(join(folder, name), JSON.stringify(content), { hasOtherWriters: true });
  } catch {
    reportLoss(folder);
  }
}

/** @returns a function that adds the record. Both do nothing once the command has ended */
export function register(folder: string, registration: Registration): (record: RunRecord) => void {
  // the names sort in the order of the starts
  const name = `${Date.now()}-${randomUUID()}${REGISTRATION}`;
  write(folder, name, registration);
  return (record) => write(folder, name, { ...registration, record });
}

/** @param id gaps with the same one count once */
export function noteGap(commands: readonly OuterCommand[], gap: Gap, id = gap.subject): void {
  for (const { plan } of commands) write(plan.folder, `${shortDigest(gap.kind + id)}${GAP}`, gap);
}

const list = (folder: string, suffix: string): string[] =>
  tryOr(() => readdirSync(folder), [])
    .filter((name) => name.endsWith(suffix))
    .sort()
    .map((name) => join(folder, name));

/** @returns their paths */
export const listRegistrations = (folder: string): string[] => list(folder, REGISTRATION);

export const readRegistration = (path: string): Registration =>
  (readJson(path) as Registration | undefined) ?? { home: path };

export const LOST_RUN: Gap = { kind: 'lost-run', subject: '', count: 1 };

export const listGaps = (folder: string): Gap[] =>
  list(folder, GAP).map((path) => (readJson(path) as Gap | undefined) ?? LOST_RUN);

/** Whether a kit or an inner run has used the command's installation as its own. */
export const wasJoined = (folder: string): boolean => existsSync(join(folder, JOINED_FILE));

export const noteJoined = (folder: string): void => write(folder, JOINED_FILE, {});

/**
 * The state of the command's installation according to the script's `up` and `down`. In fact the
 * installation runs until the command ends.
 */
export type UpState = 'unused' | 'detached' | 'foreground' | 'stopped' | 'deleted';

export function readUpState(folder: string): UpState {
  const saved = readJson(join(folder, UP_FILE)) as { state: UpState } | undefined;
  return saved?.state ?? 'unused';
}

export const noteUpState = (folder: string, state: UpState): void =>
  write(folder, UP_FILE, { state });

/** What is known about the installation that a script's `up` has put in the command's place. */
export interface Replacement {
  /** the root of the command's home */
  readonly replaces: string;
  /** the options of `up` that the command's installation lacks, in words */
  readonly options: string;
  /** how many of the requests to that installation were right to go there */
  readonly earlierRequests: number;
}

/** The root of the replacement's home, whether or not it exists. */
export const locateReplacement = (folder: string): string => join(folder, REPLACEMENT_HOME);

export const readReplacement = (folder: string): Replacement | undefined =>
  readJson(join(folder, REPLACEMENT_FILE)) as Replacement | undefined;

/** @throws a file's error, because `up` cannot go on if the script would not find its home */
export function noteReplacement(folder: string, replacement: Replacement): void {
  writeFileSync(join(folder, REPLACEMENT_FILE), JSON.stringify(replacement));
}

/** @returns undefined unless an `up` has replaced the home at `root` */
export function findReplacementRoot(root: string): string | undefined {
  const folder = listOuterFolders().find((path) => readReplacement(path)?.replaces === root);
  return folder === undefined ? undefined : locateReplacement(folder);
}

export const isReplacementRoot = (root: string): boolean =>
  listOuterFolders().some((folder) => locateReplacement(folder) === root);

/** Whether a script's `up` gets this home in place of its own. */
export const isOuterRoot = (root: string): boolean =>
  isReplacementRoot(root) || listOuterCommands().some(({ home }) => home === root);

/** Makes the script's other commands wait until this process has started the replacement. */
export function noteStartBegun(folder: string): void {
  writeFileSync(join(folder, STARTER_FILE), JSON.stringify({ v: 1, ...ownIdentity() }));
}

export function noteStartFinished(folder: string): void {
  rmSync(join(folder, STARTER_FILE), { force: true });
}

/** Whether the home at `root` is a replacement that another process is still starting. */
export function isBeingStarted(root: string): boolean {
  const folder = listOuterFolders().find((path) => locateReplacement(path) === root);
  if (folder === undefined) return false;
  const starter = findRunning(join(folder, STARTER_FILE));
  return starter !== undefined && starter.pid !== process.pid;
}
