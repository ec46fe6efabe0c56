import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  findAwsPartition,
  getAwsPartition,
  AWS_PARTITIONS,
  type AwsPartition,
} from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import { createExclusively } from '../../core/files/exclusive-file.js';
import { prepareRuntime } from '../../core/files/runtime-folder.js';
import { newHome, type Home } from '../../core/home-paths.js';
import { hasDatabase, isPermanent, removeState } from '../../home/home-contents.js';
import {
  blockName,
  canListen,
  claimBlock,
  type Block,
} from '../../cluster/records/eni-addresses.js';
import type { Reservations } from '../../cluster/records/address-reservations.js';
import { killLeftover } from '../../cluster/supervision/process.js';
import { accept, int, object, oneOf, orElse, text } from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import type { DaemonConfig } from '../config.js';
import { flushFolderSync, flushPathSync } from '../../core/files/flush.js';
import { readMemoryKills } from '../../core/processes/memory-kills.js';
import { describeProcess, findDaemon, findOwnProcess } from '../../home/home-processes.js';
import { inUse } from './store-folder.js';

/** The permanent properties of an installation: its addresses and its AWS partition. */
const VERSION = 2;
const addresses = object({ mode: oneOf('addresses'), prefix: text({ max: 64 }) });
const ports = object({
  mode: oneOf('ports'),
  bind: text({ max: 256 }),
  firstPort: int({ min: 0, max: 65_535 }),
});
const schema = object({
  v: oneOf(1, VERSION),
  /** new in version 2 */
  partition: orElse(oneOf(...AWS_PARTITIONS), 'aws'),
  block: (value: unknown): Block => accept(addresses, value) ?? ports(value),
});

/**
 * Creates the home's directories. An ephemeral home is emptied first.
 * @throws KeyspanError KeyspanConfig, or StoreInUse if another daemon is using the home
 */
export async function prepareHome(config: DaemonConfig): Promise<void> {
  const { home, ephemeral } = config;
  if (existsSync(home.ephemeralMark) && hasDatabase(home)) removeStaleMark(home);
  const marked = existsSync(home.ephemeralMark);
  if (ephemeral && !marked && existsSync(home.store)) {
    // if it is not persistent after all, another daemon has just replaced the marker file
    if (!(await isPermanent(home))) throw inUse(home);
    const message = `${home.root} contains a permanent installation. Choose another --home.`;
    throw new KeyspanError('KeyspanConfig', message);
  }
  mkdirSync(home.root, { recursive: true, mode: 0o700 });
  if (marked) removeStaleMark(home);
  // do this first, because the marker tells other processes that the home is ephemeral
  if (marked || ephemeral) markEphemeral(home);
  if (marked) await clearLeftovers(home);
  if (marked && !ephemeral) rmSync(home.ephemeralMark);
  const directories = [home.secrets, home.store, home.hsms, home.logs, home.audit, home.backups];
  for (const path of directories) mkdirSync(path, { recursive: true, mode: 0o700 });
  mkdirSync(home.public, { recursive: true, mode: 0o755 });
  if (!ephemeral) flushFolders(home);
  prepareRuntime(home);
}

function flushFolders({ root }: Home): void {
  flushPathSync(root);
  flushFolderSync(dirname(root));
}

/**
 * Writes the marker file. It names its daemon, because the in-memory store of an ephemeral home
 * cannot be locked.
 */
function markEphemeral(home: Home): void {
  const daemon = JSON.stringify(describeProcess(home.root));
  if (!createExclusively(home.ephemeralMark, daemon, { flush: false })) throw inUse(home);
}

/**
 * Removes the marker file of a killed daemon. If several daemons start concurrently, only one
 * succeeds; the others find either no marker or that of a running daemon.
 * @throws KeyspanError StoreInUse
 */
function removeStaleMark(home: Home): void {
  if (findOwnProcess(home, home.ephemeralMark)) throw inUse(home);
  const taken = `${home.ephemeralMark}.${process.pid}`;
  try {
    renameSync(home.ephemeralMark, taken);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') throw inUse(home);
    throw error;
  }
  if (!findOwnProcess(home, taken)) return rmSync(taken);
  // a running daemon created this marker in the meantime, so put it back
  renameSync(taken, home.ephemeralMark);
  throw inUse(home);
}

