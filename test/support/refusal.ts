import { expect } from 'vitest';
import type { ErrorCode } from '../../src/core/errors.js';

/** Matches an error with this code, and with this message if one is given. */
export const refused = (code: ErrorCode, message?: string): unknown =>
  expect.objectContaining({ code, ...(message !== undefined && { message }) });

/** The error code that `work` is refused with, or `done` if it succeeds. */
export const refusedWith = async (work: Promise<unknown>): Promise<string> =>
  await work.then(
    () => 'done',
    (error: { code: string }) => error.code,
  );

/** Matches an error that this return value of a token has caused. */
export const refusedByToken = (ckr: number): unknown =>
  expect.objectContaining({ cause: expect.objectContaining({ ckr }) });
