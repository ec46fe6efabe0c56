// IP addresses, and their ranges in CIDR notation (RFC 4632, RFC 4291).
import { BlockList, isIP, isIPv4, SocketAddress } from 'node:net';
import { Memo } from '../memo.js';

export const LOOPBACK: readonly string[] = ['127.0.0.0/8', '::1'];

type Family = 'ipv4' | 'ipv6';

export interface AddressRange {
  readonly address: string;
  readonly family: Family;
  /** the length of the prefix */
  readonly bits: number;
  /** false for a single address, which is a range too */
  readonly hasPrefix: boolean;
}

const RANGE = /^([^/]+)(?:\/(\d{1,3}))?$/;
const MAPPED = /^::ffff:(?=\d+\.)/i;

export const getFamily = (address: string): Family => (address.includes(':') ? 'ipv6' : 'ipv4');

/** Undoes the way in which dual-stack sockets report IPv4 addresses. */
export const unmapAddress = (address: string): string => address.replace(MAPPED, '');

/** @returns undefined for text that is neither an address nor a block such as 10.0.0.0/8 */
export function parseAddressRange(text: string): AddressRange | undefined {
  const [, address = '', prefix] = RANGE.exec(text) ?? [];
  if (!isIP(address)) return undefined;
  const family = getFamily(address);
  const width = family === 'ipv4' ? 32 : 128;
  const bits = Number(prefix ?? width);
  return bits <= width ? { address, family, bits, hasPrefix: prefix !== undefined } : undefined;
}

const SOCKET_ADDRESSES_MAX = 64;

/** A policy may test one address against hundreds of ranges, and parsing it takes the longest. */
const socketAddresses = new Memo((text) => {
  const address = unmapAddress(text);
  return isIP(address) ? new SocketAddress({ address, family: getFamily(address) }) : undefined;
}, SOCKET_ADDRESSES_MAX);

/** Returns a test of whether a socket's address is in a range. A range covers only one family. */
export function matchRange(range: AddressRange): (address: string) => boolean {
  const { family } = range;
  const list = new BlockList();
  list.addSubnet(range.address, range.bits, family);
  return (address) => {
    const parsed = socketAddresses.get(address);
    return parsed?.family === family && list.check(parsed);
  };
}

/** Converts a valid IPv4 or IPv6 address to its 4 or 16 bytes. */
export function parseIpAddress(address: string): Buffer {
  if (isIPv4(address)) return Buffer.from(address.split('.').map(Number));
  // the URL parser normalizes an address to its shortest form, without an embedded IPv4 part
  const short = new URL(`http://[${address.replace(/%.*/, '')}]`).hostname.slice(1, -1);
  const [head = [], tail = []] = short
    .split('::')
    .map((part) => part.split(':').filter((group) => group !== ''));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => '0');
  return Buffer.from(
    [...head, ...zeros, ...tail].map((group) => group.padStart(4, '0')).join(''),
    'hex',
  );
}
