import { findHome } from '../home/find-home.js';
import { environmentCredentials } from '../installation/caller.js';
import { usageError } from './cli/context.js';
import type { SharedOptions } from '../terminal/global-options.js';
import { findStatus } from '../installation/operator-client.js';
import type { Component, InstallRecord } from './layout.js';
import { findClientFolder } from '../client/remote/client-folder.js';
import { readPemFile } from '../client/remote/cluster-access.js';
import { readVariable } from '../core/processes/environment.js';
import { tryOr } from '../core/fallback.js';

export interface InstallOptions extends SharedOptions {
  readonly prefix: string;
  readonly endpoint?: string;
  readonly storeAccessKey?: boolean;
  readonly jceVersion?: string;
  /** by default all */
  readonly components?: readonly Component[];
}

/** Where `keyspan up` listens unless that port is taken. */
const USUAL_ENDPOINT = 'http://127.0.0.1:4599';

/** Finds out how the client will reach the installation that the options name. */
export async function describeInstallation(
  options: InstallOptions,
): Promise<Omit<InstallRecord, 'version' | 'files'>> {
  const key = options.storeAccessKey && { accessKey: readAccessKey() };
  const { endpoint } = options;
  if (endpoint !== undefined) {
    if (options.home !== undefined) throw usageError('Give either --home or --endpoint');
    if (!URL.canParse(endpoint) || !/^https?:/.test(endpoint))
      throw usageError('--endpoint must be an HTTP or HTTPS URL');
    const ca = endpoint.startsWith('https:') && findInstallationCa();
    return { endpoint, ...key, ...(ca && { ca }) };
  }
  const folder = findClientFolder(options.home);
  if (folder) return { endpoint: folder.tunnel, clientDir: folder.path, ...key };
  const home = findHome(options.home);
  const status = await findStatus(home);
  return { home: home.root, endpoint: status?.endpoints.aws || USUAL_ENDPOINT, ...key };
}

/** The variable may be left over from an installation that is gone. */
function findInstallationCa(): string | undefined {
  const path = readVariable('KEYSPAN_CA');
  return path && tryOr(() => readPemFile(path), undefined);
}

function readAccessKey(): NonNullable<InstallRecord['accessKey']> {
  const { sessionToken, ...key } = environmentCredentials('--store-access-key');
  if (sessionToken) throw usageError('--store-access-key takes no temporary credentials');
  return key;
}
