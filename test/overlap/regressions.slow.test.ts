// The pairs that have ever failed. This file must not have the tag that CI leaves out.
import type { Scene } from '../support/overlap/operations.js';
import { testRegressions, type Suite } from '../support/overlap/pairs.js';
import { SUITES } from '../support/overlap/suites.js';

for (const suite of Object.values(SUITES)) testRegressions(suite as Suite<Scene>);
