import { afterAll, beforeAll, vi } from 'vitest';

/** The HSMs of a test file hash passwords as slowly as by default: things happen meanwhile. */
export function useDefaultPasswordCost(): void {
  beforeAll(() => void vi.stubEnv('KEYSPAN_PASSWORD_COST', undefined));
  afterAll(() => void vi.unstubAllEnvs());
}
