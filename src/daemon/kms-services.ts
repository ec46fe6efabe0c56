import { Kms, type KmsDependencies } from '../kms/kms.js';
import type { KmsSettings } from '../kms/requests/request.js';
import { readAttestationRoots } from './attestation-roots.js';
import { AwsEndpoint, type AwsOptions } from './aws.js';
import { Callers, type CallersOptions } from './callers.js';
import { Completions } from './completions.js';

/** The functions that close the services, called in reverse order. */
type Cleanup = (() => PromiseLike<void> | void)[];

/** The services offered on a cluster's ENIs. */
export interface ClientServices {
  readonly kms: Kms;
  readonly callers: Callers;
  readonly completions: Completions;
}

export interface KmsServices extends ClientServices {
  readonly aws: AwsEndpoint;
}

/**
 * Opens KMS and the AWS endpoint.
 * @throws the same errors as AwsEndpoint.open
 */
export async function openKmsServices(
  options: Omit<AwsOptions, 'kms' | 'callers'> &
    Omit<CallersOptions, 'real'> &
    Pick<KmsDependencies, 'vaults' | 'keyStores' | 'jobs' | 'step' | 'grantDelayMs'> & {
      readonly kms: KmsSettings;
      readonly attestationRoots: string;
    },
  cleanup: Cleanup,
): Promise<KmsServices> {
  const { clock, kms: settings, attestationRoots: path, ...others } = options;
  // read it once now, so that an unreadable file fails startup
  readAttestationRoots(path);
  const attestationRoots = (): ReturnType<typeof readAttestationRoots> =>
    readAttestationRoots(path);
  const callers = await Callers.open({ ...options, real: () => clock.real() });
  cleanup.push(() => callers[Symbol.asyncDispose]());
  const identities = callers.directory;
  const kms = await Kms.open({ ...others, clock, settings, identities, attestationRoots });
  cleanup.push(() => kms[Symbol.asyncDispose]());
  const completions = await Completions.open(options);
  cleanup.push(() => completions[Symbol.asyncDispose]());
  const aws = await AwsEndpoint.open({ ...options, callers, kms });
  cleanup.push(() => aws[Symbol.asyncDispose]());
  return { kms, callers, completions, aws };
}
