import { statSync } from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import { readVariable } from '../../core/processes/environment.js';
import { findHome } from '../../home/find-home.js';
import { rememberState } from '../../installation/first-state.js';
import { Engine, type Started } from './engine.js';
import type { Handover } from './handover.js';

export interface ProjectSettings {
  readonly root: string;
  /** the engine's arguments */
  readonly words: readonly string[];
  /** the same for the projects that may share an installation */
  readonly run: string;
  readonly isWatching: boolean;
  readonly hasSeveralWorkers: boolean;
}

const listChangeTimes = (files: readonly string[]): string =>
  files.map((file) => tryOr(() => statSync(file).mtimeMs, 0)).join();

/** The installation of one vitest project, from the first run to the last rerun. */
export class ProjectInstallation {
  readonly #settings: ProjectSettings;
  #engine: Engine | undefined;
  #reruns = 0;
  /** brings back the first state, and says whether it could */
  #restore = async (): Promise<boolean> => false;

  constructor(settings: ProjectSettings) {
    this.#settings = settings;
  }

  /** @throws KeyspanError if it does not start */
  async open(): Promise<Handover> {
    const { root, words, run, isWatching, hasSeveralWorkers } = this.#settings;
    const engine = new Engine([...words, '--share', `${run} ${this.#reruns}`], root);
    const started = await engine.start();
    this.#engine = engine;
    if (isWatching) this.#restore = await prepareRestore(started);
    const { env, unset } = started.account;
    return { home: started.home, env, unset, hasSeveralWorkers };
  }

  /**
   * Removes what the last run has left, so that a rerun does not find its keys and aliases.
   * @returns the new installation, if the old one could not be restored
   */
  async reset(): Promise<Handover | undefined> {
    this.#reruns += 1;
    if (this.#engine && (await this.#restore())) return undefined;
    // the reason for a new start may be that the old engine has died
    await this.close().catch(() => undefined);
    return await this.open();
  }

  async close(): Promise<void> {
    const engine = this.#engine;
    this.#engine = undefined;
    await engine?.close();
  }
}

async function prepareRestore({ home, files }: Started): Promise<() => Promise<boolean>> {
  // other programs may have keys in the installation of a surrounding command
  if (home === readVariable('KEYSPAN_HOME')) return async () => true;
  const changeTimes = listChangeTimes(files);
  const restore = await rememberState(findHome(home));
  return async () => listChangeTimes(files) === changeTimes && (await restore());
}
