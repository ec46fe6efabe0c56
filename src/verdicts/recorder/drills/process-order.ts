// Numbers the processes of a run, whose ids differ from run to run.
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { tryOr } from '../../../core/fallback.js';
import type { ApplicationCall } from '../../../core/faults/application-faults.js';
import { createExclusively } from '../../../core/files/exclusive-file.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { startTime } from '../../../core/processes/process-identity.js';
import type { Subject } from '../../../protocol/keyspan/drill/drill-sites.js';
import { toSubjectId } from './subject-id.js';

export type Caller = Pick<ApplicationCall, 'program' | 'programName' | 'otherNames'>;

/** A name with several digits, or that of a temporary file, may be another one in the next run. */
const SCRIPT = /^(?!tmp)[a-z_][a-z_.-]{0,40}\d?\.(?:[cm]?[jt]s|py|rb|pl|php|sh|jar|java)$/i;
const INSTALLED_SCRIPT = /\/\.?bin\/[a-z_-]{1,40}$/i;

/** Arguments may be secrets, so only their digest and a script's name leave this file. */
function readArguments({ program }: Caller): string[] {
  if (typeof program !== 'number') return [];
  const commandLine = tryOr(() => readFileSync(`/proc/${program}/cmdline`, 'utf8'), '');
  return commandLine.split('\0').slice(1);
}

/** Linux's ids of processes are below this. They order those that start within one clock tick. */
const PID_LIMIT = 2 ** 22;

function rankStart({ program }: Caller): number | undefined {
  if (typeof program !== 'number') return undefined;
  const started = Number(startTime(program)) * PID_LIMIT + program;
  return Number.isSafeInteger(started) ? started : undefined;
}

function nameProcess(programName: string, args: readonly string[]): string {
  const path = args.find((word) => !word.startsWith('-')) ?? '';
  const isScript = SCRIPT.test(basename(path)) || INSTALLED_SCRIPT.test(path);
  const name = isScript ? `${programName} ${basename(path)}` : programName;
  return name.slice(0, LIMITS.drill_name_chars_max);
}

interface Description {
  readonly args: readonly string[];
  readonly started: number | undefined;
}

export class ProcessOrder {
  readonly #folder: string | undefined;
  readonly #known = new Map<string, Subject>();
  readonly #descriptions = new BoundedMap<Description>(LIMITS.drill_sites_max);
  readonly #lastNumbers = new Map<string, number>();

  /** @param folder shared by the run's installations, so that no two of them use one number */
  constructor(folder: string | undefined) {
    this.#folder = folder;
  }

  /** Reads what Linux says about a process, which it does only while the process exists. */
  describe(caller: Caller): Description {
    return this.#descriptions.getOrInsertComputed(
      `${caller.program} ${caller.programName}`,
      () => ({
        args: readArguments(caller),
        started: rankStart(caller),
      }),
    );
  }

  /** @returns undefined if the process is unknown, or one too many */
  identify(caller: Caller): Subject | undefined {
    const { program, programName = 'unknown' } = caller;
    if (program === undefined) return undefined;
    const key = `${program} ${programName}`;
    const known = this.#known.get(key);
    if (known || this.#known.size >= LIMITS.drill_sites_max) return known;

    const { args, started } = this.describe(caller);
    const name = nameProcess(programName, args);
    // processes that start together may come in any order, but often differ in their arguments
    const command = JSON.stringify([name, ...args]);
    const id = toSubjectId(`${command} ${this.#takeNumber(command)}`);
    const process = { id, name, order: this.#takeNumber(name), started };
    this.#known.set(key, process);
    return process;
  }

  #takeNumber(kind: string): number {
    let number = (this.#lastNumbers.get(kind) ?? 0) + 1;
    while (!this.#claim(`process-${toSubjectId(kind)}-${number}`)) number += 1;
    this.#lastNumbers.set(kind, number);
    return number;
  }

  #claim(name: string): boolean {
    const folder = this.#folder;
    if (folder === undefined) return true;
    return tryOr(() => createExclusively(join(folder, name), '', { flush: false }), true);
  }
}
