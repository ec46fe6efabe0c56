import { KeyspanError } from '../../core/errors.js';
import { parseAddressRange, parseIpAddress } from '../../core/text/addresses.js';

/** A block of IPv4 addresses (RFC 4632), with its addresses as numbers. */
export interface Cidr {
  /** the canonical form, whose host bits are zero */
  readonly text: string;
  readonly bits: number;
  readonly first: number;
  readonly last: number;
}

export const toNumber = (address: string): number => parseIpAddress(address).readUInt32BE();

export const toAddress = (number: number): string =>
  [24, 16, 8, 0].map((shift) => (number >>> shift) & 0xff).join('.');

/**
 * Parses a block and, like EC2, clears its host bits.
 * @throws KeyspanError InvalidParameterValue
 */
export function parseCidr(text: string, parameter = 'cidrBlock'): Cidr {
  const range = parseAddressRange(text);
  if (range?.family !== 'ipv4' || !range.hasPrefix) {
    const value = `Value (${text}) for parameter ${parameter} is invalid.`;
    throw new KeyspanError('InvalidParameterValue', `${value} This is not a valid CIDR block.`);
  }
  const { address, bits } = range;
  const size = 2 ** (32 - bits);
  const first = Math.floor(toNumber(address) / size) * size;
  return { text: `${toAddress(first)}/${bits}`, bits, first, last: first + size - 1 };
}

export const contains = (outer: Cidr, inner: Cidr): boolean =>
  outer.first <= inner.first && inner.last <= outer.last;

export const overlaps = (one: Cidr, other: Cidr): boolean =>
  one.first <= other.last && other.first <= one.last;

/** Whether a VPC or a subnet can have a block of this size. */
export const hasAllowedSize = ({ bits }: Cidr): boolean => bits >= 16 && bits <= 28;
