// What CloudHSM clusters keep in their VPCs, and what their key stores need there.
import { ConnectionFailure } from '../../core/key-stores/connection-failure.js';
import { countFreeAddresses, createInterface } from './interfaces.js';
import type { Network } from './network.js';
import type { GroupRule, NetworkInterface, SecurityGroup } from './records.js';
import { addRule, createGroup, deleteGroup, listGroupUsers, listRules } from './security-groups.js';

export const HSM_TRAFFIC = { protocol: 'tcp', fromPort: 2223, toPort: 2225 } as const;
const HSM_PORTS = [2223, 2224, 2225];

export const describeClusterGroup = (
  cluster: string,
): Pick<SecurityGroup, 'name' | 'description' | 'cluster'> => ({
  name: `cloudhsm-${cluster}-sg`,
  description: `Security group for CloudHSM cluster ${cluster}`,
  cluster,
});

export const describeHsmInterface = (
  cluster: string,
): Pick<NetworkInterface, 'description' | 'owner'> => ({
  description: `CloudHSM managed interface for ${cluster}`,
  owner: cluster,
});

/** Creates a cluster's group, whose members may reach each other on CloudHSM's ports. */
export function createClusterGroup(
  network: Network,
  { cluster, vpcId }: { readonly cluster: string; readonly vpcId: string },
): SecurityGroup {
  const group = createGroup(network, { vpcId, ...describeClusterGroup(cluster) });
  for (const isEgress of [false, true]) {
    addRule(network, group, { ...HSM_TRAFFIC, isEgress, peer: group.id });
  }
  return group;
}

/** Deletes a deleted cluster's group. A group that is still in use stays as an ordinary one. */
export function releaseClusterGroup(network: Network, groupId: string): void {
  const group = network.find('security-group', groupId);
  if (!group) return;
  if (listGroupUsers(network, group).length === 0) deleteGroup(network, group);
  else network.put({ ...group, cluster: undefined });
}

export interface NewHsmInterface {
  readonly cluster: string;
  readonly groupId: string;
  readonly subnetId: string;
  readonly address: string | undefined;
}

/** @throws KeyspanError InvalidSubnetID.NotFound, and the errors of `createInterface` */
export const createHsmInterface = (
  network: Network,
  { cluster, groupId, subnetId, address }: NewHsmInterface,
): NetworkInterface =>
  createInterface(network, {
    subnet: network.require('subnet', subnetId),
    addresses: [address],
    groupIds: [groupId],
    ...describeHsmInterface(cluster),
  });

/** Whether a cluster's group still lets its members reach each other, in both directions. */
export function allowsHsmTraffic(network: Network, groupId: string): boolean {
  const group = network.find('security-group', groupId);
  const rules = group ? listRules(network, group).filter(({ peer }) => peer === groupId) : [];
  const isOpen = (isEgress: boolean, port: number): boolean =>
    rules.some((rule) => rule.isEgress === isEgress && coversPort(rule, port));
  return HSM_PORTS.every((port) => isOpen(false, port) && isOpen(true, port));
}

const coversPort = ({ protocol, fromPort, toPort }: GroupRule, port: number): boolean =>
  protocol === '-1' || (protocol === 'tcp' && fromPort <= port && port <= toPort);

/**
 * KMS needs a free address in each of a cluster's subnets, even in those without an HSM.
 * @throws ConnectionFailure
 */
export function requireRoomForKms(network: Network, subnetIds: readonly string[]): void {
  for (const id of subnetIds) {
    const subnet = network.find('subnet', id);
    if (!subnet) throw new ConnectionFailure('SUBNET_NOT_FOUND', `${id} was deleted`);
    if (countFreeAddresses(network, subnet) > 0) continue;
    throw new ConnectionFailure('INSUFFICIENT_FREE_ADDRESSES_IN_SUBNET', `${id} is full`);
  }
}
