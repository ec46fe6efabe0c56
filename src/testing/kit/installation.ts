// Which installation a kit gets: a surrounding one, that of its run, or one of its own.
import { resolve } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { readVariable } from '../../core/system/environment.js';
import { findHome } from '../../core/system/home.js';
import { findStatus } from '../../installation/operator-client.js';
import { startTimeoutMs } from '../../installation/daemon-process.js';
import type { EphemeralOptions } from '../../installation/ephemeral-installation.js';
import { findProjectFile } from '../../installation/project-settings.js';
import type { RoutingOptions } from '../../installation/service-endpoints.js';
import { findOuterRole } from '../../installation/role-variables.js';
import type { Keyspan } from '../keyspan.js';
import { joinKeyspan, startKeyspan } from '../start.js';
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
  /** a change to one of these files may change a test's result */
  readonly files: readonly string[];
}

export async function openInstallation(given: KitOptions): Promise<KitInstallation> {
  const { share, separate, perService: _, except: _except, with: _with, ...rest } = given;
  const options = { ...rest, ...(rest.seed !== undefined && { seed: resolve(rest.seed) }) };
  if (separate && findOuterRole()) {
    const message =
      '--separate cannot be used inside keyspan permissions or a command with --as, ' +
      'because the tests would run as the root of another installation.';
    throw new KeyspanError('KeyspanUsage', message);
  }
  if (!separate && readVariable('KEYSPAN_HOME')) {
    const home = findHome();
    const status = await findStatus(home);
    // tests must not kill the HSMs or move the clock of an installation that someone keeps
    if (status?.ephemeral) {
      // the surrounding command has read files of its own, but each start rewrites this record
      const files = [home.daemonRecord, ...(await listNamedFiles(options))];
      return { keyspan: await joinKeyspan(home, status, options), isJoined: true, files };
    }
  }
  const files = await listInputFiles(options);
  const start = (): Promise<Keyspan> => startKeyspan(options);
  if (separate || share === undefined) return { keyspan: await start(), isJoined: false, files };
  const run = JSON.stringify([share, options, findProjectFile()]);
  const keyspan = await shareInstallation(run, start, startTimeoutMs(options));
  return { keyspan, isJoined: false, files };
}
