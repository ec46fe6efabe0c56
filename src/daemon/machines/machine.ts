import { createHash } from 'node:crypto';
import { readFileSync, readlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { Secrets } from '../../cluster/records/secrets.js';
import { assert } from '../../core/assert.js';
import type { CommitPart } from '../../core/commit.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { SHARED_FOLDERS } from '../../home/home-contents.js';
import { ClusterCatalog } from '../../machines/hsms/cluster-catalog.js';
import { HsmAccess } from '../../machines/hsms/hsm-access.js';
import { HsmProcesses } from '../../machines/hsms/hsm-processes.js';
import { loadMembership } from '../../machines/joining/membership.js';
import { SharedDirectory } from '../../machines/joining/shared-directory.js';
import { REACH } from '../../machines/leases/barrier.js';
import { CLOCK } from '../../machines/leases/fitness.js';
import { alreadyRunning, ReadLease } from '../../machines/leases/read-lease.js';
import { withCommit } from '../../machines/leases/stores.js';
import type { Machine } from '../../machines/machine.js';
import { issueCredentials } from '../../machines/peers/certificates.js';
import { LeaderLink } from '../../machines/peers/leader-link.js';
import { PeerServer } from '../../machines/peers/peer-server.js';
import { Peers } from '../../machines/peers/peers.js';
import { saveIdentity } from '../../machines/records/identity.js';
import type { MachineRecord, PresenceRecord } from '../../machines/records/records.js';
import { Roster } from '../../machines/records/roster.js';
import { hasSessions } from '../../store/store.js';
import { waitForAllCaches } from '../../store/watch-cache.js';
import type { DaemonConfig } from '../config.js';
import type { DaemonContext } from '../context.js';
import { COMMIT } from '../../machines/forwarding/calls.js';
import { readMachineOptions, type MachineOptions } from './options.js';

/** The settings that change what clients see, whichever machine they ask. */
const COMMON_SETTINGS = [
  'accessKey',
  'allowHsm1',
  'auth',
  'checkPrincipals',
  'clustersPerRegion',
  'enforce',
  'fips',
  'grantDelayMs',
  'hsmsPerRegion',
  'keyStoreAddresses',
  'keyStoreTargets',
  'kms',
  'pkcs11Profile',
  'region',
  'regions',
  'requireWaits',
  's3RequireTls',
  'sourceVpc',
  'sourceVpce',
  'timeScale',
  'trustServiceHeader',
  'vpcsPerRegion',
  'zonesWithoutCloudHsm',
] as const satisfies readonly (keyof DaemonConfig)[];

/** Takes this machine's lease, listens for the others, and starts its HSMs. */
export async function openMachine(context: DaemonContext): Promise<Machine> {
  const { config, log, cleanup } = context;
  const options = readMachineOptions(config);
  const { record, authority } = await loadMembership(options.application, context);
  requireSamePlace(record, config);
  const store = withCommit(context.store, (part) => commitOnLeader(leader, part));
  const roster = cleanup.use(await Roster.open(store));
  const shared = openShared(context, options, roster);
  saveIdentity(config.home, options.identity);

  const credentials = issueCredentials(authority, { kind: 'machine', id: record.id });
  const isMember = (id: string): boolean => roster.machine(id) !== undefined;
  const server = new PeerServer({ credentials, isMember, log });
  const peers = new Peers(credentials, roster);
  const leader = new LeaderLink(peers, roster);
  cleanup.defer(() => [server, peers].forEach((part) => part[Symbol.dispose]()));
  // without this, a copy of a running home would first wait for that home's lease to end
  const isRunning = await peers.call(record.id, REACH, 0).then(
    () => true,
    () => false,
  );
  if (isRunning) throw alreadyRunning(record.name);
  const catalog = cleanup.use(await ClusterCatalog.open(store));
  const secrets = new Secrets(store, context.sealer);
  const parts = { machine: record.id, home: config.home, secrets, roster, catalog, log };
  const processes = cleanup.use(new HsmProcesses(parts));
  const access = new HsmAccess({ ...parts, processes, peers, server });

  const catchUps: Machine['catchUps'] = [];
  const reach = async (revision: number): Promise<void> => {
    await waitForAllCaches(store, revision);
    for (const catchUp of catchUps) await catchUp();
    // following a new cluster opens more caches
    await waitForAllCaches(store, revision);
  };
  server.handle(REACH, reach);
  server.handle(CLOCK, () => Date.now());
  const port = await server.listen(options.address);
  context.endpoints.push({ listening: () => [{ listener: 'machines', ...options.address, port }] });
  const presence = { ...describePresence(context), host: options.address.host, port };
  const refused = (error: Error): void => stop(context, error);
  assert(hasSessions(context.store), "a machine's store has sessions");
  const lease = new ReadLease({ ...parts, store: context.store, presence, reach, refused });
  const links = { server, peers, leader, lease, access, catchUps, reach };
  const { identity } = options;
  const machine: Machine = {
    record,
    identity,
    authority,
    shared,
    store,
    roster,
    catalog,
    ...links,
  };
  await cleanup.use(lease).start();

  processes.follow();
  return machine;
}

/** Stops the daemon, unless it is stopping already. */
export function stop({ ending, log, state }: DaemonContext, error: Error): void {
  if (ending.signal.aborted || state() === 'STOPPING') return;
  log.fatal({ err: error }, 'this machine cannot go on');
  ending.abort(error);
}

const commitOnLeader = (leader: LeaderLink, part: CommitPart): Promise<number> =>
  leader.call(COMMIT, part, deadlineIn(LIMITS.request_timeout_ms));

function requireSamePlace({ name, zone }: MachineRecord, config: DaemonConfig): void {
  if ((config.machine ?? name) === name && (config.zone ?? zone) === zone) return;
  const message = `This home is machine ${name} in zone ${zone}, which cannot be changed.`;
  throw new KeyspanError('KeyspanConfig', message);
}

function openShared(
  { config: { home }, store }: DaemonContext,
  { identity }: MachineOptions,
  roster: Roster,
): SharedDirectory | undefined {
  if (identity.shared === undefined) return undefined;
  const shared = new SharedDirectory(identity.shared);
  shared.open(store.id, { mayCreate: roster.machines.length === 1 });
  shared.register(identity.id);
  for (const name of SHARED_FOLDERS) shared.link(home[name], name);
  shared.linkFile(home.attestationRoot);
  return shared;
}

function describePresence({
  config,
  version,
}: DaemonContext): Omit<PresenceRecord, 'host' | 'port'> {
  const digest = (value: unknown): string =>
    // short, so that it cannot confirm a guess of the access key
    createHash('sha256')
      .update(JSON.stringify([value]))
      .digest('hex')
      .slice(0, 3);
  const settings = Object.fromEntries(COMMON_SETTINGS.map((name) => [name, digest(config[name])]));
  return { version, network: identifyNetwork(), leaseMs: config.leaseSeconds * 1_000, settings };
}

/** Containers on one Linux kernel each have their own loopback addresses. */
function identifyNetwork(): string {
  const boot = (): string => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  return tryOr(() => `${boot()} ${readlinkSync('/proc/self/ns/net')}`, hostname());
}
