import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { noIpv6 } from '../codecs/ec2-query.js';
import {
  BOOLEAN,
  integer,
  list,
  oneOf,
  string,
  structure,
  type ParamsOf,
} from '../../protocol/aws/shapes.js';
import { createInterface } from '../../cluster/vpc/interfaces.js';
import { findKind } from '../../cluster/vpc/kinds.js';
import type { Network } from '../../cluster/vpc/network.js';
import type { NetworkInterface } from '../../cluster/vpc/records.js';
import { getZoneId } from '../../cluster/vpc/regions.js';
import {
  action,
  CLIENT_TOKEN,
  createOnce,
  ID,
  requireOne,
  requireSameVpc,
  SWITCH,
  TEXT,
  type Ec2Actions,
  type Ec2Result,
} from './action.js';
import { describeAction } from './describe.js';

const DESCRIPTION = string({ max: 255 });
const ADDRESSES = {
  PrivateIpAddress: TEXT,
  PrivateIpAddresses: list(structure({ PrivateIpAddress: ID, Primary: BOOLEAN })),
  SecondaryPrivateIpAddressCount: integer({ max: LIMITS.vpc_addresses_per_interface_max }),
};

/** Lists the requested addresses, the primary one first, with undefined for any free one. */
function readAddresses(params: ParamsOf<typeof ADDRESSES>): (string | undefined)[] {
  const { PrivateIpAddresses: given = [], SecondaryPrivateIpAddressCount: length = 0 } = params;
  const primary = params.PrivateIpAddress ?? given.find(({ Primary }) => Primary)?.PrivateIpAddress;
  const others = given.map((one) => one.PrivateIpAddress).filter((one) => one !== primary);
  const addresses = [primary, ...others, ...Array.from({ length }, () => undefined)];
  const max = LIMITS.vpc_addresses_per_interface_max;
  if (addresses.length <= max) return addresses;
  throw new KeyspanError(
    'PrivateIpAddressLimitExceeded',
    `An interface can have at most ${max} addresses.`,
  );
}

/** An interface without groups gets its VPC's default group. */
export function readGroups(
  network: Network,
  place: Pick<NetworkInterface, 'id' | 'vpcId'>,
  ids: readonly string[] = [],
): string[] {
  const max = LIMITS.vpc_groups_per_interface_max;
  if (ids.length > max) {
    const message = `An interface can have at most ${max} security groups.`;
    throw new KeyspanError('SecurityGroupsPerInterfaceLimitExceeded', message);
  }
  for (const id of ids) requireSameVpc(network.require('security-group', id), place);
  return ids.length > 0 ? [...new Set(ids)] : [network.require('vpc', place.vpcId).defaultGroup];
}

const formatDnsName = (address: string, { region }: Network): string =>
  `ip-${address.replaceAll('.', '-')}.` +
  (region === 'us-east-1' ? 'ec2.internal' : `${region}.compute.internal`);

/** The type of an interface, by the kind of its owner. */
const TYPES: Readonly<Record<string, string>> = {
  natgateway: 'nat_gateway',
  'vpc-endpoint': 'vpc_endpoint',
};

function describeInterface(eni: NetworkInterface, network: Network): Ec2Result {
  const { id, owner } = eni;
  const { zone } = network.require('subnet', eni.subnetId);
  const addresses = eni.addresses.map((address, at) => ({
    privateIpAddress: address,
    privateDnsName: formatDnsName(address, network),
    primary: at === 0,
  }));
  const attachmentId = id.replace('eni', 'eni-attach');
  return {
    networkInterfaceId: id,
    ownerId: network.account,
    vpcId: eni.vpcId,
    subnetId: eni.subnetId,
    availabilityZone: zone,
    availabilityZoneId: getZoneId(network.region, zone),
    description: eni.description,
    interfaceType: TYPES[findKind(owner ?? '') ?? ''] ?? 'interface',
    requesterManaged: owner !== undefined,
    status: owner === undefined ? 'available' : 'in-use',
    attachment: owner && {
      attachmentId,
      deviceIndex: 1,
      status: 'attached',
      deleteOnTermination: false,
    },
    macAddress: `02${id.slice(-10).replaceAll(/../g, ':$&')}`,
    privateIpAddress: addresses[0]?.privateIpAddress,
    privateDnsName: addresses[0]?.privateDnsName,
    privateIpAddressesSet: addresses,
    ipv6AddressesSet: [],
    sourceDestCheck: eni.sourceDestCheck,
    groupSet: eni.groupIds.map((groupId) => ({
      groupId,
      groupName: network.find('security-group', groupId)?.name,
    })),
    tagSet: eni.tags,
  };
}

