import type { ServiceRequest } from '../../audit/audited-service.js';
import { isRegion, lastPart } from '../../core/arn.js';
import type { Call } from '../../core/call.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { invalidValue, parseEc2Request } from '../codecs/ec2-query.js';
import { missingAction } from '../codecs/missing-action.js';
import type { QueryParameters } from '../codecs/query.js';
import { BOOLEAN, type ParamsOf } from '../../protocol/aws/shapes.js';
import type { CloudHsmCluster } from '../../protocol/aws/cloudhsm.js';
import { deriveNetwork } from '../../cluster/vpc/default-cluster-network.js';
import { findKind } from '../../cluster/vpc/kinds.js';
import type { Network, Scope } from '../../cluster/vpc/network.js';
import type { Networks } from '../../cluster/vpc/networks.js';
import { authorize, type AccessParts } from '../../auth/policies/account-access.js';
import { requireNetworkPermissions } from '../../auth/rules/dependent-permissions.js';
import { auditedOperations, type AuditOptions } from '../endpoint/audited-operations.js';
import type { AwsCaller, AwsOperations } from '../endpoint/service.js';
import { isReadOnly, listPermissions, listSubjects, type AccessRequest } from './access.js';
import { ACL_ENTRY_ACTIONS } from './acl-entries.js';
import { ACL_ACTIONS } from './acls.js';
import { formatArn, type Ec2Actions, type Ec2Result } from './action.js';
import { CLASSIC_LINK_ACTIONS } from './classic-link.js';
import { asksForDefaultVpc, DEFAULT_VPC_ACTIONS, provideDefaultVpc } from './default-vpc.js';
import { ELASTIC_IP_ACTIONS } from './elastic-ips.js';
import { CATALOG_ACTIONS } from './endpoints/catalog.js';
import { CONNECTION_ACTIONS } from './endpoints/connections.js';
import { ENDPOINT_ACTIONS } from './endpoints/endpoints.js';
import { PREFIX_LIST_ACTIONS } from './endpoints/prefix-lists.js';
import { SERVICE_ACTIONS } from './endpoints/services.js';
import { RULE_ACTIONS } from './group-rules.js';
import { INTERFACE_ACTIONS } from './interfaces.js';
import { INTERNET_GATEWAY_ACTIONS } from './internet-gateways.js';
import { NAT_GATEWAY_ACTIONS } from './nat-gateways.js';
import { REGION_ACTIONS } from './regions.js';
import { ROUTE_TABLE_ACTIONS } from './route-tables.js';
import { ROUTE_ACTIONS } from './routes.js';
import { GROUP_ACTIONS } from './security-groups.js';
import { SUBNET_ACTIONS } from './subnets.js';
import { readTagSpecifications, TAG_ACTIONS, TAG_SPECIFICATIONS } from './tags.js';
import { VPC_ACTIONS } from './vpcs.js';
import type { RequiredWaits, SlowStep } from '../../core/tasks/required-waits.js';

export const EC2_ACTIONS: Ec2Actions = {
  ...ACL_ACTIONS,
  ...ACL_ENTRY_ACTIONS,
  ...CATALOG_ACTIONS,
  ...CLASSIC_LINK_ACTIONS,
  ...CONNECTION_ACTIONS,
  ...DEFAULT_VPC_ACTIONS,
  ...ELASTIC_IP_ACTIONS,
  ...ENDPOINT_ACTIONS,
  ...GROUP_ACTIONS,
  ...INTERFACE_ACTIONS,
  ...INTERNET_GATEWAY_ACTIONS,
  ...NAT_GATEWAY_ACTIONS,
  ...PREFIX_LIST_ACTIONS,
  ...REGION_ACTIONS,
  ...ROUTE_ACTIONS,
  ...ROUTE_TABLE_ACTIONS,
  ...RULE_ACTIONS,
  ...SERVICE_ACTIONS,
  ...SUBNET_ACTIONS,
  ...TAG_ACTIONS,
  ...VPC_ACTIONS,
};

export interface Ec2Options extends AccessParts, AuditOptions {
  readonly networks: () => Promise<Networks>;
  /** describes the default cluster, if it is in this account and region */
  readonly findDefaultCluster: (scope: Scope) => CloudHsmCluster | undefined;
  readonly vpcsPerRegion: number;
  readonly zonesWithoutCloudHsm: readonly string[];
  /** see `ActionContext` */
  readonly keyStoreServices: () => ReadonlyMap<string, string>;
  /** waits until the clusters that count as deleted have left their networks */
  readonly finishDeletions: () => Promise<void>;
  /** present with `--require-waits` */
  readonly waits?: RequiredWaits | undefined;
  /** lists the steps of the clusters that use a VPC, subnet or security group */
  readonly listSlowSteps?: (id: string) => SlowStep[];
}

