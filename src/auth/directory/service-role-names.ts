import { once } from '../../core/memo.js';
import { readPublishedServices } from '../policies/aws-managed.js';

/**
 * The roles that no managed policy names in full, from the services' guides. `batch=Batch` means
 * that the role of batch.amazonaws.com is AWSServiceRoleForBatch.
 */
const FROM_GUIDES = `
  account-access=AccountAccessManager accountdiscovery.ssm=AmazonSSM_AccountDiscovery
  autoscaling-plans=AutoScalingPlans_EC2AutoScaling batch=Batch
  cks.kms=KeyManagementServiceCustomKeyStores cloud9=AWSCloud9 cloudhsm=CloudHSM
  cloudtrail=CloudTrail codestar-notifications=CodeStarNotifications dax=DAX
  dms-fleet-advisor=DMSFleetAdvisor ec2-instance-connect=Ec2InstanceConnect ec2fleet=EC2Fleet
  ecr=ECRTemplate ecs.application-autoscaling=ApplicationAutoScaling_ECSService
  eks-connector=AmazonEKSConnector eks-fargate=AmazonEKSForFargate
  eks-nodegroup=AmazonEKSNodegroup elasticfilesystem=AmazonElasticFileSystem
  email.cognito-idp=AmazonCognitoIdpEmailService emrwal=EMRWAL es=AmazonElasticsearchService
  fis=FIS fsx=AmazonFSx grafana=AmazonGrafana guardduty=AmazonGuardDuty
  identity-network.bedrock-agentcore=BedrockAgentCoreIdentity inspector2=AmazonInspector2
  inventory.acm=CertificateManagerInventory kafkaconnect=KafkaConnect m2=AWSM2
  malware-protection.guardduty=AmazonGuardDutyMalwareProtection
  management.acm=CertificateManagerOrganizationManagement mq=AmazonMQ
  mrk.kms=KeyManagementServiceMultiRegionKeys network-security-director=NetworkSecurityDirector
  networkflowmonitor=NetworkFlowMonitor networkmonitor=NetworkMonitor
  notifications=AwsUserNotifications observabilityadmin=ObservabilityAdmin
  ops.apigateway=APIGateway opsdatasync.ssm=SystemsManagerOpsDataSync
  opsinsights.ssm=AmazonSSM_OpsInsights organizations=Organizations
  partnercentral-account=PartnerCentralAccount partnercentral-marketing=PartnerCentralMarketing
  pullthroughcache.ecr=ECRPullThroughCache ram=ResourceAccessManager
  replication.ecr=ECRReplication repository.sync.codeconnections=GitSync
  researchstudio=AmazonBioDiscovery
  resource-management.securitylake=SecurityLakeResourceManagement rolesanywhere=RolesAnywhere
  s3-outposts=S3OnOutposts scanning.agent.wellarchitected=WellArchitectedAgent_ResourceScanning
  securityhub=SecurityHub ses=AmazonSES shield=AWSShield spotfleet=EC2SpotFleet
  ssm-incidents=IncidentManager
  telemetry-enablement.observabilityadmin=ObservabilityAdmin_TelemetryEnablement
  topology.networkflowmonitor=NetworkFlowMonitor_Topology trustedadvisor=TrustedAdvisor
  vpc-flow-logs=VPCFlowLogs vpcorigin.cloudfront=CloudFrontVPCOrigin waf=WAFLogging
  wafv2=WAFV2Logging`;

/** The names that AWS prescribes for service-linked roles, by service principal. */
export const readServiceRoleNames = once(
  (): ReadonlyMap<string, string> =>
    new Map([
      ...Object.entries(readPublishedServices().roles),
      ...Array.from(
        FROM_GUIDES.matchAll(/(\S+)=(\S+)/g),
        ([, service, name]) => [`${service}.amazonaws.com`, `AWSServiceRoleFor${name}`] as const,
      ),
    ]),
);
