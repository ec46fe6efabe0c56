import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { invalidValue } from '../codecs/ec2-query.js';
import { integer, oneOf } from '../../protocol/aws/shapes.js';
import { parseCidr, toAddress } from '../../cluster/vpc/cidr.js';
import { newId } from '../../cluster/vpc/kinds.js';
import { requireRoom, type Network } from '../../cluster/vpc/network.js';
import type { Resource } from '../../cluster/vpc/records.js';
import {
  action,
  associationNotFound,
  describeTags,
  ID,
  TEXT,
  type Ec2Actions,
  type Ec2Result,
} from './action.js';
import { describeAction } from './describe.js';

type ElasticIp = Resource<'elastic-ip'>;

/** reserved for network tests (RFC 2544), so no host on the internet has such an address */
const POOL = parseCidr('198.18.0.0/15');

function pickAddress(taken: readonly ElasticIp[]): string {
  const used = new Set(taken.map(({ address }) => address));
  let number = POOL.first + 1;
  while (used.has(toAddress(number))) number += 1;
  return toAddress(number);
}

function requireByAddress(network: Network, address: string): ElasticIp {
  const [found] = network.where('elastic-ip', 'address', address);
  if (found) return found;
  throw new KeyspanError('InvalidAddress.NotFound', `Address '${address}' not found.`);
}

function requireOwnRegion({ region }: Network, group = region): void {
  if (group !== region) throw invalidValue('networkBorderGroup', group, `It must be ${region}.`);
}

function describeAddress(ip: ElasticIp, network: Network): Ec2Result {
  const eni = network.find('network-interface', ip.association?.to ?? '');
  return {
    allocationId: ip.id,
    publicIp: ip.address,
    domain: 'vpc',
    publicIpv4Pool: 'amazon',
    networkBorderGroup: network.region,
    associationId: ip.association?.id,
    networkInterfaceId: eni?.id,
    networkInterfaceOwnerId: eni && network.account,
    privateIpAddress: eni?.addresses[0],
    tagSet: describeTags(ip),
  };
}

/** Elastic IP addresses exist here only for NAT gateways. */
export const ELASTIC_IP_ACTIONS: Ec2Actions = {
  AllocateAddress: action({
    request: { Domain: oneOf('vpc'), PublicIpv4Pool: oneOf('amazon'), NetworkBorderGroup: TEXT },
    access: { creates: 'elastic-ip' },
    run: ({ network, tags, vpcsPerRegion }, { NetworkBorderGroup }) => {
      requireOwnRegion(network, NetworkBorderGroup);
      const all = network.list('elastic-ip');
      const max = Math.max(LIMITS.vpc_elastic_ips_per_region_min, vpcsPerRegion);
      requireRoom(all, max, { code: 'AddressLimitExceeded', what: 'addresses' });
      const ip = {
        id: newId('eipalloc'),
        tags,
        address: pickAddress(all),
        vpcId: null,
        association: null,
      };
      return describeAddress(network.put(ip), network);
    },
  }),
  ReleaseAddress: action({
    request: { AllocationId: ID, NetworkBorderGroup: TEXT },
    run: ({ network }, { AllocationId, NetworkBorderGroup }) => {
      requireOwnRegion(network, NetworkBorderGroup);
      const ip = network.require('elastic-ip', AllocationId);
      if (!ip.association) return network.delete(ip);
      throw new KeyspanError('InvalidIPAddress.InUse', `Address ${ip.address} is in use.`);
    },
  }),
  // Terraform calls this for an association that ended when its NAT gateway was deleted
  DisassociateAddress: action({
    request: { AssociationId: ID },
    run: ({ network }, { AssociationId: id }) => {
      const exists = network.list('elastic-ip').some(({ association }) => association?.id === id);
      if (!exists) throw associationNotFound(id);
      const message = 'The address belongs to a NAT gateway. Delete the gateway instead.';
      throw new KeyspanError('OperationNotPermitted', message);
    },
  }),
  DescribeAddresses: describeAction('elastic-ip', {
    ids: 'AllocationId',
    names: { PublicIp: requireByAddress },
    element: 'addressesSet',
    describe: describeAddress,
    filters: `allocation-id association-id domain instance-id network-border-group
      network-interface-id network-interface-owner-id private-ip-address public-ip`,
  }),
  DescribeAddressesAttribute: describeAction('elastic-ip', {
    ids: 'AllocationId',
    element: 'addressSet',
    fields: {
      MaxResults: integer({ min: 1, max: LIMITS.ec2_page_max }),
      Attribute: oneOf('domain-name'),
    },
    describe: ({ id, address }) => ({ allocationId: id, publicIp: address }),
    filters: '',
  }),
};
