// The record of a new HSM, and its place.
import { newHsmId } from '../../core/ids.js';
import type { ClusterRecord, HsmRecord } from './cluster.js';
import type { Eni } from './eni-addresses.js';
import type { Member } from './member.js';
import { newSubnetId } from './new-cluster.js';

/** The location of a new HSM. */
export interface HsmLocation {
  readonly az: string;
  readonly subnetId: string | undefined;
  readonly eni: Eni;
  readonly eniId: string;
}

export const newHsm = ({ az, subnetId, eni, eniId }: HsmLocation): HsmRecord => ({
  id: newHsmId(),
  az,
  subnetId: subnetId ?? newSubnetId(),
  eniId,
  eniIp: eni.ip,
  eniPort: eni.port,
  ...(eni.privateIp !== undefined && { privateIp: eni.privateIp }),
  serial: null,
  joined: false,
  intent: 'run',
  readyMs: null,
  leaveMs: null,
});

/** Builds the record of a new HSM that takes over a departing HSM's ENI. */
export function replacementFor({
  record: { az, subnetId, eniIp: ip, eniPort: port, privateIp, eniId },
}: Member): HsmRecord {
  return newHsm({ az, subnetId, eni: { ip, port, privateIp }, eniId });
}

export const isZoneInRegion = (region: string, az: string): boolean =>
  az.startsWith(region) && /^[a-f]$/.test(az.slice(region.length));

export function emptiestAz(record: ClusterRecord, members: readonly Member[]): string {
  const count = (az: string): number => members.filter((one) => one.record.az === az).length;
  const zones = ['a', 'b', 'c'].map((letter) => `${record.region}${letter}`);
  return zones.sort((a, b) => count(a) - count(b))[0] as string;
}
