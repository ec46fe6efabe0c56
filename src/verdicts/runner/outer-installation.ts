// A `keyspan run` inside a check or drill must not start an installation, which would take the
// calls away from that command.
import { isDeepStrictEqual } from 'node:util';
import { KeyspanError } from '../../core/errors.js';
import { readVariable } from '../../core/system/environment.js';
import { findHome, type Home } from '../../core/system/home.js';
import { readVariables } from '../../installation/client-variables.js';
import type { DaemonFile } from '../../installation/daemon-file.js';
import type { EphemeralOptions } from '../../installation/ephemeral-installation.js';
import { addSeedAndTokens, listUnmetFlags, OUTER_HOME } from '../../installation/joining.js';
import { answersForSoftHsm } from '../../installation/native/redirect-variables.js';
import { callOperator, findStatus } from '../../installation/operator-client.js';
import { findProjectFile } from '../../installation/project-settings.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';

/** Names the keyspan.config.yaml that the surrounding command has applied. */
const OUTER_PROJECT = 'KEYSPAN_OUTER_PROJECT';

/** The variables that make an inner `keyspan run` join this installation. */
export const inviteInnerRuns = (home: Home): Record<string, string> => ({
  [OUTER_HOME]: home.root,
  [OUTER_PROJECT]: findProjectFile() ?? '',
});

interface InnerOptions {
  readonly home?: string | undefined;
  readonly keepAws?: boolean | undefined;
}

/** The installation of the surrounding command. It stands in for an `EphemeralInstallation`. */
export class OuterInstallation implements AsyncDisposable {
  readonly home: Home;
  /** AWS's client is in the inherited variables, if the surrounding command has one */
  readonly clientPrefix = undefined;
  readonly library = undefined;
  hasTokens = false;
  readonly #status: InstallationStatus;
  readonly #inner: InnerOptions;

  private constructor(home: Home, status: InstallationStatus, inner: InnerOptions) {
    this.home = home;
    this.#status = status;
    this.#inner = inner;
  }

  /** @returns undefined if there is no such command, or if it has ended */
  static async find(inner: InnerOptions): Promise<OuterInstallation | undefined> {
    const root = readVariable(OUTER_HOME);
    if (root === undefined) return undefined;
    const home = findHome(root);
    const status = await findStatus(home);
    return status?.ephemeral ? new OuterInstallation(home, status, inner) : undefined;
  }

  /** whether it already has the settings of this folder's project, or its own flags instead */
  get hasProjectSettings(): boolean {
    return findProjectFile() === readVariable(OUTER_PROJECT);
  }

  get isRedirecting(): boolean {
    return answersForSoftHsm(this.#status);
  }

  /**
   * Adds the seed and the tokens.
   * @throws KeyspanError KeyspanUsage if it cannot honour another option
   */
  async start(options: EphemeralOptions, seed?: DaemonFile): Promise<void> {
    const unmet = await this.#listUnmet(options);
    if (unmet.length > 0) {
      const message =
        'This run uses the installation of the surrounding keyspan command, so it cannot apply ' +
        `${unmet.join(', ')}. Give that command the same settings.`;
      throw new KeyspanError('KeyspanUsage', message);
    }
    const additions = { ...options, ...(seed && { seed: seed.path }) };
    const adding = addSeedAndTokens(this.home, this.#status, additions);
    await (seed?.during(adding) ?? adding);
    this.hasTokens = options.token !== undefined;
  }

  async variables(): Promise<Readonly<Record<string, string>>> {
    return (await readVariables(this.home)).variables;
  }

  /** The surrounding command wakes and stops its own daemon. */
  wake(): void {}

  async [Symbol.asyncDispose](): Promise<void> {}

  async #listUnmet({ projectSettings = {}, ...options }: EphemeralOptions): Promise<string[]> {
    const { home, keepAws } = this.#inner;
    const { settings, endpoints } = this.#status;
    const applied = { ...settings, ...(await callOperator(this.home, 'StartSettings')).file };
    const isApplied = (name: string): boolean =>
      isDeepStrictEqual(JSON.parse(JSON.stringify(projectSettings[name])), applied[name]);
    return [
      ...listUnmetFlags(this.#status, options),
      ...(home !== undefined && findHome(home).root !== this.home.root ? ['--home'] : []),
      // the surrounding command has already replaced the job's own variables
      ...(keepAws && readVariable('AWS_ENDPOINT_URL') === endpoints.aws ? ['--keep-aws'] : []),
      ...Object.keys(projectSettings).filter((name) => !isApplied(name)),
    ];
  }
}
