import type { CommitPart } from '../../core/commit.js';
import { isInternal, isKeyspanError, KeyspanError } from '../../core/errors.js';
import { newEniId, type ClusterId } from '../../core/ids.js';
import { WEBSOCKET_PORT } from '../../protocol/keyspan/client-frames.js';
import {
  allowsHsmTraffic,
  createClusterGroup,
  createHsmInterface,
  releaseClusterGroup,
  requireRoomForKms,
  type NewHsmInterface,
} from '../vpc/cluster-network.js';
import type { Network } from '../vpc/network.js';
import type { Networks } from '../vpc/networks.js';
import type { NetworkInterface } from '../vpc/records.js';
import type { ClusterRecord } from '../records/cluster.js';
import {
  canListen,
  freeEni,
  isOwnAddress,
  type Block,
  type Eni,
} from '../records/eni-addresses.js';
import { requireCompatible, type AccountRegion, type Subnets } from '../records/subnets.js';
import { refused, unknownSubnet } from './refusals.js';

/** A decision about the network. Commit `part` with the record that it is for, then dispose it. */
export interface Placed<T> extends Disposable {
  readonly place: T;
  readonly part: CommitPart;
}

type ClusterPlace = Pick<ClusterRecord, 'vpcId' | 'subnets' | 'securityGroupId'>;
type HsmPlace = { readonly eniId: string; readonly eni: Eni };

export interface ClusterSubnets extends AccountRegion {
  readonly subnetIds: readonly string[];
  readonly networkType: ClusterRecord['networkType'];
  /** called before ids that EC2 never issued become plain subnets. It may refuse them */
  readonly checkPlainSubnets?: ((ids: readonly string[]) => void) | undefined;
}

export interface HsmAddress {
  readonly subnetId: string;
  /** the requested address */
  readonly ip: string | undefined;
  /** where the HSMs of all clusters listen */
  readonly taken: readonly Eni[];
}

/**
 * Places clusters and HSMs in subnets: in those of EC2, or in plain ones if EC2 does not know the
 * ids. A cluster has a `securityGroupId` exactly if its subnets are EC2's.
 */
export class Placement {
  readonly #networks: Networks;
  readonly #plain: Subnets;
  readonly #block: Block;

  constructor(parts: { networks: Networks; plain: Subnets; block: Block }) {
    this.#networks = parts.networks;
    this.#plain = parts.plain;
    this.#block = parts.block;
  }

  /**
   * A repeated subnet counts once.
   * @throws KeyspanError CloudHsmInvalidRequestException, CloudHsmResourceNotFoundException
   */
  placeCluster(cluster: ClusterId, wanted: ClusterSubnets): Promise<Placed<ClusterPlace>> {
    return this.#place(wanted, async (network) => {
      const subnetIds = [...new Set(wanted.subnetIds)];
      const known = findSubnets(network, { ...wanted, subnetIds });
      if (!known) wanted.checkPlainSubnets?.(subnetIds);
      const subnets = known ?? (await this.#plain.of(wanted, subnetIds));
      const vpcId = subnets[0]?.vpcId ?? '';
      return {
        vpcId,
        subnets: Object.fromEntries(subnets.map(({ az, id }) => [az, id])),
        ...(known && { securityGroupId: createClusterGroup(network, { cluster, vpcId }).id }),
      };
    });
  }

  /** @throws KeyspanError CloudHsmInvalidRequestException, KeyspanRefused */
  placeHsm(record: ClusterRecord, { subnetId, ip, taken }: HsmAddress): Promise<Placed<HsmPlace>> {
    const { id: cluster, securityGroupId: groupId } = record;
    return this.#place(record, async (network) => {
      if (groupId === undefined) {
        return { eniId: newEniId(), eni: await this.#plain.eni(record, subnetId, taken, ip) };
      }
      const wanted: NewHsmInterface = { cluster, groupId, subnetId, address: ip };
      const created = createHsmInterface(network, wanted);
      return { eniId: created.id, eni: await this.#findListener(created, taken) };
    });
  }

  /** An HSM listens on its address if that is one of this machine's, and otherwise elsewhere. */
  async #findListener({ addresses }: NetworkInterface, taken: readonly Eni[]): Promise<Eni> {
    const [privateIp = ''] = addresses;
    const own = { ip: privateIp, port: WEBSOCKET_PORT, privateIp };
    const isFree = this.#block.mode === 'addresses' && !taken.some(({ ip }) => ip === privateIp);
    if (isFree && isOwnAddress(privateIp) && (await canListen(own))) return own;
    return { ...(await freeEni(this.#block, taken)), privateIp };
  }

  async #place<T>(
    scope: AccountRegion,
    decide: (network: Network) => Promise<T>,
  ): Promise<Placed<T>> {
    const transaction = await this.#networks.begin(scope);
    const end = (): void => transaction[Symbol.dispose]();
    try {
      const place = await decide(transaction.network);
      return { place, part: transaction.toPart(), [Symbol.dispose]: end };
    } catch (error) {
      end();
      // CloudHSM passes on EC2's messages under its own code
      const isEc2 =
        isKeyspanError(error) && !isInternal(error.code) && !error.code.startsWith('CloudHsm');
      throw isEc2 ? refused(error.message, error) : error;
    }
  }

  /** Removes a deleted cluster from its VPC. Repeating this does no harm. */
  async release(record: ClusterRecord): Promise<void> {
    const { securityGroupId: id } = record;
    if (id === undefined) return;
    await this.#networks.change(record, (network) => releaseClusterGroup(network, id));
  }

  /** @throws KeyspanError CloudHsmClusterInvalidConfigurationException */
  async requireOpenPorts(record: ClusterRecord): Promise<void> {
    const { id, securityGroupId: group } = record;
    if (group === undefined || allowsHsmTraffic(await this.#networks.read(record), group)) return;
    const message =
      `The security group ${group} of the cluster ${id} must have inbound and outbound rules ` +
      'that allow TCP on ports 2223-2225, with the group itself as source and destination.';
    throw new KeyspanError('CloudHsmClusterInvalidConfigurationException', message);
  }

  /** @throws ConnectionFailure if one of the cluster's subnets is gone or full */
  async requireRoomForKms(record: ClusterRecord): Promise<void> {
    if (record.securityGroupId === undefined) return;
    requireRoomForKms(await this.#networks.read(record), Object.values(record.subnets));
  }
}

/** @returns undefined if EC2 issued none of the ids */
function findSubnets(
  network: Network,
  { subnetIds, networkType }: ClusterSubnets,
): { id: string; az: string; vpcId: string }[] | undefined {
  if (!subnetIds.some((id) => network.hasIssuedSubnet(id))) return undefined;
  if (networkType === 'DUALSTACK') {
    throw refused("DUALSTACK needs IPv6 addresses, which Keyspan's subnets do not have.");
  }
  const subnets = subnetIds.map((id) => {
    const subnet = network.find('subnet', id);
    if (!subnet) throw unknownSubnet(id);
    return { id, az: subnet.zone, vpcId: subnet.vpcId };
  });
  requireCompatible(subnets);
  return subnets;
}
