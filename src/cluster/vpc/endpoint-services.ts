// The endpoint services that accounts offer, as VPC endpoints and external key stores see them.
import type { Network, Scope } from './network.js';
import type { Endpoint, EndpointService } from './records.js';

export const formatServiceName = ({ region }: Scope, { id }: Pick<EndpointService, 'id'>): string =>
  `com.amazonaws.vpce.${region}.${id}`;

/** Finds one of an account's services by its name. */
export function findService(network: Network, name: string): EndpointService | undefined {
  const id = name.slice(name.lastIndexOf('.') + 1);
  const isHere = name === formatServiceName(network, { id });
  return isHere ? network.find('vpc-endpoint-service', id) : undefined;
}

type EndpointState = 'available' | 'pendingAcceptance' | 'rejected';

/** @param network that of any account in the endpoint's region */
export function getEndpointState(network: Network, endpoint: Endpoint): EndpointState {
  const { id, serviceName, serviceOwner, needsAcceptance } = endpoint;
  if (serviceOwner === undefined) return 'available';
  const service = findService(network.ofAccount(serviceOwner), serviceName);
  const decision = service?.decisions.find((one) => one.endpoint === id);
  if (!service || decision?.isAccepted === false) return 'rejected';
  return needsAcceptance && !decision ? 'pendingAcceptance' : 'available';
}
