import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { recoverFrom } from '../core/fallback.js';
import { readVariable } from '../core/processes/environment.js';
import { findHome } from '../home/find-home.js';
import { listKnownHomes } from '../core/known-homes.js';
import {
  ADDRESS_FILE,
  parseAddressFile,
  isPrivate,
  NO_ADDRESSES,
  type HsmAddress,
  type HsmAddresses,
} from '../protocol/keyspan/hsm-addresses.js';
import { downloadAddresses } from './remote/public-files.js';
import { isFreshCopy } from '../home/home-processes.js';

/** Where to look up the addresses of HSMs. */
export interface AddressSources {
  /** the home directory of the local installation; by default `KEYSPAN_HOME` or `~/.keyspan` */
  readonly home?: string | undefined;
  /**
   * the AWS endpoint at which to look up a cluster that is not in the local installation. The
   * default is `AWS_ENDPOINT_URL_CLOUDHSM_V2` or `AWS_ENDPOINT_URL`
   */
  readonly awsEndpoint?: string | undefined;
  /** an additional CA to trust if `awsEndpoint` uses HTTPS, in PEM or DER */
  readonly ca?: string | Uint8Array | undefined;
}

/** An installation's addresses. */
export interface KnownAddresses extends HsmAddresses {
  /** the host through which this machine reaches the installation */
  readonly via: string;
}

/**
 * Reads the addresses of the first installation that has an answer.
 * @throws KeyspanError KeyspanConnection if the AWS endpoint does not respond
 */
export async function readAddresses(
  sources: AddressSources,
  hasAnswer: (addresses: HsmAddresses) => boolean,
): Promise<KnownAddresses | undefined> {
  const local = await readFromHome(sources.home);
  if (hasAnswer(local)) return { ...local, via: '127.0.0.1' };
  const endpoint =
    sources.awsEndpoint ??
    readVariable('AWS_ENDPOINT_URL_CLOUDHSM_V2') ??
    readVariable('AWS_ENDPOINT_URL');
  if (endpoint === undefined || !URL.canParse(endpoint)) return undefined;
  const remote = await downloadAddresses(endpoint, sources.ca);
  return hasAnswer(remote) ? { ...remote, via: new URL(endpoint).hostname } : undefined;
}

/**
 * Checks addresses that are about to be dialled against all of this user's installations, because
 * a test's own installation is easily not the one that the environment names.
 * @throws KeyspanError KeyspanUsage if one of them is an HSM's private address there
 */
export async function requireNoneIsPrivate(addresses: readonly string[]): Promise<void> {
  if (addresses.length === 0) return;
  const homes = await Promise.all(
    listKnownHomes().map(async (home) => ({ home, hsms: (await readFromHome(home)).hsms })),
  );
  // the private address of a copy's HSM is the one on which the original's listens
  const isListening = ({ id, eniIp }: HsmAddress): boolean =>
    homes.some(({ hsms }) => hsms.some((one) => one.id === id && one.host === eniIp));
  for (const { home, hsms } of homes) {
    const hsm = hsms
      .filter(isPrivate)
      .find((one) => addresses.includes(one.eniIp) && !isListening(one));
    if (!hsm) continue;
    const message =
      `${hsm.eniIp} is the private address of an HSM in another installation, ${home}. Name that ` +
      'with --home or KEYSPAN_HOME (home in the client library).';
    throw new KeyspanError('KeyspanUsage', message);
  }
}

async function readFromHome(option: string | undefined): Promise<HsmAddresses> {
  // a user in a container may have no home directory
  const home = recoverFrom('KeyspanConfig', () => findHome(option), undefined);
  // until a copy has been started, its file has the original's addresses
  if (!home || isFreshCopy(home)) return NO_ADDRESSES;
  return parseAddressFile(await readFile(join(home.public, ADDRESS_FILE), 'utf8').catch(() => ''));
}
