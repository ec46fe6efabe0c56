// Runs before each test file.
import * as fc from 'fast-check';
import { afterAll, inject } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';

// a file may lower limits, but the next one must not inherit that
const limits = { ...LIMITS };
afterAll(() => void Object.assign(LIMITS, limits));

// any failure kills a mutant, so nobody needs the smallest one
fc.configureGlobal({ seed: 1, endOnFailure: true });

// in a thread that is kept, the last mutant would still be active while the modules load
Object.assign(globalThis.__stryker__, { activeMutant: inject('activeMutant'), hitCount: 0 });
