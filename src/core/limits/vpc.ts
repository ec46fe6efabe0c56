/** The limits of EC2, most of which are AWS's default quotas. */
export const VPC_LIMITS = {
  vpc_blocks_max: 5,
  vpc_subnets_max: 200,
  vpc_route_tables_max: 200,
  vpc_routes_per_table_max: 500,
  vpc_acls_max: 200,
  /** per direction */
  vpc_rules_per_acl_max: 20,
  vpc_groups_per_region_max: 2_500,
  /** per direction; one commit must be able to delete a VPC with its default group's rules */
  vpc_rules_per_group_max: 60,
  vpc_interfaces_per_region_max: 5_000,
  vpc_groups_per_interface_max: 5,
  vpc_addresses_per_interface_max: 50,
  vpc_nat_gateways_per_zone_max: 5,
  vpc_interface_endpoints_max: 50,
  vpc_gateway_endpoints_per_region_max: 20,
  vpc_endpoint_policy_max_chars: 20_480,
  vpc_endpoint_services_per_region_max: 100,
  vpc_load_balancers_per_service_max: 50,
  vpc_principals_per_service_max: 100,
  /** endpoints whose connection a service has accepted or rejected */
  vpc_decisions_per_service_max: 1_000,
  /** the endpoints or services that one request can name */
  ec2_batch_max: 25,
  /** the quota grows with the setting `vpcsPerRegion` */
  vpc_elastic_ips_per_region_min: 5,
  ec2_tags_max: 50,
  /** resources in one CreateTags or DeleteTags request, which is one commit */
  ec2_tagged_resources_max: 100,
  ec2_filter_values_max: 200,
  ec2_page_min: 5,
  ec2_page_max: 1_000,
} as const;
