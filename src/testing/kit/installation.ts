// Which installation a kit gets: a surrounding one, that of its run, or one of its own.
import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { readVariable } from '../../core/processes/environment.js';
import { findHome } from '../../home/find-home.js';
import { noteGap } from '../../home/run-state/run-folder.js';
import { findEphemeral, planNesting } from '../../installation/nested-runs/nesting.js';
import { startTimeoutMs } from '../../installation/daemon-process.js';
import type { EphemeralOptions } from '../../installation/ephemeral-installation.js';
import { findProjectFile } from '../../installation/project-settings.js';
import { requirePerService } from '../../installation/routing/client-routing.js';
import type { RoutingOptions } from '../../installation/routing/service-endpoints.js';
import {
  readOuterCommands,
  type OuterCommands,
} from '../../installation/nested-runs/outer-commands.js';
import type { Keyspan } from '../keyspan.js';
import { hasTokens } from '../seed-content.js';
import { connectWithSeed, joinKeyspan, startNested } from '../start.js';
import { listInputFiles, listNamedFiles } from './input-files.js';
import { shareInstallation } from './sharing.js';

export interface KitOptions extends EphemeralOptions, RoutingOptions {
  /** identifies the run whose workers share an installation */
  readonly share?: string;
  readonly separate?: boolean;
}

export interface KitInstallation {
  readonly keyspan: Keyspan;
  /** whether it is that of a surrounding command, whose variables this process has inherited */
  readonly isJoined: boolean;
  /** whether no other worker uses it */
  readonly isSeparate?: boolean;
  /** a change to one of these files may change a test's result */
  readonly files: readonly string[];
}

export async function openInstallation(given: KitOptions): Promise<KitInstallation> {
  requirePerService(given);
  const { perService: _, except: _except, with: _with, keepAws: _keepAws, ...others } = given;
  const { share, separate, ...rest } = others;
  const options = { ...rest, ...(rest.seed !== undefined && { seed: resolve(rest.seed) }) };
  const outerCommands = readOuterCommands();
  const run = JSON.stringify([share ?? randomUUID(), options, findProjectFile()]);
  const joined = separate ? undefined : await join(options, outerCommands);
  if (joined) {
    const gap = { kind: 'shared-installation', subject: joined.home, count: 1 } as const;
    noteGap(outerCommands.recording, gap, joined.home + run);
    // the surrounding command has read files of its own, but each start rewrites this record
    const files = [findHome(joined.home).daemonRecord, ...(await listNamedFiles(options))];
    return { keyspan: joined, isJoined: true, files };
  }
  const files = await listInputFiles(options);
  const start = (): Promise<Keyspan> =>
    startNested(options, separate ? 'separate' : 'kit', outerCommands);
  if (separate || share === undefined)
    return { keyspan: await start(), isJoined: false, isSeparate: true, files };
  const keyspan = await shareInstallation(run, start, startTimeoutMs(options));
  return { keyspan, isJoined: false, files };
}

/** @returns undefined if there is no surrounding installation, or if the kit needs its own */
async function join(
  options: EphemeralOptions,
  outerCommands: OuterCommands,
): Promise<Keyspan | undefined> {
  if (outerCommands.recording.length === 0) {
    const outer = await findEphemeral(readVariable('KEYSPAN_HOME'));
    return outer && (await joinKeyspan(outer, options));
  }
  const profile = (await hasTokens(options.seed)) && { pkcs11Profile: 'softhsm' };
  const nesting = await planNesting({ ...profile, ...options }, outerCommands, { kind: 'kit' });
  if (!nesting.joins) return undefined;
  return await connectWithSeed(nesting.joins, nesting.options);
}
