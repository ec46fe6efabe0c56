import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import type { Events } from '../audit/events.js';
import type { ClusterView } from '../cluster/records/description.js';
import { toClusterView } from '../cluster/clusters.js';
import type { BackupRequests } from '../cluster/control-plane/backup-requests.js';
import type { Secrets } from '../cluster/records/secrets.js';
import type { ControlPlane } from '../cluster/control-plane/control-plane.js';
import type { Clock } from '../core/clock.js';
import { isKeyspanError } from '../core/errors.js';
import type { Home } from '../core/system/home.js';
import type { Logger } from '../core/system/log.js';
import { isWildcardAddress, isLoopback, originAt } from '../core/system/server.js';
import type { Kms } from '../kms/kms.js';
import { operationsAt } from '../front/aws/audited-operations.js';
import { AwsServer } from '../front/aws/server.js';
import type { AwsOperations, AwsQueryService, AwsService } from '../front/aws/service.js';
import { int, object, oneOf } from '../protocol/schema.js';
import { isSilent } from '../protocol/aws/kms.js';
import { isSlow } from '../protocol/aws/slow-requests.js';
import { KEYSPACE } from '../store/keyspace.js';
import type { Store } from '../store/store.js';
import { decodeValue, encodeValue } from '../store/value.js';
import type { InstallationStatus } from '../protocol/keyspan/admin.js';
import { KNOWN_ACCESS_KEY, type AccessKeyPair } from '../iam/callers/access-keys.js';
import type { Callers } from './callers.js';
import { newServerIdentity, type ServerNames } from './tls.js';

/** The default port. Another installation may already be using it. */
const DEFAULT_PORT = 4_599;

export interface AwsOptions extends ServerNames {
  readonly home: Home;
  readonly store: Store;
  readonly callers: Callers;
  readonly control: ControlPlane;
  readonly backups: BackupRequests;
  readonly kms: Kms;
  readonly clock: Clock;
  readonly events: Events;
  readonly log: Logger;
  readonly secrets: Pick<Secrets, 'authority'>;
  /** whether startup has finished, including the seed, and an HSM is active */
  readonly isReady: () => boolean;
  /** if undefined, the default port, or any free port if that is taken */
  readonly port?: number | undefined;
  /** see AwsServerOptions */
  readonly trustServiceHeader: boolean;
}

/** The installation's AWS endpoint, with all its services. */
export class AwsEndpoint implements AsyncDisposable {
  readonly endpoints: AwsEndpoints;
  readonly #callers: Callers;
  readonly #server: AwsServer;

  private constructor(parts: { endpoints: AwsEndpoints; callers: Callers; server: AwsServer }) {
    this.endpoints = parts.endpoints;
    this.#callers = parts.callers;
    this.#server = parts.server;
  }

  /** @throws KeyspanError KeyspanConfig when the configured port is unavailable */
  static async open(options: AwsOptions): Promise<AwsEndpoint> {
    const { store, callers, home, clock, events, log, port, trustServiceHeader } = options;
    if (callers.acceptsAny) {
      log.warn(
        'auth is any: anyone who can reach the AWS endpoint can act as the root of any account',
      );
    }
    const server = new AwsServer({
      services: [createKmsService(options.kms), createCloudHsmService(options)],
      queryServices: [createStsService(options), createIamService(options)],
      keys: callers.keys,
      trustServiceHeader,
      publicDirectory: home.public,
      isReady: options.isReady,
      identity: () => newServerIdentity(options, options.secrets),
      clock,
      events,
      log,
    });
    const reach = await decideReach(options);
    const listenOn = (wanted: number): Promise<string> => server.listen(wanted, reach.address);
    const listenAnywhere = (): Promise<string> => listenOnAnyPort(listenOn, store, log);
    const aws = port === undefined ? await listenAnywhere() : await listenOn(port);
    return new AwsEndpoint({
      endpoints: { aws, ...describeRemoteAccess(reach, aws) },
      callers,
      server,
    });
  }

  /** requests in progress */
  get inflight(): number {
    return this.#server.inflight;
  }

  rootAccessKey(): AccessKeyPair {
    return this.#callers.rootAccessKey();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server[Symbol.asyncDispose]();
  }
}

type AwsEndpoints = Pick<InstallationStatus['endpoints'], 'aws' | 'awsRemote' | 'awsNotice'>;

/** Who can reach the endpoint: always this machine, and other machines through `address`. */
interface Reach {
  readonly address?: string;
  readonly notice?: string;
}

/**
 * Decides whether the AWS endpoint listens on `bind`. It is not exposed to other machines while the
 * root has the well-known default access key. The HSMs and the XKS proxy have separate credentials
 * and listen on `bind` regardless.
 */
