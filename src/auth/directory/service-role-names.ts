/** `spot=EC2Spot` means that the role of spot.amazonaws.com is AWSServiceRoleForEC2Spot. */
const NAMES = `
  access-analyzer=AccessAnalyzer account-access=AccountAccessManager
  accountdiscovery.ssm=AmazonSSM_AccountDiscovery acm=CertificateManager
  aco-automation=ComputeOptimizerAutomation agent-registry=AgentRegistry airflow=AmazonMWAA
  airflow-serverless=AmazonMWAAServerless apidestinations.events=AmazonEventBridgeApiDestinations
  appfabric=AppFabric application-insights=ApplicationInsights
  application-signals.cloudwatch=CloudWatchApplicationSignals appmesh=AppMesh apprunner=AppRunner
  appstream.application-autoscaling=ApplicationAutoScaling_AppStreamFleet artifact=Artifact
  auditmanager=AuditManager autoscaling=AutoScaling
  autoscaling-plans=AutoScalingPlans_EC2AutoScaling backup=Backup batch=Batch
  bedrock-agentcore=BedrockAgentCoreGatewayNetwork bugbust=BugBust
  cassandra-streams=AmazonKeyspacesCDC
  cassandra.application-autoscaling=ApplicationAutoScaling_CassandraTable channels.lex=LexChannels
  chime=AmazonChime cks.kms=KeyManagementServiceCustomKeyStores cloud9=AWSCloud9 cloudhsm=CloudHSM
  cloudtrail=CloudTrail codeguru-reviewer=AmazonCodeGuruReviewer
  codestar-notifications=CodeStarNotifications compute-optimizer=ComputeOptimizer config=Config
  config-conforms=ConfigConforms connect=AmazonConnect
  cost-optimization-hub.bcm=CostOptimizationHub datasync=DataSync dax=DAX
  delivery.logs=LogDelivery devops-guru=DevOpsGuru dms=DMSServerless
  dms-fleet-advisor=DMSFleetAdvisor docdb-elastic=DocDB-Elastic
  dynamodb.application-autoscaling=ApplicationAutoScaling_DynamoDBTable
  ec2-instance-connect=Ec2InstanceConnect
  ec2.application-autoscaling=ApplicationAutoScaling_EC2SpotFleetRequest
  ec2fastlaunch=EC2FastLaunch ec2fleet=EC2Fleet ecr=ECRTemplate ecs=ECS
  ecs.application-autoscaling=ApplicationAutoScaling_ECSService eks=AmazonEKS
  eks-connector=AmazonEKSConnector eks-fargate=AmazonEKSForFargate
  eks-nodegroup=AmazonEKSNodegroup elasticache=ElastiCache elasticbeanstalk=ElasticBeanstalk
  elasticfilesystem=AmazonElasticFileSystem elasticloadbalancing=ElasticLoadBalancing
  elasticmapreduce=EMRCleanup email.cognito-idp=AmazonCognitoIdpEmailService
  emr-containers=AmazonEMRContainers emrwal=EMRWAL es=AmazonElasticsearchService fis=FIS fms=FMS
  fsx=AmazonFSx globalaccelerator=GlobalAccelerator grafana=AmazonGrafana
  guardduty=AmazonGuardDuty identity-network.bedrock-agentcore=BedrockAgentCoreIdentity
  imagebuilder=ImageBuilder inspector=AmazonInspector inspector2=AmazonInspector2
  internetmonitor=InternetMonitor inventory.acm=CertificateManagerInventory
  iotmanagedintegrations=IoTManagedIntegrations
  justintimeaccess.ssm=SystemsManagerJustInTimeAccess kafka=Kafka kafkaconnect=KafkaConnect
  lakeformation=LakeFormationDataAccess lambda=Lambda lex=LexBots lexv2=LexV2Bots
  license-management.marketplace=MarketplaceLicenseManagement
  license-manager.member-account=AWSLicenseManagerMemberAccountRole lightsail=Lightsail m2=AWSM2
  macie=AmazonMacie malware-protection.guardduty=AmazonGuardDutyMalwareProtection
  management.acm=CertificateManagerOrganizationManagement memorydb=MemoryDB
  monitoring.thinclient=AmazonWorkSpacesThinClientMonitoring mq=AmazonMQ
  mrk.kms=KeyManagementServiceMultiRegionKeys neptune-graph=NeptuneGraph
  network-firewall=NetworkFirewall network-security-director=NetworkSecurityDirector
  network.bedrock-agentcore=BedrockAgentCoreNetwork networkflowmonitor=NetworkFlowMonitor
  networkmonitor=NetworkMonitor notifications=AwsUserNotifications
  notifications.ssm=SystemsManagerNotifications observability.aoss=AmazonOpenSearchServerless
  observabilityadmin=ObservabilityAdmin opensearchservice=AmazonOpenSearchService
  ops.apigateway=APIGateway ops.athena=AmazonAthena ops.emr-serverless=AmazonEMRServerless
  opsdatasync.ssm=SystemsManagerOpsDataSync opsinsights.ssm=AmazonSSM_OpsInsights
  organizations=Organizations orgsdatasync.servicecatalog=ServiceCatalogOrgsDataSync
  osis=AmazonOpenSearchIngestionService partnercentral-account=PartnerCentralAccount
  partnercentral-marketing=PartnerCentralMarketing
  private-marketplace.marketplace=PrivateMarketplaceAdmin pullthroughcache.ecr=ECRPullThroughCache
  ram=ResourceAccessManager rds=RDS redshift=Redshift remediation.config=ConfigRemediation
  replication.cassandra=KeyspacesReplication replication.dynamodb=DynamoDBReplication
  replication.ecr=ECRReplication reporting.trustedadvisor=TrustedAdvisorReporting
  repository.sync.codeconnections=GitSync researchstudio=AmazonBioDiscovery
  resource-explorer-2=ResourceExplorer
  resource-management.securitylake=SecurityLakeResourceManagement rolesanywhere=RolesAnywhere
  route53resolver=Route53Resolver
  runtime-identity.bedrock-agentcore=BedrockAgentCoreRuntimeIdentity
  runtime-instances.bedrock-agentcore=BedrockAgentCoreRuntimeInstances s3-outposts=S3OnOutposts
  sagemaker=AmazonSageMakerNotebooks
  sagemaker.application-autoscaling=ApplicationAutoScaling_SageMakerEndpoint
  scanning.agent.wellarchitected=WellArchitectedAgent_ResourceScanning schemas=Schemas sdmp=SDMP
  security-ir=SecurityIncidentResponse securityhub=SecurityHub securitylake=SecurityLake
  servicecatalog-appregistry=AWSServiceCatalogAppRegistry servicequotas=ServiceQuotas
  ses=AmazonSES shield=AWSShield spot=EC2Spot spotfleet=EC2SpotFleet ssm=AmazonSSM
  ssm-incidents=IncidentManager ssm-quicksetup=SSMQuickSetup ssm-sap=AWSSSMForSAP sso=SSO
  support=Support supportplans=SupportPlans sync.proton=ProtonSync
  telemetry-enablement.observabilityadmin=ObservabilityAdmin_TelemetryEnablement
  thirdparty.config=ConfigThirdParty timestream-influxdb=TimestreamInfluxDB
  topology.networkflowmonitor=NetworkFlowMonitor_Topology transform-custom=AWSTransformCustom
  transitgateway=VPCTransitGateway triage.security-ir=SecurityIncidentResponse_Triage
  trustedadvisor=TrustedAdvisor user-attribute-cost-allocation-data=UserAttributeCostAllocation
  vpc-flow-logs=VPCFlowLogs vpc-lattice=VpcLattice vpcorigin.cloudfront=CloudFrontVPCOrigin
  waf=WAFLogging wafv2=WAFV2Logging`;

/** The names that AWS prescribes for service-linked roles, by service principal. */
export const SERVICE_ROLE_NAMES: ReadonlyMap<string, string> = new Map(
  Array.from(NAMES.matchAll(/(\S+)=(\S+)/g), ([, service, name]) => [
    `${service}.amazonaws.com`,
    `AWSServiceRoleFor${name}`,
  ]),
);
