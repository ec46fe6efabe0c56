// What an inner installation takes over from the outer installation.
import { rewordError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import type { Inheritance } from '../ephemeral-installation.js';
import type { OuterCommand } from '../../home/run-state/run-folder.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { addSeedAndTokens, type RunningInstallation } from '../joining.js';
import { callLongRunning, callOperator } from '../operator-client.js';

export interface Origin {
  readonly home: Home;
  /** false if the inner installation starts empty, and gets only the seed and the tokens */
  readonly isCopied: boolean;
  readonly seed: string | undefined;
  readonly token: readonly string[] | undefined;
  /** the id of the record whose role applies */
  readonly roleRecord: string | undefined;
}

export function describeOrigin(
  home: Home,
  commands: readonly OuterCommand[],
  { isCopied }: Pick<Origin, 'isCopied'>,
): Origin {
  const withRole = commands.find(({ plan }) => plan.role);
  const { seed, tokens: token } = withRole ?? commands.at(-1) ?? {};
  return { home, isCopied, seed, token, roleRecord: withRole?.plan.id };
}

/** A copy would share the addresses of further clusters, and the files in an `s3Directory`. */
export const isCopyable = ({ clusters, settings }: InstallationStatus): boolean =>
  clusters.length === 0 && settings?.['s3Directory'] === undefined;

export const planInheritance = (origin: Origin): Inheritance => ({
  seed: origin.seed,
  token: origin.token,
  beforeStart: async (home) => {
    if (origin.isCopied) await copyOrigin(origin, home);
  },
  afterStart: (installation, hsms) => inheritFromOrigin(origin, installation, hsms),
});

/** Fills a new home, whose daemon has not started yet. */
export async function copyOrigin({ home }: Origin, { root }: Home): Promise<void> {
  await callLongRunning(home, 'HomeCopy', { to: root });
}

/** @param hsms how many HSMs the inner installation has asked for */
export async function inheritFromOrigin(
  { isCopied, seed, token = [], roleRecord }: Origin,
  inner: RunningInstallation,
  hsms?: number,
): Promise<void> {
  try {
    // a copy has its tokens, but only their seed tells the daemon their PINs
    if (!isCopied || inner.status.tokens) await addSeedAndTokens(inner, { seed, token }, 'outer');
    if (isCopied && hsms !== undefined) await resize(inner, hsms);
    if (roleRecord !== undefined) await callOperator(inner.home, 'RoleStart', { id: roleRecord });
  } catch (error) {
    const context =
      "The surrounding keyspan command's seed or role does not fit this installation.";
    throw rewordError(error, (message) => `${context} ${message}`);
  }
}

/** Adds or removes HSMs of the default cluster, if the installation has that cluster. */
export async function resize({ home, status }: RunningInstallation, wanted: number): Promise<void> {
  const hsms = (status.cluster?.hsms ?? []).toSorted((a, b) => (a.az < b.az ? -1 : 1));
  if (hsms.length === 0) return;
  for (const { id } of hsms.slice(wanted)) await callLongRunning(home, 'HsmRemove', { id });
  for (let count = hsms.length; count < wanted; count += 1) {
    await callLongRunning(home, 'HsmAdd', {});
  }
}
