const GROUP_RULES = [
  'ec2:AuthorizeSecurityGroupEgress',
  'ec2:AuthorizeSecurityGroupIngress',
  'ec2:DescribeSecurityGroups',
  'ec2:DescribeSubnets',
  'ec2:RevokeSecurityGroupEgress',
];

/**
 * The network permissions that AWS's Service Authorization Reference lists for an action. A request
 * clearly uses the one that it `needs`, whereas AWS does not say when it checks the `listed` ones.
 */
export const NETWORK_ACTIONS: Readonly<
  Record<string, { readonly needs?: string; readonly listed?: readonly string[] }>
> = {
  CreateCluster: { needs: 'ec2:CreateSecurityGroup', listed: GROUP_RULES },
  CreateHsm: {
    needs: 'ec2:CreateNetworkInterface',
    listed: [
      ...GROUP_RULES,
      'ec2:CreateSecurityGroup',
      'ec2:DeleteNetworkInterface',
      'ec2:DescribeNetworkInterfaces',
    ],
  },
  DeleteCluster: { needs: 'ec2:DeleteSecurityGroup', listed: ['ec2:DeleteNetworkInterface'] },
  DeleteHsm: { needs: 'ec2:DeleteNetworkInterface' },
  ModifyCluster: { listed: ['ec2:DescribeSubnets'] },
  // only for an external key store behind a VPC endpoint service
  CreateCustomKeyStore: { listed: ['ec2:DescribeVpcEndpointServices'] },
  UpdateCustomKeyStore: { listed: ['ec2:DescribeVpcEndpointServices'] },
  // only for an interface endpoint
  CreateVpcEndpoint: {
    listed: [
      'ec2:DescribeSecurityGroups',
      'ec2:DescribeSubnets',
      'ec2:DescribeVpcs',
      'route53:AssociateVPCWithHostedZone',
    ],
  },
};
