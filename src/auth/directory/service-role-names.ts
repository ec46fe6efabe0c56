/** `spot=EC2Spot` means that the role of spot.amazonaws.com is AWSServiceRoleForEC2Spot. */
const NAMES = `
  access-analyzer=AccessAnalyzer accountdiscovery.ssm=AmazonSSM_AccountDiscovery
  acm=CertificateManager appmesh=AppMesh apprunner=AppRunner auditmanager=AuditManager
  autoscaling=AutoScaling autoscaling-plans=AutoScalingPlans_EC2AutoScaling backup=Backup
  batch=Batch cassandra.application-autoscaling=ApplicationAutoScaling_CassandraTable
  cks.kms=KeyManagementServiceCustomKeyStores cloud9=AWSCloud9 cloudhsm=CloudHSM
  cloudtrail=CloudTrail codestar-notifications=CodeStarNotifications config=Config
  connect=AmazonConnect dax=DAX dms=DMSServerless dms-fleet-advisor=DMSFleetAdvisor
  docdb-elastic=DocDB-Elastic
  dynamodb.application-autoscaling=ApplicationAutoScaling_DynamoDBTable
  ec2-instance-connect=Ec2InstanceConnect
  ec2.application-autoscaling=ApplicationAutoScaling_EC2SpotFleetRequest ec2fleet=EC2Fleet
  ecr=ECRTemplate ecs=ECS ecs.application-autoscaling=ApplicationAutoScaling_ECSService
  eks=AmazonEKS eks-connector=AmazonEKSConnector eks-fargate=AmazonEKSForFargate
  eks-nodegroup=AmazonEKSNodegroup elasticache=ElastiCache elasticbeanstalk=ElasticBeanstalk
  elasticfilesystem=AmazonElasticFileSystem elasticloadbalancing=ElasticLoadBalancing
  email.cognito-idp=AmazonCognitoIdpEmailService emr-containers=AmazonEMRContainers emrwal=EMRWAL
  es=AmazonElasticsearchService fis=FIS fms=FMS fsx=AmazonFSx globalaccelerator=GlobalAccelerator
  grafana=AmazonGrafana guardduty=AmazonGuardDuty imagebuilder=ImageBuilder
  inspector2=AmazonInspector2 iotmanagedintegrations=IoTManagedIntegrations kafka=Kafka
  kafkaconnect=KafkaConnect lakeformation=LakeFormationDataAccess lex=LexBots lexv2=LexV2Bots
  lightsail=Lightsail m2=AWSM2 macie=AmazonMacie
  malware-protection.guardduty=AmazonGuardDutyMalwareProtection memorydb=MemoryDB mq=AmazonMQ
  mrk.kms=KeyManagementServiceMultiRegionKeys network-firewall=NetworkFirewall
  notifications=AwsUserNotifications observability.aoss=AmazonOpenSearchServerless
  opensearchservice=AmazonOpenSearchService ops.apigateway=APIGateway
  ops.emr-serverless=AmazonEMRServerless opsdatasync.ssm=SystemsManagerOpsDataSync
  opsinsights.ssm=AmazonSSM_OpsInsights organizations=Organizations
  pullthroughcache.ecr=ECRPullThroughCache ram=ResourceAccessManager rds=RDS redshift=Redshift
  replication.cassandra=KeyspacesReplication replication.dynamodb=DynamoDBReplication
  replication.ecr=ECRReplication repository.sync.codeconnections=GitSync
  resource-explorer-2=ResourceExplorer rolesanywhere=RolesAnywhere s3-outposts=S3OnOutposts
  securityhub=SecurityHub ses=AmazonSES shield=AWSShield spot=EC2Spot spotfleet=EC2SpotFleet
  ssm=AmazonSSM ssm-incidents=IncidentManager ssm-quicksetup=SSMQuickSetup sso=SSO
  support=Support transitgateway=VPCTransitGateway trustedadvisor=TrustedAdvisor
  vpcorigin.cloudfront=CloudFrontVPCOrigin waf=WAFLogging wafv2=WAFV2Logging`;

/** The names that AWS prescribes for service-linked roles, by service principal. */
export const SERVICE_ROLE_NAMES: ReadonlyMap<string, string> = new Map(
  Array.from(NAMES.matchAll(/(\S+)=(\S+)/g), ([, service, name]) => [
    `${service}.amazonaws.com`,
    `AWSServiceRoleFor${name}`,
  ]),
);
