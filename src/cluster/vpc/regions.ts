/**
 * The regions with zones beyond a, b and c. Where AWS skips a letter it is included, because the
 * skipped letter differs between accounts.
 */
const LETTERS: ReadonlyMap<string, string> = new Map([
  ['ap-northeast-1', 'abcd'],
  ['ap-northeast-2', 'abcd'],
  ['ca-central-1', 'abcd'],
  ['us-east-1', 'abcdef'],
  ['us-west-2', 'abcd'],
]);

export interface Zone {
  /** `us-east-1a` */
  readonly name: string;
  /** `use1-az1` */
  readonly id: string;
}

export function listZones(region: string): Zone[] {
  const short = region
    .replaceAll(/north|south|east|west|central|gov/g, (word) => word.charAt(0))
    .replaceAll('-', '');
  return Array.from(LETTERS.get(region) ?? 'abc', (letter, at) => ({
    name: region + letter,
    id: `${short}-az${at + 1}`,
  }));
}

export const getZoneId = (region: string, zone: string): string | undefined =>
  listZones(region).find(({ name }) => name === zone)?.id;
