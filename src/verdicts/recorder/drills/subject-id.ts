import { hash, randomUUID } from 'node:crypto';

/** Shortens whatever identifies a key or a process. */
export const toSubjectId = (identity: string): string =>
  hash('sha256', identity, 'hex').slice(0, 16);

/** For a key that only its number can identify in another run. */
export const createSubjectId = (): string => toSubjectId(randomUUID());