const COMMON = { DryRun: BOOLEAN };
const CREATING = { ...COMMON, TagSpecification: TAG_SPECIFICATIONS };

interface Request extends ServiceRequest, AccessRequest {
  readonly params: AccessRequest['params'] & ParamsOf<typeof CREATING>;
  readonly caller: AwsCaller;
  readonly call: Call;
  readonly scope: Scope;
  resource?: string | undefined;
}

const isKnown = (name: string): boolean => Object.hasOwn(EC2_ACTIONS, name);

/** The part of the EC2 API (2016-11-15) that CloudHSM needs. Its params are QueryParameters. */
export const ec2Service = (options: Ec2Options): AwsOperations =>
  auditedOperations<Request>(
    {
      service: 'ec2',
      door: 'aws',
      isKnown,
      parse: ({ action, caller, call }, given) =>
        parse(action, given as QueryParameters, caller, call),
      authorize: async (request) => {
        await options.finishDeletions();
        const network = await (await options.networks()).read(request.scope);
        const [subject] = listSubjects(request, network);
        request.resource = subject && formatArn(network, subject);
        authorize(options, listPermissions(request, network), request.caller, {
          code: 'UnauthorizedOperation',
        });
        if (isInterfaceEndpoint(request))
          requireNetworkPermissions(options, { ...request, action: request.name });
      },
      run: (request) => attempt(options, request),
    },
    options,
  );

const isInterfaceEndpoint = ({ params }: Request): boolean =>
  'VpcEndpointType' in params && params.VpcEndpointType === 'Interface';

function parse(name: string, given: QueryParameters, caller: AwsCaller, call: Call): Request {
  const action = isKnown(name) ? EC2_ACTIONS[name] : undefined;
  if (!action) {
    const kept = 'the VPCs, subnets, security groups and related resources that CloudHSM needs';
    throw missingAction(name, `Of EC2, it has only ${kept}.`);
  }
  const { principal, region } = caller;
  if (!isRegion(region)) throw invalidValue('region', region, 'This is not the name of a region.');
  const { creates } = action.access;
  const params: Request['params'] = parseEc2Request(
    { ...action.request, ...(creates ? CREATING : COMMON) },
    given,
  );
  const tags = creates ? readTagSpecifications(creates, params.TagSpecification) : [];
  const scope = { account: principal.account, region };
  return { name, action, params, tags, caller, call, scope };
}

/** A script may wait for a cluster's deletion by retrying the deletion of its network. */
function attempt(options: Ec2Options, request: Request): Promise<Ec2Result> {
  const { waits, listSlowSteps, finishDeletions } = options;
  if (!waits || !listSlowSteps) return run(options, request);
  const { name, resource = '', call } = request;
  const findObstacles = (error: unknown): SlowStep[] =>
    isKeyspanError(error, 'DependencyViolation') ? listSlowSteps(lastPart(resource)) : [];
  return waits.attempt({ identity: [name, resource], call, findObstacles }, async () => {
    await finishDeletions();
    return await run(options, request);
  });
}

/** @throws KeyspanError OperationNotPermitted if an id is one of the default cluster's */
function refuseClusterResources(clusterNetwork: Network, ids: readonly string[]): void {
  for (const id of ids) {
    const kind = findKind(id);
    if (!kind || !clusterNetwork.find(kind, id)) continue;
    const message = `${id} belongs to Keyspan's default cluster, and can only be described.`;
    throw new KeyspanError('OperationNotPermitted', message);
  }
}

async function run(options: Ec2Options, request: Request): Promise<Ec2Result> {
  const { name, action, tags, caller, call, scope } = request;
  const { DryRun, ...params } = request.params;
  const { vpcsPerRegion, zonesWithoutCloudHsm, keyStoreServices, simulated } = options;
  const settings = { vpcsPerRegion, zonesWithoutCloudHsm, keyStoreServices };
  const networks = await options.networks();
  const needsDefaultVpc = asksForDefaultVpc(name, params);
  const cluster = options.findDefaultCluster(scope);
  const clusterNetwork = cluster && deriveNetwork(scope, cluster);
  const work = (network: Network): Ec2Result => {
    if (clusterNetwork && !isReadOnly(name)) {
      refuseClusterResources(clusterNetwork, listSubjects(request, network));
    }
    const context = { network, clusterNetwork, tags, ...settings, nowMs: simulated() };
    if (needsDefaultVpc) provideDefaultVpc(context);
    // the cast is safe, because the parameters were parsed with this action's fields
    return action.run(context, params as never, caller, call) ?? { return: true };
  };
  const mayWrite = needsDefaultVpc || !isReadOnly(name);
  if (!DryRun) return mayWrite ? networks.change(scope, work) : work(await networks.read(scope));
  work(await networks.read(scope));
  throw new KeyspanError(
    'DryRunOperation',
    'Request would have succeeded, but DryRun flag is set.',
  );
}
