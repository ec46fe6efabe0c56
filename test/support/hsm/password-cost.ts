import { afterAll, beforeAll, vi } from 'vitest';

/**
 * Makes the HSMs of a test file hash passwords at the default, slow cost, so that other things can
 * happen during a hash.
 */
export function useDefaultPasswordCost(): void {
  beforeAll(() => void vi.stubEnv('KEYSPAN_PASSWORD_COST', undefined));
  afterAll(() => void vi.unstubAllEnvs());
}
