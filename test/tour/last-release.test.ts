// The tests of this home that need further daemons are in test/conformance.
import { describe } from 'vitest';
import { testReleasedHome } from '../conformance/released-suite.js';

describe('a home of 0.10.0', () => void testReleasedHome('0.10.0'));
