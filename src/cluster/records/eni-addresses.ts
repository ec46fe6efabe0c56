import { createHash } from 'node:crypto';
import { createServer } from 'node:net';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { isLoopback, isWildcardAddress, listOwnAddresses } from '../../core/network/server.js';
import { WEBSOCKET_PORT } from '../../protocol/keyspan/client-frames.js';
import type { Reservations } from './address-reservations.js';

/** The addresses for an installation's ENIs, chosen at the first start. */
export type Block =
  | { readonly mode: 'addresses'; readonly prefix: string }
  | { readonly mode: 'ports'; readonly bind: string; readonly firstPort: number };

export interface Eni {
  readonly ip: string;
  readonly port: number;
  /** the address in the subnet, for an ENI that may listen elsewhere */
  readonly privateIp?: string | undefined;
}

const TRIES_MAX = 64;
const FIRST_HOST = 10;
const PORTS_PER_BLOCK = 64;
const FIRST_PORT = 20_000;
/** all ports are below 32768, the start of the ephemeral ports */
const PORT_BLOCKS = 199;

/** Whether this machine can currently listen on an address. */
export async function canListen(eni: Eni): Promise<boolean> {
  const server = createServer();
  return await new Promise<boolean>((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(eni.port, eni.ip, () => server.close(() => resolve(true)));
  });
}

/** Whether an address belongs to this machine. */
export const isOwnAddress = (ip: string): boolean =>
  isLoopback(ip) || isWildcardAddress(ip) || listOwnAddresses().includes(ip);

/** Returns the ENI at a zero-based index in a block. */
export function eniAt(block: Block, index: number): Eni {
  if (block.mode === 'ports') return { ip: block.bind, port: block.firstPort + index };
  return { ip: `${block.prefix}.${FIRST_HOST + index}`, port: WEBSOCKET_PORT };
}

/**
 * The first free ENI of a block.
 * @throws KeyspanError KeyspanRefused when none is free
 */
export async function freeEni(block: Block, taken: readonly Eni[]): Promise<Eni> {
  for (const eni of unusedEnis(block, taken)) if (await canListen(eni)) return eni;
  throw noFreeAddress();
}

export const noFreeAddress = (): KeyspanError =>
  new KeyspanError('KeyspanRefused', 'No free address is left for another HSM.');

export const isSameEni = (a: Eni, b: Eni): boolean => a.ip === b.ip && a.port === b.port;

/** The ENIs of a block that no HSM has. */
export const unusedEnis = (block: Block, taken: readonly Eni[]): Eni[] =>
  allEnis(block).filter((eni) => !taken.some((one) => isSameEni(one, eni)));

/** All ENIs of a block. */
export const allEnis = (block: Block): Eni[] =>
  Array.from({ length: 2 * LIMITS.hsms_per_cluster_max }, (_, index) => eniAt(block, index));

/**
 * The name under which a block is reserved. A range of ports is reserved for all addresses, as if
 * bound to 0.0.0.0.
 */
export const blockName = (block: Block): string =>
  block.mode === 'ports' ? `ports-${block.firstPort}` : block.prefix;

/**
 * Lists the block numbers to try. They are derived from `text`, so that a home gets the same block
 * every time.
 */
export function searchOrder(text: string): number[] {
  const seed = createHash('sha256').update(text).digest().readUInt16BE(0);
  return Array.from({ length: TRIES_MAX }, (_, attempt) => seed + attempt * 97);
}

interface Claim {
  /** how many ENIs must be free */
  readonly hsms: number;
  readonly reservations: Reservations;
}

/** Reserves the first free block. If other homes have reserved all blocks, shares one of theirs. */
export async function claimFirst<B extends Block>(
  blocks: readonly B[],
  { hsms, reservations }: Claim,
): Promise<B | undefined> {
  // reserve before probing, because probing an address briefly keeps its owner from listening on it
  for (const block of blocks) {
    if (!reservations.claim(blockName(block))) continue;
    if (await isFree(block, hsms)) return block;
    reservations.release(blockName(block));
  }
  for (const block of blocks) if (await isFree(block, hsms)) return block;
  return undefined;
}

/**
 * Finds and reserves an installation's block: a /24 in 127/8, or a range of ports.
 * @throws KeyspanError KeyspanConfig
 */
export async function claimBlock(
  options: Claim & { home: string; mode: 'addresses' | 'ports'; bind: string },
): Promise<Block> {
  const blocks = searchOrder(options.home).map((number) => candidate(options, number));
  const block = await claimFirst(blocks, options);
  if (block) return block;
  const hint = options.mode === 'addresses' ? ' Try --eni-mode ports.' : '';
  throw new KeyspanError('KeyspanConfig', `No free addresses for the HSMs were found.${hint}`);
}

async function isFree(block: Block, hsms: number): Promise<boolean> {
  for (let index = 0; index < hsms; index += 1) {
    if (!(await canListen(eniAt(block, index)))) return false;
  }
  return true;
}

function candidate(options: { mode: 'addresses' | 'ports'; bind: string }, number: number): Block {
  if (options.mode === 'ports') {
    const firstPort = FIRST_PORT + (number % PORT_BLOCKS) * PORTS_PER_BLOCK;
    return { mode: 'ports', bind: options.bind, firstPort };
  }
  const second = 64 + ((number >> 8) % 48);
  return { mode: 'addresses', prefix: `127.${second}.${number % 256}` };
}

export interface EniLocation {
  /** where clients reach it */
  readonly host: string;
  /** the address that this daemon listens on; undefined if the ENI is on another machine */
  readonly listen: string | undefined;
}
