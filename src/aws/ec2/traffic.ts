// The protocols, ports and address blocks in security groups, network ACLs and routes.
import { KeyspanError } from '../../core/errors.js';
import { invalidValue } from '../codecs/ec2-query.js';
import { integer } from '../../protocol/aws/shapes.js';
import { parseAddressRange } from '../../core/text/addresses.js';
import { parseCidr } from '../../cluster/vpc/cidr.js';
import { ALL_TRAFFIC, type Traffic } from '../../cluster/vpc/security-groups.js';

export const PORT = integer({ min: -1, max: 65_535 });

const PROTOCOLS: ReadonlyMap<string, string> = new Map([
  ['all', '-1'],
  ['icmp', '1'],
  ['tcp', '6'],
  ['udp', '17'],
  ['icmpv6', '58'],
]);

/** @throws KeyspanError InvalidParameterValue */
export function toProtocolNumber(protocol: string): string {
  const number = PROTOCOLS.get(protocol.toLowerCase()) ?? protocol;
  if (/^(?:-1|\d{1,3})$/.test(number) && Number(number) <= 255) return String(Number(number));
  throw invalidValue('protocol', protocol, 'It must be tcp, udp, icmp, icmpv6 or -1 to 255.');
}

/**
 * Reads a rule's protocol and ports. Like EC2, it drops the ports of protocols that have none.
 * @throws KeyspanError InvalidParameterValue
 */
export function readPorts(given: {
  readonly IpProtocol: string;
  readonly FromPort?: number | undefined;
  readonly ToPort?: number | undefined;
}): Pick<Traffic, 'protocol' | 'fromPort' | 'toPort'> {
  const number = toProtocolNumber(given.IpProtocol);
  const [protocol] = [...PROTOCOLS].find(([, one]) => one === number) ?? [];
  if (protocol === undefined || protocol === 'all') return { ...ALL_TRAFFIC, protocol: number };
  const { FromPort: fromPort = -1, ToPort: toPort = -1 } = given;
  const isIcmp = protocol.startsWith('icmp');
  const isValid = isIcmp ? Math.max(fromPort, toPort) <= 255 : fromPort >= 0 && fromPort <= toPort;
  if (isValid) return { protocol, fromPort, toPort };
  const what = isIcmp ? 'type and code' : 'range of ports';
  const message = `From ${fromPort} to ${toPort} is not a valid ${what} for ${protocol}.`;
  throw new KeyspanError('InvalidParameterValue', message);
}

export const isIpv6Block = (block: string): boolean => block.includes(':');

/**
 * Validates an IPv6 block. No VPC has IPv6 addresses, but rules and routes may name them as on
 * AWS, and ordinary configurations do.
 */
export function readIpv6Block(block: string, parameter: string): string {
  const range = parseAddressRange(block);
  if (range?.family === 'ipv6' && range.hasPrefix && !block.includes('%'))
    return block.toLowerCase();
  throw invalidValue(parameter, block, 'This is not a valid IPv6 CIDR block.');
}

/** Reads whichever of the two is given. */
export const readEitherBlock = (ipv4: string | undefined, ipv6 = ''): string =>
  ipv4 === undefined ? readIpv6Block(ipv6, 'ipv6CidrBlock') : parseCidr(ipv4).text;