async function decideReach({ bind, callers, log }: AwsOptions): Promise<Reach> {
  const address = isIP(bind) === 0 ? await resolveAddress(bind) : bind;
  if (isLoopback(address)) return { address };
  const { secretAccessKey } = callers.rootAccessKey();
  if (secretAccessKey === KNOWN_ACCESS_KEY.secretAccessKey && !callers.acceptsAny) {
    log.warn({ bind }, NOTICE);
    return { notice: NOTICE };
  }
  log.warn({ bind }, 'the AWS endpoint is reachable from other machines');
  return { address };
}

const NOTICE =
  'Other machines cannot reach the AWS endpoint, because it uses the well-known default ' +
  'access key: set accessKeyId and secretAccessKey, or start with --auth any.';

/**
 * Resolves a host name. An unknown name is returned as it is, so that listening on it fails with a
 * clear message.
 */
const resolveAddress = async (name: string): Promise<string> =>
  await lookup(name).then(
    ({ address }) => address,
    () => name,
  );

function describeRemoteAccess({ address, notice }: Reach, url: string): Partial<AwsEndpoints> {
  if (notice !== undefined) return { awsNotice: notice };
  if (address === undefined || isLoopback(address)) return {};
  const host = isWildcardAddress(address) ? hostname() : address;
  return { awsRemote: originAt('http', host, Number(new URL(url).port)) };
}

const portSchema = object({ v: oneOf(1), port: int({ min: 1, max: 65_535 }) });

/**
 * Listens on the saved or default port, or on any free one if that is taken, so that several
 * installations can run side by side. The new port is saved, and `keyspan env` prints it.
 */
async function listenOnAnyPort(
  listenOn: (port: number) => Promise<string>,
  store: Store,
  log: Logger,
): Promise<string> {
  const kept = await store.get(KEYSPACE.awsPort);
  const port = kept ? decodeValue(kept.value, portSchema).port : DEFAULT_PORT;
  try {
    return await listenOn(port);
  } catch (error) {
    if (!isKeyspanError(error, 'KeyspanConfig')) throw error;
    log.warn({ port }, 'the port is in use; the AWS endpoint listens on another one instead');
  }
  const url = await listenOn(0);
  const value = encodeValue(1, { port: Number(new URL(url).port) });
  await store.commit({ compares: [], writes: [{ op: 'put', key: KEYSPACE.awsPort, value }] });
  return url;
}

function createKmsService(kms: Kms): AwsService {
  const operations = operationsAt('aws', kms);
  return {
    target: 'TrentService',
    signingName: 'kms',
    keepsDeadlines: true,
    isSilent,
    isSlow,
    load: () => operations,
  };
}

function createCloudHsmService({
  store,
  callers,
  control,
  backups,
  clock,
  events,
  log,
}: AwsOptions): AwsService {
  const open = async (): Promise<AwsOperations> => {
    const [{ cloudHsmService }, { ResourceTags }] = await Promise.all([
      import('../front/cloudhsm/cloudhsm.js'),
      import('../cluster/records/resource-tags.js'),
    ]);
    const clusters = (): ClusterView[] =>
      control.present().map((cluster) => toClusterView(cluster));
    const simulated = (): number => clock.simulated();
    const tags = new ResourceTags(store);
    const identities = callers.directory;
    const parts = { clusters, control, backups, simulated, tags, identities };
    return cloudHsmService({ ...parts, events, log });
  };
  return { target: 'BaldrApiService', signingName: 'cloudhsm', load: once(open) };
}

function createStsService({ callers, clock, events, log }: AwsOptions): AwsQueryService {
  const open = async (): Promise<AwsOperations> => {
    const { stsService } = await import('../front/iam/sts.js');
    const { directory, sessions, acceptsAny: rootMayAssume } = callers;
    const simulated = (): number => clock.simulated();
    return stsService({ directory, sessions, simulated, rootMayAssume }, { events, log });
  };
  return {
    version: '2011-06-15',
    namespace: 'https://sts.amazonaws.com/doc/2011-06-15/',
    signingName: 'sts',
    load: once(open),
  };
}

function createIamService({
  callers: { directory },
  clock,
  events,
  log,
}: AwsOptions): AwsQueryService {
  const open = async (): Promise<AwsOperations> => {
    const { iamService } = await import('../front/iam/iam.js');
    return iamService({ directory, simulated: () => clock.simulated() }, { events, log });
  };
  return {
    version: '2010-05-08',
    namespace: 'https://iam.amazonaws.com/doc/2010-05-08/',
    signingName: 'iam',
    load: once(open),
  };
}

function once(open: () => Promise<AwsOperations>): AwsService['load'] {
  let loaded: Promise<AwsOperations> | undefined;
  return () => (loaded ??= open());
}
