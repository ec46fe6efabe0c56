// What KMS requires of the VPC endpoint service in front of a proxy (KMS developer guide,
// "Configure VPC endpoint service connectivity").
import { KeyspanError } from '../../core/errors.js';
import type { KeyStore, ProxyLocation } from '../../core/key-stores/connector.js';
import {
  allowsAccount,
  type FindService,
  type ServiceSettings,
} from '../../core/key-stores/endpoint-service.js';

type Store = KeyStore<ProxyLocation>;

export const isPrivate = ({ connectivity }: ProxyLocation): boolean =>
  connectivity === 'VPC_ENDPOINT_SERVICE';

/** The endpoint without its scheme and port. */
export const getHostName = ({ endpoint }: ProxyLocation): string =>
  endpoint.replaceAll(/^https:\/\/|:\d+$/g, '').toLowerCase();

const notFound = (message: string): KeyspanError =>
  new KeyspanError('XksProxyVpcEndpointServiceNotFoundException', message);

/**
 * @throws KeyspanError XksProxyVpcEndpointServiceNotFoundException,
 * XksProxyVpcEndpointServiceInvalidConfigurationException
 */
export async function requireService(
  { account, region, place }: Store,
  find: FindService,
): Promise<void> {
  const { serviceName: name = '', serviceOwner: owner = account } = place;
  const service = await find({ account: owner, region }, name);
  if (!service || (owner !== account && !allowsAccount(service, account))) {
    const whose = `the account ${owner} in ${region}`;
    throw notFound(`There is no VPC endpoint service ${name} of ${whose} that you may use.`);
  }
  const kms = `cks.kms.${region}.amazonaws.com`;
  if (!service.principals.some((one) => one === kms || one === '*')) {
    throw notFound(`The allowed principals of ${name} must include ${kms}.`);
  }
  const fault = findFault(service, getHostName(place));
  if (fault === undefined) return;
  const message = `The VPC endpoint service ${name} ${fault}.`;
  throw new KeyspanError('XksProxyVpcEndpointServiceInvalidConfigurationException', message);
}

function findFault(
  { acceptanceRequired, privateDns }: ServiceSettings,
  host: string,
): string | undefined {
  if (acceptanceRequired) return 'must not require acceptance';
  const name = privateDns?.name.toLowerCase();
  if (name !== host && name !== host.replace(/^[^.]+/, '*')) {
    return `must have the private DNS name ${host}, as in XksProxyUriEndpoint`;
  }
  if (privateDns?.isVerified) return undefined;
  return 'has an unverified private DNS name. Call StartVpcEndpointServicePrivateDnsVerification';
}

/** @throws XksProxyVpcEndpointServiceInUseException, XksProxyUriEndpointInUseException */
export function requireUnshared({ region, place }: Store, others: readonly Store[]): void {
  const places = others.filter((other) => other.region === region).map((other) => other.place);
  if (isPrivate(place) && places.some(({ serviceName }) => serviceName === place.serviceName)) {
    const message = `Another external key store uses the service ${place.serviceName}.`;
    throw new KeyspanError('XksProxyVpcEndpointServiceInUseException', message);
  }
  const host = getHostName(place);
  if (
    places.some((other) => (isPrivate(place) || isPrivate(other)) && getHostName(other) === host)
  ) {
    const message = `Another external key store uses ${host}. A private DNS name must be unique.`;
    throw new KeyspanError('XksProxyUriEndpointInUseException', message);
  }
}
