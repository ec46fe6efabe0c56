import { isIPv4 } from 'node:net';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { WEBSOCKET_PORT } from '../../protocol/keyspan/client-frames.js';
import { BUILT_IN_SUBNETS } from '../../protocol/rules/built-in-subnets.js';
import { named, nullable, object, oneOf, text, type Infer } from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { readAll } from '../../store/scan.js';
import type { Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import { newVpcId } from './new-cluster.js';
import {
  canListen,
  claimFirst,
  freeEni,
  isOwnAddress,
  searchOrder,
  type Block,
  type Eni,
} from './eni-addresses.js';
import type { Reservations } from './address-reservations.js';

const VERSION = 1;
const schema = object({
  v: oneOf(VERSION),
  id: named<string>(),
  vpcId: named<string>(),
  az: named<string>(),
  /** the first three octets of a /24 in 127/8; null if the ENIs use the installation's ports */
  prefix: nullable(text({ max: 64 })),
});
export type Subnet = Omit<Infer<typeof schema>, 'v'>;

export interface AccountRegion {
  readonly account: string;
  readonly region: string;
}

/** the most zones that a region can have */
const ZONES = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j'];
/** lower values are for the installations' own blocks */
const FIRST_SECOND_BYTE = 112;
const SECOND_BYTES = 15;

/**
 * Plain subnets: ids that callers use although EC2 does not know them. The first use of such an id
 * permanently assigns it a zone, a VPC and an address range.
 */
export class Subnets {
  readonly #store: Store;
  readonly #block: Block;
  readonly #seed: string;
  readonly #reservations: Reservations;

  /** @param seed varies the addresses between installations */
  constructor(store: Store, block: Block, seed: string, reservations: Reservations) {
    this.#store = store;
    this.#block = block;
    this.#seed = seed;
    this.#reservations = reservations;
  }

  /** Reserves the addresses of existing subnets so that new homes do not take them. */
  async renewReservations(): Promise<void> {
    for (const prefix of await this.#prefixes()) this.#reservations.renew(prefix);
  }

  async #prefixes(): Promise<string[]> {
    const entries = await readAll(this.#store, KEYSPACE.allSubnets);
    return entries.flatMap(({ value }) => decode(value).prefix ?? []);
  }

  /**
   * Finds or creates the subnets of a new cluster.
   * @throws KeyspanError CloudHsmInvalidRequestException
   */
  async of(place: AccountRegion, ids: readonly string[]): Promise<Subnet[]> {
    const entries = await readAll(this.#store, KEYSPACE.subnets(place.account, place.region));
    const known = new Map(entries.map(({ value }) => [decode(value).id, decode(value)]));
    const findVpc = (among: readonly string[]): string | undefined =>
      among.flatMap((id) => known.get(id) ?? [])[0]?.vpcId;
    const builtIn = placeBuiltIn(place, findVpc([...BUILT_IN_SUBNETS, ...ids]) ?? newVpcId());
    // a home of 0.17.0 or earlier may have given the zone of one built-in subnet to another
    const storedZones = new Set(BUILT_IN_SUBNETS.map((id) => known.get(id)?.az));
    const placed = new Map([...builtIn.filter(([, { az }]) => !storedZones.has(az)), ...known]);
    const named = ids.flatMap((id) => placed.get(id) ?? []);
    requireCompatible(named);
    const zones = new Set(named.map(({ az }) => az));
    const vpcId = named[0]?.vpcId ?? newVpcId();
    const subnets: Subnet[] = [];
    for (const id of ids) {
      const az = placed.get(id)?.az ?? freeZone(place.region, zones);
      zones.add(az);
      subnets.push(known.get(id) ?? (await this.#make(place, { id, vpcId, az })));
    }
    return subnets;
  }

  async #make(
    place: AccountRegion,
    made: { id: string; vpcId: string; az: string },
  ): Promise<Subnet> {
    const subnet = { ...made, prefix: await this.#newPrefix(made.id) };
    const key = KEYSPACE.subnet(place.account, place.region, made.id);
    await this.#store.commit({
      compares: [{ key, modRevision: null }],
      writes: [{ op: 'put', key, value: encodeValue(VERSION, subnet) }],
    });
    return subnet;
  }

  async #newPrefix(id: string): Promise<string | null> {
    if (this.#block.mode === 'ports') return null;
    const taken = new Set(await this.#prefixes());
    const blocks = searchOrder(`${this.#seed} ${id}`)
      .map((number) => `127.${FIRST_SECOND_BYTE + ((number >> 8) % SECOND_BYTES)}.${number % 256}`)
      .filter((prefix) => !taken.has(prefix))
      .map((prefix) => ({ mode: 'addresses' as const, prefix }));
    const block = await claimFirst(blocks, { hsms: 1, reservations: this.#reservations });
    if (block) return block.prefix;
    throw new KeyspanError('CloudHsmServiceException', 'No addresses are left for a new subnet.');
  }

  /**
   * Picks an address for an ENI in a subnet.
   * @param ip the requested address; if it is not this machine's, the ENI listens on another one
   * @throws KeyspanError CloudHsmInvalidRequestException if the requested address is not available
   */
  async eni(place: AccountRegion, id: string, taken: readonly Eni[], ip?: string): Promise<Eni> {
    const entry = await this.#store.get(KEYSPACE.subnet(place.account, place.region, id));
    const prefix = entry ? decode(entry.value).prefix : null;
    const block: Block = prefix === null ? this.#block : { mode: 'addresses', prefix };
    if (ip === undefined) return await freeEni(block, taken);
    if (!isIPv4(ip)) throw refused(`The IpAddress ${ip} is not a valid IPv4 address.`);
    const wanted = await wantedEni(block, taken, ip);
    if (wanted) return wanted;
    if (!isOwnAddress(ip)) return { ...(await freeEni(block, taken)), privateIp: ip };
    throw refused(
      `This machine cannot listen on the IpAddress ${ip}, or an HSM is already using it.`,
    );
  }
}

/**
 * A cluster's subnets must be in one VPC, with at most one per zone.
 * @throws KeyspanError CloudHsmInvalidRequestException
 */
export function requireCompatible(known: readonly Omit<Subnet, 'prefix'>[]): void {
  const vpcs = new Set(known.map(({ vpcId }) => vpcId));
  if (vpcs.size > 1) throw refused('All the subnets provided must be in the same VPC.');
  const second = known.find(({ az }, at) => known.findIndex((one) => one.az === az) < at);
  if (!second) return;
  throw refused(
    `${second.id} is the second subnet in ${second.az}, but only one per zone is allowed.`,
  );
}

/** The built-in subnets share a VPC, and have fixed zones, in whatever order they are used. */
const placeBuiltIn = ({ region }: AccountRegion, vpcId: string) =>
  BUILT_IN_SUBNETS.map((id, at) => [id, { id, vpcId, az: `${region}${ZONES[at]}` }] as const);

async function wantedEni(
  block: Block,
  taken: readonly Eni[],
  ip: string,
): Promise<Eni | undefined> {
  if (block.mode === 'ports') return ip === block.bind ? await freeEni(block, taken) : undefined;
  const eni = { ip, port: WEBSOCKET_PORT };
  return !taken.some((one) => one.ip === ip) && (await canListen(eni)) ? eni : undefined;
}

function freeZone(region: string, taken: ReadonlySet<string>): string {
  const zones = ZONES.map((letter) => `${region}${letter}`);
  const zone = zones.find((one) => !taken.has(one));
  if (zone) return zone;
  throw refused(`A cluster can have at most ${LIMITS.subnets_per_cluster_max} subnets.`);
}

const decode = (value: Uint8Array): Subnet => decodeValue(value, schema);

const refused = (message: string): KeyspanError =>
  new KeyspanError('CloudHsmInvalidRequestException', message);