export const INTERFACE_ACTIONS: Ec2Actions = {
  CreateNetworkInterface: action({
    request: {
      SubnetId: ID,
      Description: DESCRIPTION,
      SecurityGroupId: list(TEXT),
      InterfaceType: oneOf('interface'),
      EnablePrimaryIpv6: BOOLEAN,
      ClientToken: CLIENT_TOKEN,
      ...ADDRESSES,
    },
    access: { creates: 'network-interface' },
    run: (context, params) => {
      const { network } = context;
      if (params.EnablePrimaryIpv6) throw noIpv6('EnablePrimaryIpv6');
      const subnet = network.require('subnet', params.SubnetId);
      const eni = createOnce('network-interface', params, context, () =>
        createInterface(network, {
          subnet,
          addresses: readAddresses(params),
          groupIds: readGroups(network, subnet, params.SecurityGroupId),
          description: params.Description ?? '',
        }),
      );
      return {
        networkInterface: describeInterface(eni, network),
        clientToken: params.ClientToken,
      };
    },
  }),
  DeleteNetworkInterface: action({
    request: { NetworkInterfaceId: ID },
    run: ({ network }, { NetworkInterfaceId }) => {
      const { id, owner } = network.require('network-interface', NetworkInterfaceId);
      if (owner === undefined) return network.delete({ id });
      const message = `The network interface '${id}' is in use by ${owner}.`;
      throw new KeyspanError('InvalidNetworkInterface.InUse', message);
    },
  }),
  DescribeNetworkInterfaces: describeAction('network-interface', {
    ids: 'NetworkInterfaceId',
    element: 'networkInterfaceSet',
    // managed interfaces are never hidden
    fields: { IncludeManagedResources: BOOLEAN },
    describe: describeInterface,
    filters: `addresses.primary=privateIpAddresses.primary
      addresses.private-ip-address=privateIpAddresses.privateIpAddress
      attachment.attachment-id attachment.delete-on-termination attachment.device-index
      attachment.instance-id attachment.instance-owner-id attachment.status availability-zone
      availability-zone-id description group-id=group.groupId group-name=group.groupName
      interface-type ipv6-addresses.ipv6-address mac-address network-interface-id owner-id
      private-dns-name private-ip-address=privateIpAddresses.privateIpAddress requester-id
      requester-managed source-dest-check status subnet-id vpc-id`,
  }),
  ModifyNetworkInterfaceAttribute: action({
    request: {
      NetworkInterfaceId: ID,
      Description: structure({ Value: DESCRIPTION }),
      SourceDestCheck: SWITCH,
      SecurityGroupId: list(TEXT),
    },
    run: ({ network }, params) => {
      const eni = network.require('network-interface', params.NetworkInterfaceId);
      requireOne(params, ['Description', 'SourceDestCheck', 'SecurityGroupId']);
      if (eni.owner !== undefined) {
        throw new KeyspanError('OperationNotPermitted', `${eni.id} is managed by ${eni.owner}.`);
      }
      network.put({
        ...eni,
        description: params.Description?.Value ?? eni.description,
        sourceDestCheck: params.SourceDestCheck?.Value ?? eni.sourceDestCheck,
        groupIds: readGroups(network, eni, params.SecurityGroupId ?? eni.groupIds),
      });
    },
  }),
};
