import type { DataPlane } from '../../front/hsm-users/data-plane.js';
import type { AdminServer } from '../../front/operator/admin.js';
import type { InstallationStatus } from '../../protocol/keyspan/admin.js';
import type { AwsOptions } from '../aws/services.js';

/** The services of the daemon that the console shows and acts on. */
export interface ConsoleParts extends AwsOptions {
  readonly admin: AdminServer;
  readonly dataPlane: DataPlane;
  readonly status: () => Promise<InstallationStatus>;
}