/** Removes the files and HSM processes of a killed daemon, including stopped processes. */
async function clearLeftovers(home: Home): Promise<void> {
  if (existsSync(home.hsms)) {
    await Promise.all(readdirSync(home.hsms).map((hsm) => killLeftover(join(home.hsms, hsm))));
  }
  removeState(home);
}

/**
 * Records the running daemon and its sockets in the home. Only the owner of the store may do this.
 * The socket directory is recreated, because a previous daemon may just have removed it.
 */
export function recordDaemon(home: Home): void {
  const runtime = prepareRuntime(home);
  const record = {
    v: 1,
    ...describeProcess(home.root),
    runtime,
    memoryKills: readMemoryKills(),
  };
  try {
    replaceAtomically(home.daemonRecord, JSON.stringify(record), { mode: 0o600 });
  } catch {
    // the disk may be full: at least remove the outdated record
    rmSync(home.daemonRecord, { force: true });
  }
}

/** The region of the first start decides an installation's AWS partition. */
export async function readAwsPartition(store: Store, region: string): Promise<AwsPartition> {
  const entry = await store.get(KEYSPACE.installation);
  return entry ? decodeValue(entry.value, schema).partition : findAwsPartition(region);
}

export async function readAddressBlock(store: Store): Promise<Block | undefined> {
  const entry = await store.get(KEYSPACE.installation);
  return entry && decodeValue(entry.value, schema).block;
}

/**
 * Loads the installation's address block, choosing one on the first start. A block of ports follows
 * `bind`, also back to its default, unless several machines share it.
 * @throws KeyspanError KeyspanConfig
 */
export async function loadAddressBlock(
  store: Store,
  config: DaemonConfig,
  reservations: Reservations,
): Promise<Block> {
  const { home, eniMode: mode, bind, hsms } = config;
  const entry = await store.get(KEYSPACE.installation);
  if (!entry) {
    const block = await claimBlock({ home: home.root, mode, bind, hsms, reservations });
    return await saveAddressBlock(store, block, null);
  }
  const { block } = decodeValue(entry.value, schema);
  reservations.renew(blockName(block));
  if (block.mode === 'addresses' || store.isShared) return block;
  if (!(await canListen({ ip: bind, port: 0 }))) {
    const message =
      `The HSMs cannot listen on ${bind}, which is not an address of this machine. ` +
      'Choose another with --bind.';
    throw new KeyspanError('KeyspanConfig', message);
  }
  if (bind === block.bind) return block;
  return await saveAddressBlock(store, { ...block, bind }, entry.modRevision);
}

/**
 * Gives a copy of a home a block of its own, so that it can run beside the original.
 * @returns whether the block has changed
 */
export async function leaveOriginalBlock(
  store: Store,
  config: DaemonConfig,
  reservations: Reservations,
): Promise<boolean> {
  const entry = await store.get(KEYSPACE.installation);
  if (!entry || store.isShared) return false;
  const { block } = decodeValue(entry.value, schema);
  // a copy lacks the original's daemon.json if it was taken from a stopped home, or failed to start
  const isInUse = reservations.listEarlierOwners(blockName(block)).some(hasOtherDaemon);
  if (!config.isCopy && !isInUse) return false;
  const { home, bind, hsms } = config;
  const own = await claimBlock({ home: home.root, mode: block.mode, bind, hsms, reservations });
  await saveAddressBlock(store, own, entry.modRevision);
  return true;
}

const hasOtherDaemon = (secrets: string): boolean =>
  (findDaemon(newHome(dirname(secrets)))?.pid ?? process.pid) !== process.pid;

async function saveAddressBlock(
  store: Store,
  block: Block,
  modRevision: number | null,
): Promise<Block> {
  const value = encodeValue(VERSION, { block, partition: getAwsPartition() });
  await store.commit({
    compares: [{ key: KEYSPACE.installation, modRevision }],
    writes: [{ op: 'put', key: KEYSPACE.installation, value }],
  });
  return block;
}
