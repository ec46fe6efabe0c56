// The services for which an account can create VPC endpoints: AWS's, and those that accounts offer.
import { createHash } from 'node:crypto';
import { KeyspanError } from '../../../core/errors.js';
import { allowsAccount } from '../../../core/key-stores/endpoint-service.js';
import { list } from '../../../protocol/aws/shapes.js';
import { formatServiceName } from '../../../cluster/vpc/endpoint-services.js';
import type { Network } from '../../../cluster/vpc/network.js';
import type { Endpoint, EndpointService, Tag } from '../../../cluster/vpc/records.js';
import { getZoneId, listZones } from '../../../cluster/vpc/regions.js';
import { action, TEXT, type ActionContext, type Ec2Actions, type Ec2Result } from '../action.js';
import { PAGING, takePage } from '../describe.js';
import { FILTERS, filterTable, readFilters } from '../filters.js';
import { GATEWAY_SERVICES } from './prefix-lists.js';

/** Those that Keyspan has, and those that networks commonly have endpoints for. */
const INTERFACE_SERVICES = `acm-pca athena autoscaling backup bedrock-runtime cloudformation
  cloudhsmv2 cloudtrail codebuild codecommit codedeploy codepipeline config dynamodb ebs ec2
  ec2messages ecr.api ecr.dkr ecs ecs-agent ecs-telemetry eks eks-auth elasticache
  elasticfilesystem elasticloadbalancing events execute-api glue guardduty-data kinesis-firehose
  kinesis-streams kms kms-fips lambda logs monitoring rds redshift s3 secretsmanager sns sqs ssm
  ssmmessages states sts xray`.split(/\s+/);

/** A service, with one type of endpoint. */
export interface Offer {
  readonly name: string;
  readonly id: string;
  readonly type: Endpoint['type'];
  /** an account; absent for AWS's services */
  readonly owner?: string;
  readonly zones: readonly string[];
  /** the end of its endpoints' DNS names */
  readonly baseDnsName: string;
  readonly privateDns: EndpointService['privateDns'];
  readonly acceptanceRequired: boolean;
  readonly tags: readonly Tag[];
}

const listZoneNames = ({ region }: Network): string[] => listZones(region).map(({ name }) => name);

function offerAwsService(service: string, type: Offer['type'], context: ActionContext): Offer {
  const { network, zonesWithoutCloudHsm } = context;
  const name = `com.amazonaws.${network.region}.${service}`;
  const digest = createHash('sha256').update(type === 'Gateway' ? `${name} ${type}` : name);
  const domain = `${service.split('.').reverse().join('.')}.${network.region}`;
  const hasPrivateDns = type === 'Interface' && service !== 'dynamodb';
  return {
    name,
    id: `vpce-svc-${digest.digest('hex').slice(0, 17)}`,
    type,
    zones: listZoneNames(network).filter(
      (zone) => service !== 'cloudhsmv2' || !zonesWithoutCloudHsm?.includes(zone),
    ),
    baseDnsName: `${domain}${type === 'Gateway' ? '' : '.vpce'}.amazonaws.com`,
    privateDns: hasPrivateDns ? { name: `${domain}.amazonaws.com`, isVerified: true } : undefined,
    acceptanceRequired: false,
    tags: [],
  };
}

/** There are no real load balancers, so the service counts as present in every zone. */
export const offerService = (service: EndpointService, network: Network): Offer => ({
  name: formatServiceName(network, service),
  id: service.id,
  type: 'Interface',
  owner: network.account,
  zones: listZoneNames(network),
  baseDnsName: `${service.id}.${network.region}.vpce.amazonaws.com`,
  privateDns: service.privateDns,
  acceptanceRequired: service.acceptanceRequired,
  tags: service.tags,
});

export const listAwsOffers = (context: ActionContext): Offer[] =>
  [
    ...GATEWAY_SERVICES.map((service) => offerAwsService(service, 'Gateway', context)),
    ...INTERFACE_SERVICES.map((service) => offerAwsService(service, 'Interface', context)),
  ].filter(({ zones }) => zones.length > 0);

/** Lists the services that the caller's account may use. */
export function listOffers(context: ActionContext): Offer[] {
  const { network } = context;
  const offered = network.ofAllAccounts().flatMap((owner) =>
    owner.list('vpc-endpoint-service').flatMap((service) => {
      if (owner === network) return offerService(service, owner);
      // tags are private to their account
      return allowsAccount(service, network.account)
        ? { ...offerService(service, owner), tags: [] }
        : [];
    }),
  );
  return [...listAwsOffers(context), ...offered];
}

export function unknownService(name: string): KeyspanError {
  const note = name.includes('.vpce.') ? '' : ", or is not among those of AWS's that Keyspan knows";
  const message = `The Vpc Endpoint Service '${name}' does not exist${note}`;
  return new KeyspanError('InvalidServiceName', message);
}

export const formatVerification = ({ privateDns }: Offer): string | undefined =>
  privateDns && (privateDns.isVerified ? 'verified' : 'pendingVerification');

/** The elements that a service's description shares with its configuration. */
export const describeOffer = (offer: Offer, { region }: Network): Ec2Result => ({
  serviceName: offer.name,
  serviceId: offer.id,
  serviceType: [{ serviceType: offer.type }],
  availabilityZoneSet: offer.zones,
  availabilityZoneIdSet: offer.zones.map((zone) => getZoneId(region, zone)),
  baseEndpointDnsNameSet: [offer.baseDnsName],
  privateDnsName: offer.privateDns?.name,
  acceptanceRequired: offer.acceptanceRequired,
  managesVpcEndpoints: false,
  supportedIpAddressTypeSet: ['ipv4'],
  tagSet: offer.tags,
});

const describeService = (offer: Offer, network: Network): Ec2Result => ({
  ...describeOffer(offer, network),
  serviceRegion: network.region,
  owner: offer.owner ?? 'amazon',
  privateDnsNameSet: offer.privateDns && [{ privateDnsName: offer.privateDns.name }],
  privateDnsNameVerificationState: formatVerification(offer),
  vpcEndpointPolicySupported: offer.owner === undefined,
});

const SERVICE_FILTERS = filterTable(`tag owner service-name service-region
  service-type=serviceType.serviceType supported-ip-address-types=supportedIpAddressType`);

export const CATALOG_ACTIONS: Ec2Actions = {
  DescribeVpcEndpointServices: action({
    // unlike other actions, this one accepts any large page size
    request: { ServiceName: list(TEXT), Filter: FILTERS, ...PAGING },
    run: (context, params) => {
      const { ServiceName: names = [] } = params;
      const isWanted = readFilters(SERVICE_FILTERS, params.Filter);
      const all = listOffers(context);
      const unknown = names.find((name) => !all.some((offer) => offer.name === name));
      if (unknown !== undefined) throw unknownService(unknown);
      const wanted = all
        .filter(({ name }) => names.length === 0 || names.includes(name))
        .map((one) => [`${one.name} ${one.type}`, describeService(one, context.network)] as const)
        .filter(([, service]) => isWanted(service));
      const { items, next } = takePage(wanted, params);
      const services = items.map(([, service]) => service);
      return {
        serviceNameSet: [...new Set(services.map((service) => service['serviceName']))],
        serviceDetailSet: services,
        nextToken: next,
      };
    },
  }),
};
