/** An account's place in AWS Organizations. */
export interface Organization {
  /** such as `o-a1b2c3d4e5` */
  readonly id: string;
  /** through the root and the units that contain the account: `o-…/r-…/ou-…/` */
  readonly path: string;
}

/** AWS Organizations API reference; units are nested at most five deep */
const PLACE =
  /^(o-[a-z0-9]{10,32})(?:\/(r-[a-z0-9]{4,32}(?:\/ou-[a-z0-9]{4,32}-[a-z0-9]{8,32}){0,5}))?\/?$/;
const DEFAULT_ROOT = 'r-0000';

/** Parses an organization's id, or a path in it; undefined if it is malformed. */
export function readOrganization(text: string): Organization | undefined {
  const [, id, parents = DEFAULT_ROOT] = PLACE.exec(text) ?? [];
  return id === undefined ? undefined : { id, path: `${id}/${parents}/` };
}
