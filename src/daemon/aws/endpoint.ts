import { hostname } from 'node:os';
import { isKeyspanError } from '../../core/errors.js';
import { isDefaultHome } from '../../core/home-paths.js';
import { isWildcardAddress, isLoopback, originAt } from '../../core/network/server.js';
import { resolveAddress } from '../../core/network/resolve-address.js';
import { sh } from '../../core/text/shell-words.js';
import { AwsServer, type AwsServerOptions } from '../../aws/endpoint/server.js';
import { KNOWN_ACCESS_KEY } from '../../auth/callers/access-keys.js';
import { UNKNOWN_USERS_NOTICE } from '../../auth/known-secret.js';
import { objectToAwsEndpoint } from '../../auth/remote-access.js';
import { int, object, oneOf } from '../../protocol/schema.js';
import { DEFAULT_AWS_PORT } from '../../settings/settings.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import { listenOnConfiguredPort } from '../configured-port.js';
import { describeEndpoint, type DaemonContext, type Endpoint } from '../context.js';
import { offerModules } from '../pkcs11/module-downloads.js';
import { newServerIdentity } from '../server-certificates.js';
import { followHooks } from '../../verdicts/recorder/hooks.js';
import { createAwsServices, type AwsOptions } from './services.js';
import type { Enis } from '../enis/enis.js';

/**
 * Opens the installation's AWS endpoint, with all its services.
 * @throws KeyspanError KeyspanConfig when the configured port is unavailable
 */
export async function openAwsEndpoint(options: AwsOptions, enis: Enis): Promise<AwsServer> {
  const isReady = (): boolean => options.hsms.clusters.own?.isServing !== false;
  const server = createAwsServer(options, enis, { ...createAwsServices(options), isReady });
  if (options.isUnlisted) options.cleanup.use(server);
  else await listenForAws(server, { ...options, isNewCopy: options.hsms.isNewCopy });
  return server;
}

type EndpointOptions = DaemonContext &
  Pick<AwsOptions, 'callers'> & { readonly isNewCopy?: boolean };

export function createAwsServer(
  options: EndpointOptions,
  { tunnel, findTrustAnchor }: Enis,
  { isReady, ...services }: Pick<AwsServerOptions, 'services' | 'isReady' | 'forward'>,
): AwsServer {
  const { config, callers, secrets, state, clock, events, faults, log, version } = options;
  return new AwsServer({
    ...services,
    ...(config.hookState !== undefined && followHooks(config.hookState)),
    seeded: options.seeding?.signal,
    keys: callers.keys,
    localUsers: callers.localUsers,
    trustServiceHeader: config.trustServiceHeader,
    vpcEndpoint: callers.vpcEndpoint,
    publicDirectory: config.home.public,
    tunnel,
    findTrustAnchor,
    findDownload: offerModules({ config, log }),
    isReady: () => state() === 'READY' && !options.store.disk?.isStuck && isReady(),
    identity: () => newServerIdentity(config, secrets),
    clock,
    events,
    faults,
    log,
    version,
  });
}

/** @throws KeyspanError KeyspanConfig when the configured port is unavailable */
export async function listenForAws(server: AwsServer, options: EndpointOptions): Promise<void> {
  const { config, callers, log } = options;
  if (callers.acceptsAny) {
    log.warn(
      'auth is any: anyone who can reach the AWS endpoint can act as the root of any account',
    );
  }
  const reach = await decideReach(options);
  const listenOn = (wanted: number): Promise<string> => server.listen(wanted, reach.address);
  const aws = await (config.port === undefined
    ? listenOnAnyPort(listenOn, options)
    : listenOnConfiguredPort(options, 'port', listenOn));
  options.cleanup.use(server);
  const urls = { aws, ...describeRemoteAccess(reach, aws), ...describeLocalAccess(options) };
  const at = { host: reach.address ?? '127.0.0.1', port: Number(new URL(aws).port || 80) };
  const listening = (['aws', 'tunnel'] as const).map((listener) => ({ listener, ...at }));
  options.endpoints.push(describeEndpoint(server, urls, listening));
}

/** Who can reach the endpoint: always this machine, and other machines through `address`. */
interface Reach {
  readonly address?: string;
  readonly notice?: string;
}

async function decideReach({ config, callers, log }: EndpointOptions): Promise<Reach> {
  const { bind } = config;
  const address = await resolveAddress(bind);
  if (isLoopback(address)) return { address };
  const notice = objectToAwsEndpoint(config, callers.rootAccessKey().secretAccessKey);
  if (notice !== undefined) {
    log.warn({ bind }, notice);
    return { notice };
  }
  log.warn({ bind }, 'the AWS endpoint is reachable from other machines');
  return { address };
}

function describeRemoteAccess({ address, notice }: Reach, url: string): Endpoint['urls'] {
  if (notice !== undefined) return { awsNotice: notice };
  if (address === undefined || isLoopback(address)) return {};
  const host = isWildcardAddress(address) ? hostname() : address;
  return { awsRemote: originAt('http', host, Number(new URL(url).port)) };
}

function describeLocalAccess({ callers }: EndpointOptions): Endpoint['urls'] {
  const isKnown = callers.rootAccessKey().secretAccessKey === KNOWN_ACCESS_KEY.secretAccessKey;
  return isKnown && callers.localUsers === 'unknown' ? { localNotice: UNKNOWN_USERS_NOTICE } : {};
}

const portSchema = object({ v: oneOf(1), port: int({ min: 1, max: 65_535 }) });

/**
 * Listens on the saved or default port, or on any free one if that is taken, so that several
 * installations can run side by side. The new port is saved, and `keyspan env` prints it.
 */
async function listenOnAnyPort(
  listenOn: (port: number) => Promise<string>,
  options: EndpointOptions,
): Promise<string> {
  const { store, log, warnings } = options;
  const kept = await store.get(KEYSPACE.awsPort);
  const port = kept ? decodeValue(kept.value, portSchema).port : DEFAULT_AWS_PORT;
  try {
    return await listenOn(port);
  } catch (error) {
    if (!isKeyspanError(error, 'KeyspanConfig')) throw error;
    log.warn({ port }, 'the port is in use; the AWS endpoint listens on another one instead');
  }
  const url = await listenOn(0);
  const moved = Number(new URL(url).port);
  const value = encodeValue(1, { port: moved });
  await store.commit({ compares: [], writes: [{ op: 'put', key: KEYSPACE.awsPort, value }] });
  if (hasUsualPort(options)) {
    warnings.push(
      `Warning: port ${port} is in use, so the AWS endpoint listens on ${moved} from now on. ` +
        `To use ${port} anyway, free it and run: ${sh`keyspan restart --port ${String(port)}`}`,
    );
  }
  return url;
}

/**
 * Whether clients may rely on the port that was tried. Further homes and copies, such as those of
 * parallel workers, are expected to get another one at their first start.
 */
function hasUsualPort({ config, isRestarted, isNewCopy }: EndpointOptions): boolean {
  if (config.ephemeral || isNewCopy) return false;
  return isRestarted || isDefaultHome(config.home);
}
