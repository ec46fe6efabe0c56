// LocalStack's initialization hooks.
import { spawn, type SpawnOptions } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import { line } from '../../core/text/printable-text.js';
import { waitForExit } from '../../installation/child.js';
import { bypassProxy } from '../../installation/proxy-bypass.js';
import {
  HOOK_STAGES,
  SET_UP_VARIABLE,
  type HookStage,
  type HookState,
} from '../../protocol/aws/hooks.js';
import { print } from '../../terminal/output.js';
import { chooseInterpreterVariables, prepareCommand } from './hook-command.js';

type Variables = Readonly<Record<string, string>>;

const ROOT = '/etc/localstack/init';
const HOOK_NAME = /\.(?:sh|py)$/;
const CREDENTIALS = { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: 'test' };
const OWN_VARIABLES = { [SET_UP_VARIABLE]: '1' };

/** A folder's own files come first. Kubernetes keeps the copies of a ConfigMap in `..data`. */
function listFiles(folder: string): string[] {
  const names = tryOr(() => readdirSync(folder), []).filter((name) => !name.startsWith('.'));
  // Docker creates a folder if the source of a mount does not exist
  if (names.length === 0 && HOOK_NAME.test(folder)) {
    print(line`Warning: the hook ${folder} is an empty folder. Check the source of its mount.`);
  }
  const paths = names.sort().map((name) => join(folder, name));
  const folders = paths.filter((path) => tryOr(() => statSync(path).isDirectory(), false));
  return [...paths.filter((path) => !folders.includes(path)), ...folders.flatMap(listFiles)];
}

async function runHook(path: string, options: SpawnOptions): ReturnType<typeof waitForExit> {
  const [program, words] = prepareCommand(path);
  const env = { ...options.env, ...chooseInterpreterVariables(path) };
  return await waitForExit(
    spawn(program, words, { ...options, env, stdio: ['ignore', 'inherit', 'inherit'] }),
  );
}

export class Hooks {
  readonly #file: string;
  readonly #completed = { BOOT: false, START: false, READY: false, SHUTDOWN: false };
  readonly #scripts: (HookState['scripts'][number] & { readonly path: string })[];
  readonly #stopping = new AbortController();
  #variables: Variables = {};
  #shutdown: Promise<unknown> | undefined;

  /**
   * @param file gets their state, for the daemon
   * @param olderFolder has more hooks for the stage READY, as before LocalStack 2
   */
  constructor(file: string, olderFolder = '/docker-entrypoint-initaws.d') {
    this.#file = file;
    this.#scripts = HOOK_STAGES.flatMap((stage) => {
      const folders = [join(ROOT, `${stage.toLowerCase()}.d`)];
      if (stage === 'READY') folders.push(olderFolder);
      return [...new Set(folders.flatMap(listFiles))].flatMap((path) => {
        if (path.endsWith('.tf')) print(line`Warning: Keyspan does not run the hook ${path}.`);
        if (!HOOK_NAME.test(path)) return [];
        return { stage, name: basename(path), state: 'UNKNOWN' as const, path };
      });
    });
  }

  /**
   * As in LocalStack, the other hooks still run after one has failed.
   * @param variables for this stage and the later ones, unless the container has its own
   * @returns false if the container is being stopped
   */
  async run(stage: HookStage, variables = this.#variables): Promise<boolean> {
    this.#variables = variables;
    const inherited = { ...process.env, ...bypassProxy(process.env) };
    const env = { ...CREDENTIALS, ...variables, ...inherited, ...OWN_VARIABLES };
    const signal = stage === 'SHUTDOWN' ? undefined : this.#stopping.signal;
    for (const script of this.#scripts.filter((one) => one.stage === stage)) {
      script.state = 'RUNNING';
      this.#save();
      const failure = await runHook(script.path, { env, signal }).then(
        ({ code }) => code !== 0 && `exit code ${code}`,
        (error: Error) => error.message,
      );
      if (signal?.aborted) return false;
      script.state = failure ? 'ERROR' : 'SUCCESSFUL';
      if (failure) print(line`Error: the hook ${script.path} failed (${failure}).`);
    }
    this.#completed[stage] = true;
    this.#save();
    return true;
  }

  /** Lists the names of the hooks whose latest run has failed. */
  listFailed(): string[] {
    return this.#scripts.filter(({ state }) => state === 'ERROR').map(({ name }) => name);
  }

  /** Runs those of the stage SHUTDOWN, and then counts all but those of BOOT as not yet run. */
  async rewind(): Promise<void> {
    await this.run('SHUTDOWN');
    Object.assign(this.#completed, { START: false, READY: false, SHUTDOWN: false });
    for (const script of this.#scripts) if (script.stage !== 'BOOT') script.state = 'UNKNOWN';
    this.#save();
  }

  /** Ends a hook that is running, and runs those of the stage SHUTDOWN. */
  async shutDown(): Promise<void> {
    this.#stopping.abort();
    await (this.#shutdown ??= this.run('SHUTDOWN'));
  }

  #save(): void {
    const scripts = this.#scripts.map(({ stage, name, state }) => ({ stage, name, state }));
    replaceAtomically(this.#file, JSON.stringify({ completed: this.#completed, scripts }));
  }
}
