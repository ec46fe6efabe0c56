import { DEFAULT_REGIONS } from '../../protocol/aws/regions.js';
import { invalidValue } from '../codecs/ec2-query.js';
import { BOOLEAN, list } from '../../protocol/aws/shapes.js';
import { listZones } from '../../cluster/vpc/regions.js';
import { action, TEXT, type Ec2Actions } from './action.js';
import { FILTERS, filterTable, readFilters } from './filters.js';
import { findDefaultVpc } from './vpcs.js';

const NAMES = list(TEXT);
const optInStatus = 'opt-in-not-required';
const REGION_FILTERS = filterTable('endpoint=regionEndpoint opt-in-status region-name');
const ZONE_FILTERS = filterTable(`
  group-long-name group-name message=message.message network-border-group opt-in-status
  parent-zone-id parent-zone-name region-name state=zoneState zone-id zone-name zone-type`);

/**
 * Selects the items that have one of these values in a field, or all if no value is given.
 * @throws KeyspanError InvalidParameterValue
 */
function selectNamed<T>(
  items: readonly T[],
  field: keyof T & string,
  names: readonly string[] = [],
): T[] {
  const known = items.map((item) => String(item[field]));
  for (const name of names) {
    if (!known.includes(name))
      throw invalidValue(field, name, `It must be one of: ${known.join(', ')}.`);
  }
  return items.filter((item) => names.length === 0 || names.includes(String(item[field])));
}

/** Keyspan has no regions or zones that need an opt-in, so the parameters All… add nothing. */
export const REGION_ACTIONS: Ec2Actions = {
  DescribeRegions: action({
    request: { RegionName: NAMES, AllRegions: BOOLEAN, Filter: FILTERS },
    run: ({ network }, { RegionName, Filter }) => {
      const all = [...new Set([...DEFAULT_REGIONS, network.region])].map((regionName) => ({
        regionName,
        regionEndpoint: `ec2.${regionName}.amazonaws.com`,
        optInStatus,
      }));
      const named = selectNamed(all, 'regionName', RegionName);
      return { regionInfo: named.filter(readFilters(REGION_FILTERS, Filter)) };
    },
  }),
  DescribeAvailabilityZones: action({
    request: { ZoneName: NAMES, ZoneId: NAMES, AllAvailabilityZones: BOOLEAN, Filter: FILTERS },
    run: ({ network: { region } }, { ZoneName, ZoneId, Filter }) => {
      const all = listZones(region).map(({ name, id }) => ({
        zoneName: name,
        zoneId: id,
        zoneState: 'available',
        zoneType: 'availability-zone',
        regionName: region,
        groupName: `${region}-zg-1`,
        networkBorderGroup: region,
        optInStatus,
        messageSet: [],
      }));
      const byId = selectNamed(all, 'zoneId', ZoneId);
      const named = selectNamed(all, 'zoneName', ZoneName).filter((zone) => byId.includes(zone));
      return { availabilityZoneInfo: named.filter(readFilters(ZONE_FILTERS, Filter)) };
    },
  }),
  DescribeAccountAttributes: action({
    request: { AttributeName: NAMES },
    run: ({ network }, { AttributeName }) => {
      const values = { 'supported-platforms': 'VPC', 'default-vpc': findDefaultVpc(network)?.id };
      const all = Object.entries(values).map(([attributeName, attributeValue = 'none']) => ({
        attributeName,
        attributeValueSet: [{ attributeValue }],
      }));
      return { accountAttributeSet: selectNamed(all, 'attributeName', AttributeName) };
    },
  }),
};
