import { LIMITS } from '../../core/limits.js';
import { int, list, named, oneOf, open, type Infer } from '../schema.js';
import { tryOr } from '../../core/fallback.js';

/**
 * The file among a home's public files that says where each HSM listens. Clients need it because
 * an HSM's address in its subnet, such as 10.42.0.10, may belong to another host on their network.
 */
export const ADDRESS_FILE = 'hsm-addresses.json';

const name = named<string>();

const hsmAddress = open({
  id: name,
  cluster: name,
  account: name,
  region: name,
  /** the address that DescribeClusters shows */
  eniIp: name,
  /** where the HSM listens */
  host: name,
  port: int({ min: 0, max: 65_535 }),
});
export type HsmAddress = Infer<typeof hsmAddress>;

export const hsmAddressesSchema = open({
  version: oneOf(1),
  hsms: list(hsmAddress, { max: LIMITS.hsms_per_installation_max }),
  /** the private addresses of deleted HSMs, oldest first, which clients may still be given */
  retired: list(name, { max: LIMITS.client_retired_addresses_max }),
});
export type HsmAddresses = Infer<typeof hsmAddressesSchema>;

export const NO_ADDRESSES: HsmAddresses = { version: 1, hsms: [], retired: [] };

/** A damaged file has no addresses. */
export const parseAddressFile = (text: string): HsmAddresses =>
  tryOr(() => hsmAddressesSchema(JSON.parse(text)), NO_ADDRESSES);

/** Whether the HSM does not listen on the address that the API shows. */
export const isPrivate = ({ eniIp, host }: HsmAddress): boolean => eniIp !== host;
