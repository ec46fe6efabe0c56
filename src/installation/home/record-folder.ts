// The folder through which a command that judges a program finds the installations inside it.
import { readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { readVariable } from '../../core/system/environment.js';
import type { RecordPlan } from '../../protocol/keyspan/record.js';

/** Lists the folders of the surrounding commands, the outermost first. */
const OUTER_RECORDS = 'KEYSPAN_OUTER_RECORDS';
const COMMAND_FILE = 'command.json';

/** A check, a drill, `permissions` or a run with `--as`. */
export interface OuterCommand {
  readonly plan: RecordPlan & { readonly folder: string };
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
