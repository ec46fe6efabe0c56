import { describeTags, type Ec2Actions } from './action.js';
import { describeAction } from './describe.js';

/**
 * AWS has retired ClassicLink, so it is off for every VPC. Versions 3 and 4 of the Terraform
 * provider, to which older configurations are pinned, ask about it whenever they read a VPC.
 */
export const CLASSIC_LINK_ACTIONS: Ec2Actions = {
  DescribeVpcClassicLink: describeAction('vpc', {
    ids: 'VpcId',
    element: 'vpcSet',
    describe: (vpc) => ({ vpcId: vpc.id, classicLinkEnabled: false, tagSet: describeTags(vpc) }),
    filters: 'is-classic-link-enabled=classicLinkEnabled',
  }),
  DescribeVpcClassicLinkDnsSupport: describeAction('vpc', {
    ids: 'VpcIds',
    element: 'vpcs',
    describe: ({ id }) => ({ vpcId: id, classicLinkDnsSupported: false }),
    filters: '',
  }),
};
