// How a kit, and in rare cases an inner run, uses the installation of the command around it.
import { isDeepStrictEqual } from 'node:util';
import { KeyspanError } from '../core/errors.js';
import type { Home } from '../core/home-paths.js';
import type { InstallationStatus, SeedResult } from '../protocol/keyspan/operator.js';
import type { SeedMode } from '../protocol/seed-rule.js';
import { warnOnce } from '../terminal/warn-once.js';
import { nameFlag } from '../settings/flags.js';
import { readVariables } from './client-variables.js';
import type { DaemonFile } from './daemon-file.js';
import type { StartOptions } from './daemon-process.js';
import { answersForSoftHsm } from '../native-files/redirect-variables.js';
import { callLongRunning, callOperator } from './operator-client.js';
import { listGivenFlags } from './project-settings.js';
import { createTokens } from './softhsm/create-tokens.js';
import { parseTokens } from './softhsm/token-option.js';

export interface RunningInstallation {
  readonly home: Home;
  readonly status: InstallationStatus;
}

/** Lists the flags that ask for something other than what the installation was started with. */
export const listUnmetFlags = ({ settings }: InstallationStatus, options: StartOptions): string[] =>
  listGivenFlags(options)
    .filter(({ name, option }) => {
      // the installation watches another library than SoftHSM2
      if (name === 'softhsm' && settings?.['module'] !== options.module) return true;
      return name !== 'seed' && !isDeepStrictEqual(options[option], settings?.[name]);
    })
    .map((flag) => nameFlag(flag, options[flag.option]));

/**
 * Applies the two options that a running installation can still honour.
 * @returns what the seed has to tell, if there is one
 * @throws KeyspanError KeyspanUsage if it cannot have tokens, or the error of the seed
 */
export async function addSeedAndTokens(
  { home, status }: RunningInstallation,
  options: Pick<StartOptions, 'token'> & { readonly seed?: string | undefined },
  mode: SeedMode = 'layer',
): Promise<SeedResult | undefined> {
  const tokens = parseTokens(options);
  if (tokens.length > 0 && !status.tokens) {
    const message =
      '--token needs the softhsm profile. Add --pkcs11-profile softhsm to the surrounding ' +
      'keyspan command.';
    throw new KeyspanError('KeyspanUsage', message);
  }
  const path = options.seed;
  const result =
    path === undefined ? undefined : await callLongRunning(home, 'Seed', { path, mode });
  await createTokens(tokens, home);
  return result;
}

/** With this, a daemon reads its seed, and leaves it to `addPostponedSeed`. */
export const POSTPONE_SEED = '--postpone-seed';

/** Puts an inner installation's own seed on top of the surrounding command's. */
export async function addPostponedSeed(inner: RunningInstallation): Promise<void> {
  const seed = inner.status.settings?.['seed'] as string | undefined;
  warnOnce((await addSeedAndTokens(inner, { seed }))?.warning);
}

/** The start of the names of the snapshots that joined runs have taken. */
const SNAPSHOT_PREFIX = 'inner-run-';

/** Stands in for an `EphemeralInstallation`, and undoes its changes when it is disposed of. */
export class JoinedInstallation implements AsyncDisposable {
  readonly home: Home;
  /** AWS's client is in the inherited variables, if the outer command has one */
  readonly clientPrefix = undefined;
  readonly library = undefined;
  readonly isRedirecting: boolean;
  hasTokens = false;
  readonly #outer: RunningInstallation;
  #snapshot: string | undefined;

  constructor(outer: RunningInstallation) {
    this.#outer = outer;
    this.home = outer.home;
    this.isRedirecting = answersForSoftHsm(outer.status);
  }

  async start(options: StartOptions, seed?: DaemonFile): Promise<void> {
    const name = `${SNAPSHOT_PREFIX}${crypto.randomUUID()}`;
    const taken = await callLongRunning(this.home, 'SnapshotTake', { name }).catch(() => undefined);
    this.#snapshot = taken?.id;
    const adding = addSeedAndTokens(this.#outer, { ...options, seed: seed?.path ?? options.seed });
    warnOnce((await (seed?.during(adding) ?? adding))?.warning);
    this.hasTokens = options.token !== undefined;
  }

  async variables(): Promise<Readonly<Record<string, string>>> {
    return (await readVariables(this.home)).variables;
  }

  /** The outer command wakes its own daemon. */
  wake(): void {}

  async [Symbol.asyncDispose](): Promise<void> {
    const id = this.#snapshot;
    this.#snapshot = undefined;
    // the outer command reports a daemon that is gone
    if (id !== undefined) await this.#undo(id).catch(() => undefined);
  }

  async #undo(id: string): Promise<void> {
    const { snapshots } = await callOperator(this.home, 'SnapshotList');
    // a restore would take the keys of a run that is still going on
    const joinedRuns = snapshots.filter((snapshot) => snapshot.id.startsWith(SNAPSHOT_PREFIX));
    const isAlone = joinedRuns.every((snapshot) => snapshot.id === id);
    if (isAlone) await callLongRunning(this.home, 'SnapshotRestore', { id });
    await callOperator(this.home, 'SnapshotDelete', { id });
  }
}
