import { isIP } from 'node:net';
import { parseIpAddress } from '../../core/text/ip-address.js';

/** A range of addresses in CIDR notation (RFC 4632, RFC 4291). */
export interface IpRange {
  /** 4 or 16 bytes */
  readonly bytes: Uint8Array;
  /** prefix length in bits */
  readonly bits: number;
}

/** Parses an address or a range; `undefined` if invalid. */
export function readIpRange(text: string): IpRange | undefined {
  const match = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text);
  const bytes = readAddressBytes(match?.[1] ?? '');
  if (!bytes) return undefined;
  const width = bytes.length * 8;
  const bits = match?.[2] === undefined ? width : Number(match[2]);
  return bits <= width ? { bytes, bits } : undefined;
}

/** Whether a socket's address is in the range. */
export function isInRange(range: IpRange, address: string): boolean {
  const bytes = readAddressBytes(address);
  if (bytes?.length !== range.bytes.length) return false;
  return range.bytes.every((wanted, at) => {
    const ignored = Math.min(8, Math.max(0, (at + 1) * 8 - range.bits));
    return wanted >> ignored === (bytes[at] ?? 0) >> ignored;
  });
}

const MAPPED = /^::ffff:(?=\d+\.)/i;

/** @returns 4 or 16 bytes, or undefined for an invalid address */
export function readAddressBytes(text: string): Uint8Array | undefined {
  // dual-stack sockets report IPv4 addresses in this form
  const plain = text.replace(MAPPED, '');
  return isIP(plain) ? parseIpAddress(plain) : undefined;
}
