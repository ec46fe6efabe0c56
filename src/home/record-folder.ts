// The folder through which a command that judges a program finds the installations inside it.
import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { tryOr } from '../core/fallback.js';
import { readVariable } from '../core/system/environment.js';
import type { ProcessIdentity } from '../core/system/process-identity.js';
import type { RecordPlan, RunRecord } from '../protocol/keyspan/record.js';

/** Lists the folders of the surrounding commands, the outermost first. */
const OUTER_RECORDS = 'KEYSPAN_OUTER_RECORDS';
const COMMAND_FILE = 'command.json';
const REGISTRATION = '.installation';

/** A check, a drill, `permissions` or a run with `--as`. */
export interface OuterCommand {
  readonly plan: RecordPlan & { readonly folder: string };
  /** that of its own installation */
  readonly home: string;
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

const readJson = (path: string): unknown =>
  tryOr(() => JSON.parse(readFileSync(path, 'utf8')) as unknown, undefined);

/** Leaves out the commands that have ended. */
export const listOuterCommands = (): OuterCommand[] =>
  (readVariable(OUTER_RECORDS)?.split(delimiter) ?? []).flatMap(
    (folder) => (readJson(join(folder, COMMAND_FILE)) as OuterCommand | undefined) ?? [],
  );

/** @returns the variable by which the processes inside the command find it */
export function announceCommand(command: OuterCommand): Record<string, string> {
  writeFileSync(join(command.plan.folder, COMMAND_FILE), JSON.stringify(command));
  const folders = [...listOuterCommands(), command].map(({ plan }) => plan.folder);
  return { [OUTER_RECORDS]: folders.join(delimiter) };
}

/** @returns a function that adds the record. Both do nothing once the command has ended */
export function register(folder: string, registration: Registration): (record: RunRecord) => void {
  // the names sort in the order of the starts
  const path = join(folder, `${Date.now()}-${randomUUID()}${REGISTRATION}`);
  const write = (content: Registration): void =>
    tryOr(() => {
      writeFileSync(`${path}.new`, JSON.stringify(content));
      renameSync(`${path}.new`, path);
    }, undefined);
  write(registration);
  return (record) => write({ ...registration, record });
}

/** @returns a function for each registration, which reads its current content */
export const listRegistrations = (folder: string): (() => Registration)[] =>
  readdirSync(folder)
    .filter((name) => name.endsWith(REGISTRATION))
    .sort()
    .map((name) => join(folder, name))
    .map((path) => () => (readJson(path) as Registration | undefined) ?? { home: path });
