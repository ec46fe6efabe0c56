// A site is a call, the key that it uses, and the process that makes it. A drill's place is a
// failure at a site (src/verdicts/DESIGN.md, "Places").
import { LIMITS } from '../../../core/limits.js';
import { flag, int, object, optional, text, type Infer } from '../../schema.js';

export const subjectId = text({ max: 16 });

/** A key or a process, as one run has seen it. */
const subject = object({
  /** equal in another run, unless it comes from something random, such as a new key's id */
  id: subjectId,
  /** a key's alias or label, or a process's program and script */
  name: optional(text({ max: LIMITS.drill_name_chars_max })),
  /** a key's number among those of its call and process; a process's among those of its name */
  order: int({ min: 1 }),
  /** sorts processes by their starts */
  started: optional(int({ min: 0 })),
});
export type Subject = Infer<typeof subject>;

export interface Site {
  readonly call: string;
  /** absent if the call uses none */
  readonly key?: Subject | undefined;
  /** absent if it cannot be found out */
  readonly process?: Subject | undefined;
  /** at the creation or the first use of a KMS key: that key's name at other sites */
  knownAs?: string | undefined;
}

export interface CountedSite extends Site {
  count: number;
  /** the numbers of its first and last call, among all calls with that name */
  readonly first: number;
  last: number;
  /** the number of its first call, among its process's calls with that name */
  readonly firstInProcess: number;
  usesKeyStore?: true | undefined;
  /** how many of its calls belong to requests that a fault of the command's own has hit */
  withOwnFault?: number | undefined;
  /** whether one of its calls has failed */
  hasFailed?: true | undefined;
  /** if so: the numbers of its first calls that have succeeded */
  readonly successes?: readonly number[] | undefined;
}

/** The site of the normal run at which a failure is to be injected. */
export const siteTarget = object({
  key: optional(subject),
  process: optional(subject),
  /** the number of its first call among those of its process, for a key that shows only later */
  nthInProcess: int({ min: 1 }),
  /** any process with the same name will do */
  isInAnyProcess: optional(flag),
});
export type SiteTarget = Infer<typeof siteTarget>;

type IsOtherId = (id: string) => boolean;

/** A key with an id that the normal run did not have takes the place of the one with its number. */
export function isSameKey(
  found: Subject | undefined,
  wanted: Subject | undefined,
  isOtherId: IsOtherId,
): boolean {
  if (!found || !wanted) return found === wanted;
  return found.id === wanted.id || (found.order === wanted.order && !isOtherId(found.id));
}

export const isSameProcess = (
  found: Subject | undefined,
  wanted: Subject | undefined,
  isOtherId: IsOtherId,
): boolean => found?.name === wanted?.name && isSameKey(found, wanted, isOtherId);

export const toSiteId = ({ call, key, process }: Site): string =>
  `${call} ${key?.id ?? ''} ${process?.id ?? ''}`;
