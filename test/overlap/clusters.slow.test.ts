// @module-tag long
import { testSample } from '../support/overlap/pairs.js';
import { SUITES } from '../support/overlap/suites.js';

testSample(SUITES.clusters);
