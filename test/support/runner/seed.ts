import * as fc from 'fast-check';
import { fuzzSeed } from '../faults/mutation.js';

// fast-check would otherwise take a new seed in each run, and the same commit could pass and fail
fc.configureGlobal({ seed: fuzzSeed() });
