import { lookup as resolveName, type LookupAddress } from 'node:dns';
import { BlockList, isIP, type LookupFunction } from 'node:net';
import { getFamily, LOOPBACK, parseAddressRange } from '../../core/text/addresses.js';
import { XksFailure } from './failure.js';

/** The addresses at which KMS may connect to proxies. Only loopback is allowed by default. */
export class AllowedAddresses {
  readonly #list = new BlockList();
  readonly #prefersIpv4: boolean;

  /**
   * @param ranges addresses and CIDR blocks, as `parseAddressRange` accepts them
   * @param options whether a name that has an IPv4 address is reached only over IPv4, as by AWS
   */
  constructor(ranges: readonly string[] = LOOPBACK, { prefersIpv4 = false } = {}) {
    this.#prefersIpv4 = prefersIpv4;
    for (const range of ranges.flatMap((text) => parseAddressRange(text) ?? [])) {
      this.#list.addSubnet(range.address, range.bits, range.family);
    }
  }

  has(address: string): boolean {
    return isIP(address) !== 0 && this.#list.check(address, getFamily(address));
  }

  /**
   * Checks an IP address that appears literally in a URL, since no name lookup happens for it.
   * @throws XksFailure
   */
  requireHost(host: string): void {
    if (isIP(host) !== 0 && !this.has(host)) throw refused(host, [host]);
  }

  /**
   * Resolves a name for one connection, keeping only allowed addresses. What the name resolves to
   * at any other time is irrelevant.
   */
  readonly lookup: LookupFunction = (host, options, callback) => {
    resolveName(host, { ...options, all: true }, (error, found) => {
      if (error) return callback(error, []);
      const ipv4 = found.filter(({ family }) => family === 4);
      const usable = this.#prefersIpv4 && ipv4.length > 0 ? ipv4 : found;
      const allowed = usable.filter(({ address }) => this.has(address));
      const [first] = allowed;
      if (!first) return callback(refused(host, found.map(getAddress)), []);
      if (options.all) return callback(null, allowed);
      return callback(null, first.address, first.family);
    });
  };
}

const getAddress = ({ address }: LookupAddress): string => address;

const refused = (host: string, addresses: readonly string[]): XksFailure =>
  new XksFailure(
    'AddressRefused',
    `${host} resolves to ${addresses.join(', ')}, which is not allowed`,
  );
