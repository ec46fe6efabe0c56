// Decides whether a home's file was copied from another home (src/home/DESIGN.md).

/** What a folder is, from the point of view of the home that holds the file. */
export type Place = 'this home' | 'another home' | 'no home';

/** The folders that the process in a file serves, according to each source. */
export interface CopyEvidence {
  /** the path with which the process was started */
  readonly named: Place;
  /** the working directory of its daemon, which follows a home that is moved */
  readonly working: Place;
}

/**
 * A file is a copy only on evidence of another home, and only if nothing points to this one. In
 * doubt the process is this home's, so that a daemon can always be stopped.
 */
export function isCopy({ named, working }: CopyEvidence): boolean {
  const places = [named, working];
  return places.includes('another home') && !places.includes('this home');
}
