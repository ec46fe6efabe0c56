import { randomInt } from 'node:crypto';
import { isIPv4 } from 'node:net';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { parseCidr, toAddress, toNumber } from './cidr.js';
import { newId } from './kinds.js';
import { requireRoom, type Network } from './network.js';
import type { NetworkInterface, Subnet } from './records.js';

export interface NewInterface extends Pick<NetworkInterface, 'groupIds' | 'description'> {
  readonly subnet: Subnet;
  /** the primary address first; a free one is chosen for each that is undefined */
  readonly addresses: readonly (string | undefined)[];
  readonly owner?: string;
}

/**
 * @throws KeyspanError InsufficientFreeAddressesInSubnet, InvalidIPAddress.InUse,
 * InvalidParameterValue, NetworkInterfaceLimitExceeded
 */
export function createInterface(
  network: Network,
  { subnet, addresses, ...rest }: NewInterface,
): NetworkInterface {
  const quota = { code: 'NetworkInterfaceLimitExceeded', what: 'network interfaces' } as const;
  requireRoom(network.list('network-interface'), LIMITS.vpc_interfaces_per_region_max, quota);
  const used = new Set(listUsedAddresses(network, subnet));
  for (const address of addresses) if (address !== undefined) reserve(subnet, used, address);
  return network.put({
    id: newId('eni'),
    tags: [],
    vpcId: subnet.vpcId,
    subnetId: subnet.id,
    addresses: addresses.map((address) => address ?? reserveAny(subnet, used)),
    sourceDestCheck: true,
    ...rest,
  });
}

export function countFreeAddresses(network: Network, subnet: Subnet): number {
  const { first, last } = getUsableRange(subnet);
  return last - first + 1 - listUsedAddresses(network, subnet).length;
}

const listUsedAddresses = (network: Network, { id }: Subnet): string[] =>
  network.where('network-interface', 'subnetId', id).flatMap(({ addresses }) => addresses);

/** AWS reserves the first four addresses of a subnet, and the last one. */
function getUsableRange({ cidr }: Subnet): { first: number; last: number } {
  const { first, last } = parseCidr(cidr);
  return { first: first + 4, last: last - 1 };
}

function reserve(subnet: Subnet, used: Set<string>, address: string): void {
  const { first, last } = getUsableRange(subnet);
  if (!isIPv4(address) || toNumber(address) < first || toNumber(address) > last) {
    const range = `${toAddress(first)} to ${toAddress(last)}`;
    const message = `The address ${address} is outside the usable range of ${subnet.id}, ${range}.`;
    throw new KeyspanError('InvalidParameterValue', message);
  }
  if (used.has(address)) {
    throw new KeyspanError('InvalidIPAddress.InUse', `The address ${address} is already in use.`);
  }
  used.add(address);
}

/**
 * Picks an address at random, like AWS. The search goes down from the upper half, because the
 * addresses that users choose themselves are mostly low.
 */
function reserveAny(subnet: Subnet, used: Set<string>): string {
  const { first, last } = getUsableRange(subnet);
  const count = last - first + 1;
  const start = randomInt(count >> 1);
  for (let step = 0; step < count; step += 1) {
    const address = toAddress(last - ((start + step) % count));
    if (used.has(address)) continue;
    used.add(address);
    return address;
  }
  const message = `The subnet ${subnet.id} does not have enough free addresses.`;
  throw new KeyspanError('InsufficientFreeAddressesInSubnet', message);
}
